import test from 'ava'
import fc from '../base/fast-check.test-kit.ts'
import { quotedIsWhole } from './rewrite.ts'
import { NOT_TRANSLATED, parseQuoted6, translateErrorToIpv4, translateErrorToIpv6 } from './translate-icmp.ts'
import {
  concat, type Ends, icmpMessage, ipPacket, plainSum, reversed, TCP, transport, UDP,
} from './translate.test-kit.ts'
import { makePacket6, parsePacket6, translateToIpv4 } from './translate.ts'

type Icmp = readonly [number, number, number]
/** Room for the output. The input follows it and ends with the memory, so reading past its end throws. */
const ROOM = 1280 + 32

const bytes = (length: number): fc.Arbitrary<Uint8Array> => fc.uint8Array({ minLength: length, maxLength: length })
const anyEnds = (length: number): fc.Arbitrary<Ends> =>
  fc.record({ source: bytes(length), destination: bytes(length), ports: fc.tuple(fc.nat(65_535), fc.nat(65_535)) })
const anyPacket = fc.record({
  six: anyEnds(16), four: anyEnds(4), protocol: fc.constantFrom(TCP, UDP),
  payload: fc.uint8Array({ maxLength: 1400, size: 'max' }), trafficClass: fc.nat(255), hopLimit: fc.nat(255),
  extensions: fc.tuple(fc.subarray([0]), fc.array(fc.constantFrom(43, 60), { maxLength: 4 }), fc.integer({ min: 1, max: 3 }))
    .map(([first, rest, units]) => [...first, ...rest].map(type => [type, units] as const)),
})
const SIX: Ends = { source: new Uint8Array(16).fill(1), destination: new Uint8Array(16).fill(2), ports: [8080, 5000] }
const FOUR: Ends = { source: Uint8Array.of(10, 0, 0, 7), destination: Uint8Array.of(10, 0, 0, 2), ports: [80, 5001] }

const word = (address: Uint8Array): number => Buffer.from(address).readInt32BE()
const portsOf = ({ ports }: Ends): number => ports[0] << 16 | ports[1]
const hex = (packet: Uint8Array | null): string | null => packet && Buffer.from(packet).toString('hex')
const datagram = (ends: Ends): Uint8Array => ipPacket(ends, UDP, transport(ends, UDP, Uint8Array.of(1, 2, 3)))

function toIpv4(input: Uint8Array, ends: Ends, isPartial = false): Uint8Array | null {
  const memory = input.slice()
  const dv = new DataView(memory.buffer)
  const packet = makePacket6()
  if (!parsePacket6(dv, 0, memory.length, packet) || packet.l4At + packet.l4Bytes > memory.length
    || packet.l4Bytes < 4) return null
  return memory.slice(translateToIpv4(dv, packet, word(ends.source), word(ends.destination), portsOf(ends), 77,
    packet.l4Bytes, isPartial), packet.l4At + packet.l4Bytes)
}

/** @param ends of the quoted packet */
function errorToIpv4(message: Uint8Array, ends: Ends): Uint8Array | null {
  const memory = concat(new Uint8Array(ROOM), message)
  const dv = new DataView(memory.buffer)
  const quoted = makePacket6()
  const length = !parseQuoted6(dv, ROOM, message.length, quoted) ? NOT_TRANSLATED
    : translateErrorToIpv4(dv, 0, ROOM, message.length, quoted, word(ends.source), word(ends.destination), portsOf(ends))
  return length === NOT_TRANSLATED ? null : memory.slice(0, length)
}

function errorToIpv6(message: Uint8Array, ends: Ends): Uint8Array | null {
  const memory = concat(new Uint8Array(ROOM - 32), ends.destination, ends.source, ipPacket(FOUR, 1, message))
  const dv = new DataView(memory.buffer)
  const length = !quotedIsWhole(dv, ROOM + 20, message.length) ? NOT_TRANSLATED
    : translateErrorToIpv6(dv, 0, ROOM, ROOM + 20, message.length, ROOM - 32, portsOf(ends))
  return length === NOT_TRANSLATED ? null : memory.slice(0, length)
}

