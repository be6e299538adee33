// Which IGMP, MLD and NDP messages stay within one link, and the parts of IPv6 that their checks read.
import test from 'ava'
import { addressProbe, announcements, claimIn } from './address-claims.ts'
import { hasIpv6FragmentHeader, ipv6ExtensionAt, isIpv6Unspecified } from './ipv6.ts'
import { isLinkIcmpv6, isLinkIgmp } from './link-control.ts'
import { isLinkLayerOption, ndpOptionOctets } from './ndp.ts'
import { type Ends, icmpMessage, ipPacket, UDP } from './translate.test-kit.ts'
import { AT, atEnd, hexOf, octetsOf, ringOf } from './vectors.test-kit.ts'

/** From the first hex digits of each address. */
function between(source: string, destination: string, bytes = 16): Ends {
  const address = (start: string) => octetsOf(start.padEnd(2 * bytes, '0'))
  return { source: address(source), destination: address(destination), ports: [0, 0] }
}

const isLocal = (type: number, hopLimit: number, ends: Ends) =>
  isLinkIcmpv6(ringOf(ipPacket(ends, 58, Uint8Array.of(type), { hopLimit })), AT, AT + 40)

test('IGMP needs a multicast destination and a TTL of 1', t => {
  const isIgmp = (protocol: number, to: string, hopLimit: number) =>
    isLinkIgmp(ringOf(ipPacket(between('0a', to, 4), protocol, new Uint8Array(), { hopLimit })), AT)
  t.deepEqual([isIgmp(2, 'e0', 1), isIgmp(UDP, 'e0', 1), isIgmp(2, 'f0', 1), isIgmp(2, 'e0', 2)], [true, false, false,
    false])
})

test('NDP needs a hop limit of 255, and MLD a hop limit of 1 and a multicast destination', t => {
  const types = (hopLimit: number, to: string) =>
    Array.from({ length: 20 }, (_, n) => 128 + n).filter(type => isLocal(type, hopLimit, between('fe80', to)))
  t.deepEqual(types(255, 'ff02'), [133, 134, 135, 136, 137])
  t.deepEqual(types(1, 'ff02'), [130, 131, 132, 143])
  t.deepEqual(types(1, 'fe80'), [])
})

test('NDP needs an address of link scope, or two addresses in one /64', t => {
  for (const [from, to, expected] of [
    ['fd00', 'ff02', true],
    ['fd00', 'fe80', true],
    ['fe80', 'fd00', true],
    ['fd0000000000000101', 'fd0000000000000102', true],
    ['fd00000000000001', 'fd00000000000002', false],
    ['fd00', 'ff05', false],
  ] as const) t.is(isLocal(135, 255, between(from, to)), expected, `${from} > ${to}`)
})

test('an NDP option has a length above 0, and ends within its message', t => {
  const length = (units: number, bytes: number) =>
    ndpOptionOctets(atEnd(new Uint8Array(bytes).fill(units)).dv, AT, AT + bytes)
  t.deepEqual([length(1, 8), length(2, 24), length(0, 8), length(2, 15), length(1, 1)], [8, 16, -1, -1, -1])
  t.deepEqual(['00', '01', '02', '03'].map(type => isLinkLayerOption(ringOf(type), AT)), [false, true, true, false])
})

test('an address is unspecified only if all its bytes are 0', t => {
  t.true(isIpv6Unspecified(ringOf(new Uint8Array(16)), AT))
  for (let at = 0; at < 16; at++) t.false(isIpv6Unspecified(ringOf(new Uint8Array(16).with(at, 1)), AT))
})

test('extension headers are found by type, whatever the reserved byte of a fragment header is', t => {
  const view = ringOf(
    ipPacket(between('', ''), UDP, new Uint8Array(), { extensions: [[0, 2], [44, 1], [60, 1]] }).with(57, 9),
  )
  t.deepEqual([0, 44, 60, UDP].map(type => ipv6ExtensionAt(view, AT, AT + 72, type)), [AT + 40, AT + 56, AT + 64, -1])
  t.deepEqual([56, 72].map(end => hasIpv6FragmentHeader(view, AT, AT + end)), [false, true])
})

test('an IPv6 probe has a valid checksum, and only a neighbor advertisement claims its address', t => {
  const [address, mac] = [between('fd00', '').source, octetsOf('020000000001')]
  t.is(hexOf(addressProbe(address, mac).subarray(54)),
    hexOf(icmpMessage(between('', 'ff0200000000000000000001ff'), [135, 0, 0], address)))
  const frame = announcements(address, mac)[0]!.subarray(0, 78)
  t.deepEqual([frame, frame.with(12, 8), frame.with(20, UDP)].map(one => claimIn(one)), [{ address, mac }, null, null])
})
