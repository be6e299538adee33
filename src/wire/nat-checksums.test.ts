// The checksum rules of NAT and of translation between the families. Expected packets are built from scratch.
import test from 'ava'
import { foldSum } from './checksum.ts'
import { quotedIsWhole, quotedUpper6, rewriteIpv4, rewriteIpv6, rewriteOnlyQuotedPorts, rewritePorts, rewriteQuoted,
  rewriteQuoted6, sumIpv6Addresses } from './rewrite.ts'
import { concat, type Ends, icmpMessage, ipPacket, TCP, transport, type Transport, UDP } from './translate.test-kit.ts'
import { addressSum4, addressSum6, rewriteTransport } from './translate.ts'
import { AT, atEnd, hexAt, hexOf } from './vectors.test-kit.ts'

const endsOf = (bytes: number, n: number): Ends => ({ source: new Uint8Array(bytes).fill(n),
  destination: new Uint8Array(bytes).fill(n + 1), ports: [n, 80] })
const [OLD4, NEW4, OLD6, NEW6] = [endsOf(4, 1), endsOf(4, 5), endsOf(16, 1), endsOf(16, 5)]
const [SOURCE, DESTINATION, PORTS] = [0x05050505, 0x06060606, 5 << 16 | 80]

const packetOf = (ends: Ends, protocol: number, payload: Uint8Array = Uint8Array.of(1, 2), options: Transport = {}) =>
  ipPacket(ends, protocol, transport(ends, protocol, payload, options))

/** The bytes after `change`, in hex. Any access beyond their end throws. */
function after(bytes: Uint8Array, change: (view: DataView) => void): string {
  const { dv } = atEnd(bytes)
  change(dv)
  return hexAt(dv, AT, bytes.length)
}

/** Returns the sum of the old addresses. */
function setAddresses6(view: DataView, l3At: number): number {
  const before = sumIpv6Addresses(view, l3At)
  new Uint8Array(view.buffer).set(concat(NEW6.source, NEW6.destination), l3At + 8)
  return before
}

type Rewrite = (view: DataView, l4Bytes: number, protocol: number, isPartial: boolean) => void
const REWRITES: [name: string, from: Ends, to: Ends, rewrite: Rewrite][] = [
  ['IPv4 NAT', OLD4, NEW4,
    (view, bytes, protocol, isPartial) =>
      rewriteIpv4(view, AT, AT + 20, bytes, protocol, SOURCE, DESTINATION, PORTS, isPartial)],
  ['IPv6 NAT', OLD6, NEW6,
    (view, bytes, protocol, isPartial) =>
      rewriteIpv6(view, AT, AT + 40, bytes, protocol, setAddresses6(view, AT), PORTS, isPartial)],
  ['a port change', OLD4, { ...OLD4, ports: NEW4.ports },
    (view, bytes, protocol, isPartial) => rewritePorts(view, AT + 20, bytes, protocol, 0, PORTS, isPartial)],
  ['translation', OLD6, NEW4,
    (view, bytes, protocol, isPartial) =>
      rewriteTransport(view, AT + 40, bytes, protocol, addressSum6(view, AT + 8), addressSum4(SOURCE, DESTINATION),
        PORTS,
        isPartial)],
]

/** A payload with which the computed checksum is 0. */
function zeroingPayload(ends: Ends, protocol: number): Uint8Array {
  return transport(ends, protocol, new Uint8Array(2)).subarray(protocol === UDP ? 6 : 16).subarray(0, 2)
}

for (const [name, from, to, rewrite] of REWRITES) {
  const rewritten = (protocol: number, message: Uint8Array, isPartial = false) =>
    after(ipPacket(from, protocol, message), view => rewrite(view, message.length, protocol, isPartial))
      .slice(-2 * message.length)
  const payload = Uint8Array.of(1, 2)

  test(`${name}: a computed checksum of 0 is sent as 0xffff in UDP, and as 0 in TCP`, t => {
    t.is(rewritten(UDP, transport(from, UDP, zeroingPayload(to, UDP))).slice(12, 16), 'ffff')
    t.is(rewritten(TCP, transport(from, TCP, zeroingPayload(to, TCP))).slice(32, 36), '0000')
  })

  test(`${name}: a checksum field of 0 is kept in UDP, and updated in TCP`, t => {
    const none = { checksum: 'none' } as const
    t.is(rewritten(UDP, transport(from, UDP, payload, none)), hexOf(transport(to, UDP, payload, none)))
    const zeroing = zeroingPayload(from, TCP)
    t.is(rewritten(TCP, transport(from, TCP, zeroing)), hexOf(transport(to, TCP, zeroing)))
  })

  test(`${name}: a partial checksum stays partial, and a corrupt packet stays corrupt`, t => {
    for (const protocol of [TCP, UDP]) {
      const partial = (ends: Ends) => transport(ends, protocol, payload, { checksum: 'partial' })
      t.is(rewritten(protocol, partial(from), true), hexOf(partial(to)))
      const corrupt = (ends: Ends) => transport(ends, protocol, payload).with(-1, 99)
      t.is(rewritten(protocol, corrupt(from)), hexOf(corrupt(to)))
    }
  })

  test(`${name}: a truncated header is changed only as far as it is present`, t => {
    for (const bytes of [4, 16, 18]) {
      const truncated = (ends: Ends) => transport(ends, TCP, payload).subarray(0, bytes)
      t.is(rewritten(TCP, truncated(from)), hexOf(truncated(to)))
    }
  })
}

