// Faults in the whole switch: two or three in-memory hosts, with a clock that only the test advances.
import test from 'ava'
import { makeRandom } from '../../base/prng.ts'
import { FRAME_OCTETS_MAX } from '../../kernel/io/ring.ts'
import { payloadOf, udpFrame, viewOf } from '../frames.test-kit.ts'
import { Lab, type LabEndpoint, VNI } from '../lab.test-kit.ts'
import { QUEUE_MICROS, REORDER_MICROS } from './fault.ts'
import { makeRule } from './faults.test-kit.ts'
import { PlaneFaults } from './plane-faults.ts'
import { faultCounts, type FaultRule } from './rules.ts'
import { WAITING_OCTETS_MAX } from './waiting.ts'

const SEED = Number(process.env['TAPMESH_SEED'] ?? 1)
const FRAMES = 2000

type Wire = Readonly<{ lab: Lab; from: LabEndpoint; to: LabEndpoint; faults: PlaneFaults }>

function makeWire(rules: FaultRule[], hosts = 2): Wire {
  const lab = new Lab({ hosts })
  const ends = lab.hosts.map((host, n) => host.addEndpoint(`10.0.1.${n + 2}`))
  lab.share()
  const faults = new PlaneFaults(lab.host(0).plane, 0, 0)
  faults.set(rules)
  return { lab, from: ends[0]!, to: ends[1]!, faults }
}

/** Sends numbered frames, one every `gapMs`. Returns the numbers in arrival order, with their times. */
function carry({ faults, from, lab, to }: Wire, count: number, gapMs: number, octets = 100,
): { number: number; afterMs: number }[] {
  const startMs = lab.clock.nowMs()
  const arrived: { number: number; afterMs: number }[] = []
  const look = (): void => {
    faults.letGo()
    lab.run()
    for (const frame of to.takeAll()) {
      const number = viewOf(frame).getUint32(42)
      const afterMs = lab.clock.nowMs() - startMs - number * gapMs
      arrived.push({ number, afterMs: Math.round(afterMs * 1000) / 1000 })
    }
  }
  for (let number = 0; number < count; number++) {
    const payload = payloadOf(octets, number)
    viewOf(payload).setUint32(0, number)
    from.send(udpFrame(from, to, payload))
    lab.run()
    look()
    lab.advance(gapMs)
  }
  for (let n = 0; n < 20_000 && faults.waitMs(1e6) < 1e6; n++) {
    lab.advance(Math.max(faults.waitMs(1e6), 0.1))
    look()
  }
  return arrived
}

const numbersOf = (arrived: readonly { number: number }[]): number[] => arrived.map(({ number }) => number)

test('the same seed loses the same frames, and at the specified rate', t => {
  const rule = () => makeRule({ lossShare: 0.05, seed: SEED })
  const rules = [rule(), rule(), makeRule({ lossShare: 0.05, seed: SEED + 1 })]
  const wires = rules.map(one => makeWire([one]))
  const [first, again, other] = wires.map(wire => numbersOf(carry(wire, FRAMES, 0.1)))
  t.deepEqual(first, again)
  t.notDeepEqual(first, other)
  const { lost, passed } = faultCounts(rules[0]!.memory)
  t.is(passed, first!.length)
  t.is(lost + passed, FRAMES)
  t.true(lost > FRAMES * 0.03 && lost < FRAMES * 0.07, `${lost} lost, TAPMESH_SEED=${SEED}`)
  const host = wires[0]!.lab.host(0)
  t.deepEqual(host.drops(), { fault_lost: lost })
  t.is(host.count('frames.underlay_out'), passed, 'what was lost was not sent')
})

test('a delay holds each frame for that long, unchanged and in order', t => {
  const rule = makeRule({ delayMs: 20 })
  const arrived = carry(makeWire([rule]), 200, 1, 1300)
  t.deepEqual(numbersOf(arrived), Array.from({ length: 200 }, (_, n) => n))
  for (const { afterMs } of arrived) t.true(Math.abs(afterMs - 20) <= 1, `${afterMs} ms`)
  t.like(faultCounts(rule.memory), { delayed: 200, passed: 200, lost: 0 })
})