test('IPv6 packets and fragments become the same IPv4 packets, without extension headers', async t => {
  const anyFragment = fc.option(fc.record({ offset: fc.constantFrom(0, 0, 8, 1232, 64_000), hasMore: fc.boolean() }),
    { nil: undefined, freq: 2 })
  await fc.assert(fc.property(anyPacket, anyFragment, fc.integer(), fc.constantFrom('full', 'partial'),
    ({ six, four, protocol, payload, ...header }, fragment, id, checksum) => {
      const isLater = fragment !== undefined && fragment.offset > 0
      const body = (ends: Ends): Uint8Array => transport(isLater ? six : ends, protocol, payload, { checksum })
      const isFragment = isLater || fragment?.hasMore === true
      t.is(hex(toIpv4(ipPacket(six, protocol, body(six), { ...header, fragment, id }), four, checksum === 'partial')),
        hex(ipPacket(four, protocol, body(four),
          { ...header, fragment, id: isFragment ? id : 77, dontFragment: !isFragment && 20 + body(four).length > 1260 })))
    }), { numRuns: 200 })
})

test('DF is set above 1,260 bytes', t => {
  const flags = (payload: number): number => toIpv4(ipPacket(SIX, UDP, transport(SIX, UDP, new Uint8Array(payload))), FOUR)![6]!
  t.deepEqual([flags(1232), flags(1233)], [0, 0x40])
})

test('a UDP checksum that comes out as zero is sent as 0xffff', t => {
  const payload = transport(FOUR, UDP, new Uint8Array(2)).slice(6, 8)
  t.is(hex(toIpv4(ipPacket(SIX, UDP, transport(SIX, UDP, payload)), FOUR)!.slice(26, 28)), 'ffff')
})

test('what RFC 7915 does not translate is refused', t => {
  const udp = transport(SIX, UDP, new Uint8Array(8))
  const routed = ipPacket(SIX, UDP, udp, { extensions: [[43, 1]] })
  routed[43] = 1
  for (const [name, packet] of Object.entries({
    'segments left': routed,
    'hop-by-hop options that are not first': ipPacket(SIX, UDP, udp, { extensions: [[60, 1], [0, 1]] }),
    'nine extension headers': ipPacket(SIX, UDP, udp, { extensions: Array.from({ length: 9 }, () => [60, 1]) }),
    'options in a fragment': ipPacket(SIX, 60, concat([UDP, 0, 0, 0, 0, 0, 0, 0], udp), { fragment: { offset: 0, hasMore: true } }),
    'a header beyond the end': ipPacket(SIX, 60, concat([UDP, 9, 0, 0, 0, 0, 0, 0], udp)),
    'authentication header': ipPacket(SIX, 51, udp),
  })) t.is(toIpv4(packet, FOUR), null, name)
})

test('an error is translated with the packet that it quotes, and cut to the limit of its family', async t => {
  await fc.assert(fc.property(anyPacket, fc.integer({ min: 4, max: 1400 }), fc.nat(10), fc.boolean(),
    ({ six, four, protocol, payload, extensions, ...common }, quotedBytes, optionWords, isFragment) => {
      const header = { ...common, id: isFragment ? 9 : 0, fragment: isFragment ? { offset: 0, hasMore: true } : undefined }
      const quote = (ends: Ends, more = {}): Uint8Array => {
        const body = transport(ends, protocol, payload)
        const packet = ipPacket(ends, protocol, body, { ...header, dontFragment: !isFragment && body.length > 1240, ...more })
        // Half a checksum cannot be updated.
        return packet.slice(0, packet.length - body.length + (quotedBytes & ~1))
      }
      t.is(hex(errorToIpv4(icmpMessage(six, [2, 0, 1400], quote(six, { extensions })), four)),
        hex(icmpMessage(four, [3, 4, isFragment ? 1372 : 1380], quote(four).slice(0, 548))))
      t.is(hex(errorToIpv6(icmpMessage(four, [3, 3, 0], quote(four, { optionWords })), six)),
        hex(ipPacket(reversed(six), 58, icmpMessage(six, [1, 4, 0], quote(six).slice(0, 1232)))))
    }), { numRuns: 100 })
})