test('a rewrite that changes nothing keeps every byte, even checksums of 0xffff', t => {
  const packet = packetOf(NEW4, TCP).fill(0xff, 10, 12).fill(0xff, 36, 38)
  t.is(after(packet, view => rewriteIpv4(view, AT, AT + 20, 22, TCP, SOURCE, DESTINATION, PORTS, false)), hexOf(packet))
  const error = concat([1, 4, 0xff, 0xff, 0, 0, 0, 0], packetOf(NEW6, TCP).fill(0xff, 56, 58))
  t.is(after(error, view => rewriteQuoted6(view, AT, error.length, 40 << 8 | TCP, setAddresses6(view, AT + 8), PORTS)),
    hexOf(error))
  t.is(after(Uint8Array.of(1, 2, 3), view => rewritePorts(view, AT, 3, TCP, 0, PORTS, false)), '010203')
})

test('the same rules apply to the packet that an ICMP error quotes', t => {
  type Change = (view: DataView, bytes: number, protocol: number) => void
  const changes: [Ends, Ends, Change][] = [
    [OLD4, NEW4, (view, bytes) => rewriteQuoted(view, AT, bytes, SOURCE, DESTINATION, PORTS)],
    [OLD6, NEW6,
      (view, bytes) =>
        rewriteQuoted6(view, AT, bytes, quotedUpper6(view, AT, bytes), setAddresses6(view, AT + 8), PORTS)],
    [OLD4, { ...OLD4, ports: NEW4.ports },
      (view, bytes, protocol) => rewriteOnlyQuotedPorts(view, AT, bytes, AT + 28, protocol, PORTS)],
  ]
  for (const [from, to, change] of changes) {
    const quotes: [number, (ends: Ends) => Uint8Array][] = [
      [UDP, ends => packetOf(ends, UDP, zeroingPayload(to, UDP))],
      [UDP, ends => packetOf(ends, UDP, undefined, { checksum: 'none' })],
      [TCP, ends => packetOf(ends, TCP, zeroingPayload(from, TCP))],
      [TCP, ends => packetOf(ends, TCP).subarray(0, -6)],
    ]
    for (const [protocol, quote] of quotes) {
      const error = (ends: Ends) => icmpMessage(from, [3, 3, 0], quote(ends))
      t.is(after(error(from), view => change(view, error(from).length, protocol)), hexOf(error(to)))
    }
  }
})

test('the ICMPv6 checksum follows the addresses', t => {
  const echo = (ends: Ends) => ipPacket(ends, 58, icmpMessage(ends, [128, 0, 7], new Uint8Array()))
  t.is(after(echo(OLD6), view => rewriteIpv6(view, AT, AT + 40, 8, 58, setAddresses6(view, AT), PORTS, false)),
    hexOf(echo(NEW6)))
})

test('a quote is usable only with a valid IP header and the ports of TCP or UDP', t => {
  const read = <T>(reader: (view: DataView, at: number, bytes: number) => T, quote: Uint8Array) =>
    reader(atEnd(concat(new Uint8Array(8), quote)).dv, AT, 8 + quote.length)
  const packet4 = packetOf(OLD4, UDP)
  const packet6 = ipPacket(OLD6, UDP, new Uint8Array(8), { extensions: [[60, 1]] })
  for (let bytes = 0; bytes <= 56; bytes++) {
    t.is(read(quotedIsWhole, packet4.subarray(0, bytes)), bytes >= 24)
    t.is(read(quotedUpper6, packet6.subarray(0, bytes)), bytes >= 52 ? 48 << 8 | UDP : -1)
  }
  t.false(read(quotedIsWhole, packet4.with(0, 0x44)))
  t.is(read(quotedUpper6, packet6.with(0, 0x40)), -1)
  t.is(read(quotedUpper6, packet6.with(40, 58)), -1)
})

test('a carry that causes another carry is added too', t => t.is(foldSum(0x2_ffff), 2))