test('jitter shortens and lengthens delays evenly', t => {
  const arrived = carry(makeWire([makeRule({ delayMs: 20, jitterMs: 5, seed: SEED })]), FRAMES, 0.5)
  const waits = arrived.map(({ afterMs }) => afterMs)
  t.is(arrived.length, FRAMES)
  t.true(Math.min(...waits) >= 14 && Math.min(...waits) < 16)
  t.true(Math.max(...waits) > 24 && Math.max(...waits) <= 26)
  const mean = waits.reduce((sum, wait) => sum + wait, 0) / FRAMES
  t.true(Math.abs(mean - 20) < 0.5, `${mean} ms`)
})

test('a duplicated frame arrives twice, consecutively', t => {
  const rule = makeRule({ duplicateShare: 0.1, seed: SEED })
  const numbers = numbersOf(carry(makeWire([rule]), FRAMES, 0.1))
  const twice = numbers.filter((number, n) => numbers[n - 1] === number)
  t.is(twice.length, faultCounts(rule.memory).doubled)
  t.true(twice.length > FRAMES * 0.07 && twice.length < FRAMES * 0.13, `${twice.length}`)
})

for (const [name, delayMs, soonest, latest] of [
  ['with a delay they leave it out', 20, 0, 1],
  ['without one they wait a moment', 0, REORDER_MICROS / 1000 - 1, REORDER_MICROS / 1000 + 1],
] as const) {
  test(`reordered frames: ${name}`, t => {
    const rule = makeRule({ reorderShare: 0.05, delayMs, seed: SEED })
    const arrived = carry(makeWire([rule]), FRAMES, 0.1)
    const { reordered } = faultCounts(rule.memory)
    t.is(arrived.length, FRAMES)
    t.true(reordered > FRAMES * 0.03 && reordered < FRAMES * 0.07)
    const numbers = numbersOf(arrived)
    t.notDeepEqual(numbers, numbers.toSorted((a, b) => a - b))
    const early = arrived.filter(({ afterMs }) => Math.abs(afterMs - delayMs) > 1 || delayMs === 0)
    t.true(early.length >= reordered)
    if (delayMs > 0) t.is(early.length, reordered)
    for (const { afterMs } of early) t.true(afterMs >= soonest && afterMs <= latest, `${afterMs} ms`)
  })
}

test('a rate passes the specified traffic, in order, and drops what would wait too long', t => {
  const rule = makeRule({ bitsPerSecond: 10e6 })
  // 1,308 bytes of payload are 1,400 on the wire, so this offers 100 Mbit/s for a second.
  const wire = makeWire([rule])
  const arrived = carry(wire, 8929, 0.112, 1308)
  const numbers = numbersOf(arrived)
  t.deepEqual(numbers, numbers.toSorted((a, b) => a - b))
  const seconds = 1 + QUEUE_MICROS / 1e6
  const bits = arrived.length * 1400 * 8
  t.true(Math.abs(bits / 1e7 - seconds) < 0.02, `${bits} bits`)
  t.is(faultCounts(rule.memory).full, 8929 - arrived.length)
  t.deepEqual(wire.lab.host(0).drops(), { fault_queue_full: 8929 - arrived.length })
})

test('two faults on one path add up', t => {
  const [one, two] = [makeRule({ delayMs: 10, lossShare: 0.5 }), makeRule({ delayMs: 5, seed: 2 })]
  const arrived = carry(makeWire([one, two]), 200, 1)
  for (const { afterMs } of arrived) t.true(Math.abs(afterMs - 15) <= 1, `${afterMs} ms`)
  t.is(faultCounts(two.memory).passed, faultCounts(one.memory).passed)
})