test('types, codes, MTUs and pointers of ICMPv6 errors', t => {
  const cases: [Icmp, Icmp | null][] = [
    [[1, 0, 0], [3, 1, 0]], [[1, 1, 0], [3, 10, 0]], [[1, 3, 0], [3, 1, 0]], [[1, 4, 0], [3, 3, 0]], [[1, 9, 0], null],
    [[2, 0, 1500], [3, 4, 1480]], [[2, 0, 68], [3, 4, 1260]], [[2, 0, 2 ** 31], [3, 4, 65_515]], [[3, 1, 0], [11, 1, 0]],
    [[4, 0, 7], [12, 0, 8 << 24]], [[4, 0, 39], [12, 0, 16 << 24]], [[4, 0, 2], null], [[4, 0, 40], null], [[4, 0, -1], null],
    [[4, 1, 6], [3, 2, 0]], [[4, 2, 0], null], [[128, 0, 0], null], [[100, 0, 0], null],
  ]
  for (const [from, to] of cases) {
    t.is(hex(errorToIpv4(icmpMessage(SIX, from, datagram(SIX)), FOUR)), hex(to && icmpMessage(FOUR, to, datagram(FOUR))),
      from.join())
  }
})

test('types, codes, MTUs and pointers of ICMP errors', t => {
  const cases: [Icmp, Icmp | null][] = [
    [[3, 1, 0], [1, 0, 0]], [[3, 2, 0], [4, 1, 6]], [[3, 3, 0], [1, 4, 0]], [[3, 13, 0], [1, 1, 0]], [[3, 14, 0], null],
    [[3, 4, 1400], [2, 0, 1420]], [[3, 4, 0], [2, 0, 1280]], [[11, 1, 0], [3, 1, 0]], [[12, 0, 9 << 24], [4, 0, 6]],
    [[12, 2, 12 << 24], [4, 0, 8]], [[12, 0, 4 << 24], null], [[12, 1, 0], null], [[4, 0, 0], null], [[5, 0, 0], null],
  ]
  for (const [from, to] of cases) {
    t.is(hex(errorToIpv6(icmpMessage(FOUR, from, datagram(FOUR)), SIX)),
      hex(to && ipPacket(reversed(SIX), 58, icmpMessage(SIX, to, datagram(SIX)))), from.join())
  }
})

test('damaged packets are refused, or translated within their bounds and with valid outer checksums', async t => {
  const anyDamage = fc.array(fc.tuple(fc.nat(80), fc.oneof(fc.nat(255), fc.constantFrom(0, 6, 17, 43, 44, 60))), { maxLength: 4 })
  let translated = 0
  await fc.assert(fc.property(fc.nat(3), fc.boolean(), anyDamage, fc.nat(200), (headers, isFragment, damage, length) => {
    const damaged = (packet: Uint8Array): Uint8Array => {
      for (const [at, value] of damage) packet[at] = value
      return packet.slice(0, length)
    }
    const packet = (ends: Ends): Uint8Array => ipPacket(ends, TCP, transport(ends, TCP, new Uint8Array(5)), {
      extensions: Array.from({ length: headers }, () => [60, 1]), optionWords: headers,
      fragment: isFragment ? { offset: 0, hasMore: true } : undefined })
    const plain = toIpv4(damaged(packet(SIX)), FOUR)
    const error4 = errorToIpv4(damaged(icmpMessage(SIX, [2, 0, 1400], packet(SIX))), FOUR)
    const error6 = errorToIpv6(damaged(icmpMessage(FOUR, [3, 3, 0], packet(FOUR))), SIX)
    const covered = [plain?.slice(0, 20), error4, error4?.slice(8, 28), error6 && concat(error6.slice(4, 6), [0, 58], error6.slice(8))]
      .filter(one => one != null)
    translated += covered.length
    return covered.every(one => plainSum(one) === 0xffff)
  }), { numRuns: 1500 })
  t.true(translated > 1500, `${translated} checksums`)
})
