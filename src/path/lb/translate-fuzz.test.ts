// Random traffic of IPv6 clients through the whole packet path, checked against packets that are built from scratch.
import test from 'ava'
import fc from '../../base/fast-check.test-kit.ts'
import {
  concat, type Ends, type Header, icmpMessage, ipPacket, plainSum, reversed, TCP, transport, UDP,
} from '../../wire/translate.test-kit.ts'
import { payloadOf } from '../frames.test-kit.ts'
import type { LabEndpoint } from '../lab.test-kit.ts'
import { faultOf, type Passed } from '../offload/offload.test-kit.ts'
import { errorFromHost } from './published-ports.ts'
import { SYN } from './services.test-kit.ts'
import { fragmentsOf, hex, messagesOf, offloaded, packetOf, received, type Scene, scene } from './translate.test-kit.ts'

const anyTraffic = fc.record({
  isReply: fc.boolean(),
  kind: fc.constantFrom('plain', 'offloaded', 'fragments', 'error'),
  protocol: fc.constantFrom(TCP, UDP),
  bytes: fc.integer({ min: 1, max: 4000 }),
  size: fc.integer({ min: 8, max: 162 }).map(units => units * 8),
  header: fc.record({
    trafficClass: fc.nat(255), id: fc.integer(), dontFragment: fc.boolean(), optionWords: fc.constantFrom(0, 0, 3),
    extensions: fc.subarray<readonly [number, number]>([[0, 1], [60, 2], [43, 3], [60, 1]]),
  }),
})
type Traffic = typeof anyTraffic extends fc.Arbitrary<infer T> ? T : never

/** The packets for `traffic`, and the messages that they carry. */
function build(ends: Ends, { kind, protocol, bytes, size, header }: Traffic): [(Uint8Array | Passed)[], Uint8Array[]] {
  const payload = payloadOf(kind === 'plain' || kind === 'error' ? bytes % size : bytes, size)
  const whole = transport(ends, kind === 'fragments' ? UDP : protocol, payload)
  if (kind === 'fragments') return [fragmentsOf(ends, whole, size, { ...header, dontFragment: false }), [whole]]
  if (kind === 'plain') return [[ipPacket(ends, protocol, whole, header)], [whole]]
  if (kind === 'offloaded') {
    return [[offloaded(ends, protocol, payload, size, header)], Array.from({ length: Math.ceil(bytes / size) }, (_, n) =>
      transport(ends, protocol, payload.subarray(n * size, (n + 1) * size), { sequence: 1 + n * size }))]
  }
  const isIpv4 = ends.source.length === 4
  const quoted: Header = { trafficClass: header.trafficClass }
  const message = icmpMessage(ends, isIpv4 ? [3, 3, 0] : [1, 4, 0], packetOf(reversed(ends), protocol, payloadOf(bytes % 400), quoted))
  return [[ipPacket(ends, isIpv4 ? 1 : 58, message)], [message]]
}

function send({ entry, lab, reply, request }: Scene, { isReply, kind }: Traffic, packets: readonly (Uint8Array | Passed)[]): void {
  if (isReply || kind !== 'error') return (isReply ? reply : request)(...packets)
  errorFromHost(entry.plane, packets[0] as Uint8Array)
  lab.run()
}

function opened(isRemote: boolean, keepsIpv6: boolean): Scene {
  const made = scene(isRemote, { isPreserving: keepsIpv6, keepsIpv6 })
  made.request(packetOf(made.outside, TCP, undefined, { flags: SYN }), packetOf(made.outside, UDP))
  received(made.task)
  return made
}

for (const isRemote of [false, true]) {
  for (const keepsIpv6 of [false, true]) {
    test(`valid traffic arrives intact: remote ${isRemote}, preserved ${keepsIpv6}`, async t => {
      const made = opened(isRemote, keepsIpv6)
      const { host, inside, outside, task } = made
      await fc.assert(fc.property(anyTraffic, traffic => {
        const [from, to] = traffic.isReply ? [reversed(inside), reversed(outside)] : [outside, inside]
        send(made, traffic, build(from, traffic)[0])
        const packets = received(traffic.isReply ? host : task)
        for (const packet of packets) {
          const isIpv4 = to.source.length === 4
          t.is(hex(isIpv4 ? packet.subarray(12, 20) : packet.subarray(8, 40)), hex(concat(to.source, to.destination)))
          t.is(faultOf(concat(new Uint8Array(12), isIpv4 ? [8, 0] : [0x86, 0xdd], packet)), '')
        }
        t.deepEqual(messagesOf(packets).map(hex), build(to, traffic)[1].map(hex))
      }), { numRuns: 150 })
      t.deepEqual(made.drops(), {})
    })
  }

  test(`damaged traffic becomes well-formed packets or is dropped: remote ${isRemote}`, async t => {
    const made = opened(isRemote, false)
    const anyDamage = fc.array(fc.tuple(fc.integer({ min: -10, max: 110 }), fc.oneof(fc.nat(255), fc.constantFrom(0, 6, 17, 44, 60))),
      { minLength: 1, maxLength: 3 })
    const take = (end: LabEndpoint): Uint8Array[] => end.takeAll().map(frame => frame.subarray(14))
    let forwarded = 0
    await fc.assert(fc.property(anyTraffic, anyDamage, (traffic, damage) => {
      const [packets] = build(traffic.isReply ? reversed(made.inside) : made.outside, traffic)
      const packet = packets[damage.length % packets.length]!
      for (const [at, value] of damage) {
        // The first byte selects the EtherType in these tests, and negative offsets are in the virtio header.
        if (at > 0) ('header' in packet ? packet.octets : packet)[at] = value
        else if (at < 0 && 'header' in packet) packet.header[10 + at] = value
      }
      send(made, traffic, packets)
      const [toTask, toHost] = [take(made.task), take(made.host)]
      forwarded += toTask.length + toHost.length
      return toTask.every(one => one[0] === 0x45 && (one[2]! << 8 | one[3]!) === one.length && plainSum(one.subarray(0, 20)) === 0xffff)
        && toHost.every(one => one[0]! >> 4 === 6 && 40 + (one[4]! << 8 | one[5]!) === one.length)
    }), { numRuns: 1000 })
    t.true(forwarded > 500, `${forwarded} forwarded`)
    t.true(made.drops()['malformed']! > 0)
  })
}