test('a partition blocks both directions, and only for its peers', t => {
  const wire = makeWire([], 3)
  const { faults, from, lab, to } = wire
  const third = lab.host(2)
  const rule = makeRule({ isPartition: true, addresses: [lab.host(1).address] })
  faults.set([rule])
  t.deepEqual(carry(wire, 5, 1), [])
  to.send(udpFrame(to, from, payloadOf(100)))
  lab.run()
  t.deepEqual(from.takeAll(), [])
  t.is(faultCounts(rule.memory).lost, 6)
  third.receive(new Uint8Array(8), lab.host(0).address)
  const beyond = { address: '10.0.1.4', mac: '02:42:0a:00:01:04' }
  from.send(udpFrame(from, beyond, payloadOf(100)))
  lab.run()
  t.is(third.count('frames.tap_out'), 1, 'the third host is reached')
  faults.set([])
  t.is(carry(wire, 5, 1).length, 5)
  faults.set([makeRule({ isPartition: true })])
  t.deepEqual(carry(wire, 5, 1), [])
  to.send(udpFrame(to, from, payloadOf(100)))
  lab.run()
  t.deepEqual(from.takeAll(), [])
})

test('a fault for one network leaves the others alone', t => {
  t.deepEqual(carry(makeWire([makeRule({ lossShare: 1, vni: VNI })]), 5, 1), [])
  t.is(carry(makeWire([makeRule({ lossShare: 1, vni: VNI + 1 })]), 5, 1).length, 5)
})

test('without faults the real port returns, once no datagram is delayed', t => {
  const { faults, from, lab, to } = makeWire([makeRule({ delayMs: 20 })])
  const { plane, underlay } = lab.host(0)
  t.not(plane.underlay, underlay)
  from.send(udpFrame(from, to, payloadOf(100)))
  lab.run()
  faults.set([])
  faults.letGo()
  t.not(plane.underlay, underlay)
  t.is(faults.waitMs(1000), 20)
  lab.advance(20)
  faults.letGo()
  lab.run()
  t.is(to.takeAll().length, 1)
  t.is(plane.underlay, underlay)
  t.is(faults.waitMs(1000), 1000)
})

test('delayed datagrams follow their destination through table changes, and are dropped if it is gone', t => {
  const { faults, from, lab, to } = makeWire([makeRule({ delayMs: 20 })], 3)
  const host = lab.host(0)
  const change = (act: () => void): void => {
    act()
    host.adopt()
    faults.follow()
  }
  const send = (): void => {
    from.send(udpFrame(from, to, payloadOf(100)))
    lab.run()
  }
  const arrived = (): number => {
    lab.advance(20)
    faults.letGo()
    lab.run()
    return to.takeAll().length
  }
  send()
  change(() => host.rows.members.reverse())
  t.is(arrived(), 1)
  send()
  change(() => { host.rows.members = host.rows.members.filter(({ address }) => address !== lab.host(1).address) })
  t.is(arrived(), 0)
  t.is(lab.host(2).count('frames.underlay_in'), 0)
})

test('the memory for delayed datagrams is bounded, and is all free again afterwards', t => {
  const rule = makeRule({ delayMs: 1000 })
  const wire = makeWire([rule])
  const count = Math.ceil(WAITING_OCTETS_MAX / 1300)
  for (let round = 1; round <= 2; round++) {
    const arrived = carry(wire, count, 0.01, 1300)
    const { full, passed } = faultCounts(rule.memory)
    t.true(full > 0 && arrived.length > count * 0.8)
    t.is(passed, round * arrived.length)
    t.is(full + passed, round * count)
  }
})

test('frames of all lengths come out as they went in', t => {
  const { faults, from, lab, to } = makeWire([makeRule({ delayMs: 50, jitterMs: 50, seed: SEED })])
  lab.host(0).rows.networks[0]!.mtu = FRAME_OCTETS_MAX
  lab.host(0).adopt()
  const random = makeRandom(SEED)
  const sent = Array.from({ length: 300 }, (_, n) =>
    udpFrame(from, to, payloadOf(random() % (n % 10 === 0 ? 60_000 : 1400), n)))
  const texts: string[] = []
  for (const frame of sent) {
    from.send(frame)
    lab.run()
    lab.advance(1)
    faults.letGo()
    lab.run()
    texts.push(...to.takeAll().map(octets => Buffer.from(octets).toString('latin1')))
  }
  lab.advance(100)
  faults.letGo()
  lab.run()
  texts.push(...to.takeAll().map(octets => Buffer.from(octets).toString('latin1')))
  t.deepEqual(texts.sort(), sent.map(octets => Buffer.from(octets).toString('latin1')).sort())
})
