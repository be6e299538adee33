// Tunnel probes arrive unchanged, do not count as frames, and invalid ones are counted as drops.
import test from 'ava'
import { Lab } from './lab.test-kit.ts'
import { fromNoNetwork, PROBES_PER_SECOND, sendProbes } from './probes.ts'
import { PROBE_CONTENT_MAX, PROBES_TOGETHER_MAX } from './probes-state.ts'

const CONTENT = Uint8Array.from({ length: 200 }, (_, n) => n)

function heard({ plane: { probes, ring } }: ReturnType<Lab['host']>): Uint8Array[] {
  return Array.from({ length: probes.count }, (_, n) => {
    const at = probes.in + n * PROBE_CONTENT_MAX
    return ring.octets.slice(at, at + probes.lengthOctets[n]!)
  })
}

for (const [name, sizeOctets, isTrain] of [['short', 0, false], ['long', 1472, false], ['a train', 1472, true]] as const) {
  test(`probes arrive, and do not count as frames: ${name}`, t => {
    const lab = new Lab()
    const [a, b] = [lab.host(0), lab.host(1)]
    sendProbes(a.plane, b.address, 4789, 3, [CONTENT, CONTENT.subarray(7)], sizeOctets, isTrain)
    t.is(b.underlay.inbound.length, 2)
    lab.run()
    t.deepEqual(heard(b), [CONTENT, CONTENT.slice(7)])
    t.is(b.plane.probes.source[1], a.address | 0)
    for (const host of [a, b]) {
      t.deepEqual(host.drops(), {})
      for (const count of ['frames.underlay_in', 'octets.underlay_in', 'frames.underlay_out', 'octets.underlay_out']) {
        t.is(host.count(count), 0, count)
      }
    }
  })
}

test('the frame counters do not include probes while they are being sent', t => {
  const lab = new Lab()
  const host = lab.host(0)
  const flush = host.underlay.flush.bind(host.underlay)
  const seen = new Set<number>()
  host.underlay.flush = () => {
    seen.add(host.count('frames.underlay_out'))
    return flush()
  }
  sendProbes(host.plane, lab.host(1).address, 4789, 3, [CONTENT, CONTENT], 0, false)
  t.deepEqual([...seen], [0])
})

test("a probe that cannot be sent counts as a drop like a task's frame, and not as a sent frame", t => {
  const host = new Lab().host(0)
  sendProbes(host.plane, 0x01020304, 4789, 3, [CONTENT], 0, false)
  t.deepEqual(host.drops(), { underlay_unreachable: 1 })
  t.is(host.count('frames.underlay_out'), 0)
})

/** The Ethernet header of a probe, as hex digits. */
const MARK = '0274 6d507200 0274 6d507200 88b5'.replaceAll(' ', '')
const refused: [name: string, hex: string][] = [
  ['nothing behind the header', ''],
  ['a frame', '02420a000102'],
  ['another type', `${MARK.slice(0, -1)}60001ff`],
  ['other addresses', `0242${MARK.slice(4).replace('6d50', '0000')}0001ff`],
  ['an Ethernet header alone', `${MARK}0000`],
  ['longer than it is', `${MARK}0002ff`],
  ['longer than there is room', `${MARK}${(PROBE_CONTENT_MAX + 1).toString(16).padStart(4, '0')}${'00'.repeat(300)}`],
]
for (const [name, hex] of refused) {
  test(`dropped as bad_vni: ${name}`, t => {
    const lab = new Lab()
    const host = lab.host(0)
    host.receive(Buffer.from(`0800000000000000${hex}`, 'hex'), 0x01020304)
    lab.run()
    t.deepEqual(host.drops(), { bad_vni: 1 })
    t.is(heard(host).length, 0)
  })
}

test('probes are limited per poll iteration and per second', t => {
  const lab = new Lab()
  const { plane } = lab.host(0)
  plane.ring.octets.set(Buffer.from(`0800000000000000${MARK}0001ff`, 'hex'), 0)
  let taken = 0
  for (let n = 0; n < PROBES_PER_SECOND * 2; n++) {
    fromNoNetwork(plane, 0, 0, 17)
    if (plane.probes.count < PROBES_TOGETHER_MAX) continue
    fromNoNetwork(plane, 0, 0, 17)
    t.true(plane.probes.isFull)
    taken += plane.probes.count
    plane.probes.count = 0
  }
  t.is(taken + plane.probes.count, PROBES_PER_SECOND)
})
