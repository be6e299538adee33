import test from 'ava'
import fc from '../base/fast-check.test-kit.ts'
import { ETHERTYPE_IPV4 } from '../wire/ether.ts'
import { VXLAN_HEADER_OCTETS } from '../wire/vxlan.ts'
import { breathe } from './engine.ts'
import { orderFragments } from './fragment-order.ts'
import { ether, ipv4, payloadOf, type Station, station, udp, udpFrame, viewOf } from './frames.test-kit.ts'
import { fragments6, frame6 } from './ipv6.test-kit.ts'
import { Lab } from './lab.test-kit.ts'

const [A, B] = [station('10.0.1.11'), station('10.0.1.12')]
const STRIDE = 128

/** The frames of a datagram; the last fragment is shorter. */
function datagram(id: number, fragments: number, from: Station = A, to: Station = B): Uint8Array[] {
  if (fragments === 1) return [udpFrame(from, to, payloadOf(20), { id })]
  return Array.from({ length: fragments }, (_, n) => {
    const isLast = n === fragments - 1
    return ether(to.mac, from.mac, ETHERTYPE_IPV4, ipv4({ source: from.address, destination: to.address, protocol: 17,
      id, fragment: (isLast ? 0 : 0x2000) | 8 * n }, payloadOf(isLast ? 32 : 64)))
  })
}

/** The indexes of the frames in their new order. */
function order(frames: readonly Uint8Array[]): number[] {
  const memory = new Uint8Array(frames.length * STRIDE)
  frames.forEach((frame, n) => memory.set(frame, n * STRIDE))
  const ring = { view: viewOf(memory), at: Int32Array.from(frames, (_, n) => n * STRIDE),
    length: Int32Array.from(frames, frame => frame.length) }
  orderFragments(ring, frames.length)
  return Array.from(ring.at, (at, n) => ring.length[n] === frames[at / STRIDE]!.length ? at / STRIDE : -1)
}

test('fragments of equal size leave together, and all arrive', t => {
  const lab = new Lab({ strict: true })
  const [near, far] = [lab.host(0), lab.host(1)]
  const [a, b] = [near.addEndpoint(A.address), far.addEndpoint(B.address)]
  lab.share()
  const frames = [1, 2, 3].flatMap(id => datagram(id, 2, a, b))
  a.send(...frames)
  breathe(near.plane, near.waiter, 0)
  const sent = frames.map(() => far.underlay.inbound.shift()!.octets)
  const expected = [0, 2, 4, 1, 3, 5].map(n => frames[n])
  t.deepEqual(sent.map(one => one.slice(VXLAN_HEADER_OCTETS)), expected)
  for (const one of sent) far.receive(one, near.address)
  lab.run()
  t.deepEqual(b.takeAll(), expected)
})

test('no fragment passes a whole packet, a runt or a datagram with its identification', t => {
  const [first, second] = [datagram(1, 2), datagram(2, 2)]
  t.deepEqual(order([...first, ...datagram(3, 1), ...second]), [0, 1, 2, 3, 4])
  t.deepEqual(order([...first, second[0]!.slice(0, 33), ...second]), [0, 1, 2, 3, 4])
  t.deepEqual(order([...first, ...first]), [0, 1, 2, 3])
})

test('IPv6 fragments are ordered in the same way, and an atomic fragment is a whole packet', t => {
  const whole = frame6(A, B, 17, udp(1, 2, payloadOf(40)))
  const [first, second] = [fragments6(whole, 32, 1), fragments6(whole, 32, 2)]
  t.deepEqual(order([...first, ...second, ...datagram(3, 2)]), [0, 2, 4, 1, 3, 5])
  t.deepEqual(order([...first, ...first]), [0, 1, 2, 3])
  t.deepEqual(order([...first, ...fragments6(whole, 48, 3), ...second]), [0, 1, 2, 3, 4])
  t.deepEqual(order([...first, second[0]!.slice(0, 61), ...second]), [0, 1, 2, 3, 4])
})

test('no frame is lost or repeated, datagrams complete in order, and their fragments stay in order', async t => {
  const shapes = fc.array(fc.tuple(fc.nat(200), fc.constantFrom(1, 2, 2, 2, 2, 2, 3, 5)),
    { maxLength: 90, size: 'max' })
  const allPairs = Array.from({ length: 90 }, (_, id) => [id, 2])
  await fc.assert(fc.property(shapes, fc.nat(3), (list, skipped) => {
    // A read may start in the middle of a datagram.
    const frames = list.flatMap(([id, fragments], n) =>
      datagram(id, fragments).map((frame, part) => ({ frame, id, n, isLast: part === fragments - 1 }))).slice(skipped)
    const after = order(frames.map(({ frame }) => frame))
    const isAscending = (indexes: number[]) => indexes.every((index, n) => n === 0 || indexes[n - 1]! < index)
    return after.length === new Set(after).size && !after.includes(-1)
      && isAscending(after.filter(index => frames[index].isLast))
      && list.every(([id]) => isAscending(after.filter(index => frames[index].id === id)))
  }), { numRuns: 100, examples: [[allPairs, 0]] })
  t.pass()
})
