// Tunnel GSO between two planes, over links that keep GSO packets whole, segment them or lose them.
import test from 'ava'
import fc from '../../base/fast-check.test-kit.ts'
import { makeRoom } from '../../kernel/io/ring.ts'
import { MEMBER_ADDRESS, MEMBER_MARKS_PARTIAL } from '../fib/image.ts'
import { memberWord } from '../fib/tables.ts'
import { viewOf } from '../frames.test-kit.ts'
import { adoptPrivatePeers } from '../plane.ts'
import { fromNoNetwork } from '../probes.ts'
import { type HostOptions, OffloadHost, opened } from './offload-host.test-kit.ts'
import { A, B, firstDifference, joined, segmentsOf, UDP, unpacked } from './offload.test-kit.ts'
import { specOf, superFrame } from './superpacket.test-kit.ts'
import { FAILURES_MAX, LEASE_MS, PROBE_INTERVAL_MS, RETRY_MS, sendWhole } from './tunnel-gso.ts'
import { PROBE_ROOM_BYTES } from './tunnel-gso-probe.ts'
import {
  FORCED, LOST, makeGsoMemory, makeVerdictMap, NO_FAMILY, NO_GAIN, NO_REPLY, NOT_SENT, PASSED, REFUSED,
} from './tunnel-gso-state.ts'

const SEED = Number(process.env['TAPMESH_SEED'] ?? 4789)
/** Full segments for an MTU of 1,450. */
const FULL = { size: 1398, segments: 40 }
const PACKET = superFrame(specOf(FULL))
const STEP_MS = 10

/** `batched` and `single`: segmented, and received in one batch or one by one. */
type Link = 'whole' | 'batched' | 'single' | 'damaged' | 'lost'
type Sent = { header: Uint8Array; frame: Uint8Array }
type Options = { isForced?: boolean; receiver?: Partial<HostOptions> }

const split = ({ octets }: { octets: Uint8Array }): Sent =>
  ({ header: octets.subarray(0, 8), frame: octets.subarray(8) })

class Pair {
  readonly from = new OffloadHost({ endpoints: [A] })
  readonly to: OffloadHost
  link: Link = 'whole'
  socketsBatch = true
  /** false: the receiver is an older node. */
  replies = true
  writeResult = 0
  hasFamily = true
  /** Everything with VNI 0 that the sender has sent. */
  readonly probes: Sent[] = []
  /** Of the packets written to tm-gso. */
  readonly addresses = new Set<number>()
  readonly #words = makeGsoMemory(1)
  readonly #written: (Sent & { size: number })[] = []

  constructor({ isForced = false, receiver = {} }: Options = {}) {
    const { plane } = this.from
    const { octets, view } = plane.ring
    this.to = new OffloadHost({ endpoints: [B], ...receiver })
    this.from.meet(B)
    this.to.meet(A)
    const send = (address: number, _port: number, _flow: number, _tos: number, vxlanAt: number, vnetAt: number,
      at: number, bytes: number): number => {
      this.addresses.add(address)
      if (this.writeResult === 0) {
        this.#written.push({ header: octets.slice(vxlanAt, vxlanAt + 8), frame: octets.slice(at, at + bytes),
          size: view.getUint16(vnetAt + 4, true) })
      }
      return this.writeResult
    }
    plane.gso = { port: { send, reaches: () => this.hasFamily }, underlay: plane.underlay, isForced,
      words: this.#words, worker: 0, workers: 1, probeAt: makeRoom(plane.ring, PROBE_ROOM_BYTES) }
  }

  get verdict(): number | undefined {
    return [...makeVerdictMap(this.#words, 1).values()][0]
  }

  /** Sends one packet, and lets the receiver reply to probes. */
  send(packet = PACKET) {
    const data: Sent[] = []
    const hellos: Sent[] = []
    for (const one of this.from.fromPort(0, packet).map(split)) (isProbe(one) ? hellos : data).push(one)
    const written = this.#written.splice(0)
    this.probes.push(...hellos, ...written.filter(isProbe))
    const got = [
      ...this.#arrive(this.replies ? hellos : [], this.socketsBatch),
      ...this.#arrive(data, true),
      ...written.flatMap(one => this.#arrive(this.#carry(one), this.link !== 'single')),
    ]
    for (const reply of this.to.underlay.outbox.splice(0)) this.from.fromWire([split(reply)])
    return { got, isWhole: written.some(one => !isProbe(one)) }
  }

  /** Sends a packet every STEP_MS. Returns for each whether it went through tm-gso. */
  stream(ms: number): boolean[] {
    return Array.from({ length: ms / STEP_MS }, () => {
      this.from.plane.nowMs[0]! += STEP_MS
      return this.send().isWhole
    })
  }

  #carry({ frame, header, size }: Sent & { size: number }): Sent[] {
    if (this.link === 'whole') return [{ header, frame }]
    const segments = this.link === 'lost' ? [] : segmentsOf(frame, size)
    if (this.link === 'damaged') segments[1]![100]! ^= 1
    return segments.map(segment => ({ header, frame: segment }))
  }

  #arrive(datagrams: Sent[], isBatch: boolean) {
    return isBatch ? this.to.fromWire(datagrams) : datagrams.flatMap(one => this.to.fromWire([one]))
  }
}

function isProbe({ header }: Sent): boolean {
  return viewOf(header).getInt32(4) === 0
}

function makeClusterNode({ plane: { tables } }: OffloadHost): void {
  tables.words[tables.members + MEMBER_MARKS_PARTIAL] = 1
}

const CASES: [name: string, verdict: number, change: Partial<Pair>, options?: Options][] = [
  ['a link that keeps packets whole', PASSED, {}],
  ['a link with GRO', PASSED, { link: 'batched' }],
  ['a link without any batching', PASSED, { link: 'single', socketsBatch: false }],
  ['a link on which only the sockets batch', NO_GAIN, { link: 'single' }],
  ['the same link with the setting on', PASSED, { link: 'single' }, { isForced: true }],
  ['a firewall', LOST, { link: 'lost' }],
  ['a link that damages a segment', LOST, { link: 'damaged' }],
  ['a device that is down', NOT_SENT, { writeResult: -5 }],
  ['a family that the device cannot forward', NO_FAMILY, { hasFamily: false }, { isForced: true }],
  ['an older node', NO_REPLY, { replies: false }],
  ['an older node with the setting on', NO_REPLY, { replies: false }, { isForced: true }],
  ['a peer with another MTU', REFUSED, {}, { receiver: { mtu: 1500 } }],
  ['a peer without TCP offloads', REFUSED, {}, { receiver: { offload: { tcp: false, udp: false } } }],
]
for (const [name, verdict, change, options] of CASES) {
  test(`${name}: the verdict is right, and every segment arrives and is counted`, t => {
    const pair = Object.assign(new Pair(options), change)
    for (const host of [pair.from, pair.to]) makeClusterNode(host)
    const used = pair.stream(500)
    t.is(pair.verdict, verdict)
    t.false(used[0])
    t.is(used.includes(true), verdict === PASSED)
    const { got, isWhole } = pair.send()
    t.is(isWhole, verdict === PASSED)
    t.is(firstDifference(got.flatMap(unpacked), segmentsOf(PACKET.octets, FULL.size)), '')
    const [sent, received] = [pair.from.counted(), pair.to.counted()]
    const frames = (used.length + 1) * FULL.segments
    t.like(sent, { 'frames.underlay_out': frames, 'octets.underlay_out': frames * 1464,
      'frames.underlay_in': undefined })
    t.like(received, { 'frames.underlay_in': frames, 'octets.underlay_in': frames * 1464, 'frames.tap_out': frames,
      'octets.tap_out': frames * 1464, 'frames.underlay_out': undefined })
  })
}

test('TCP over IPv6 is sent whole too, unless it has extension headers', t => {
  const pair = new Pair({ isForced: true })
  for (const [options, size, isWhole] of [[0, 1378, true], [1, 1370, false]] as const) {
    const packet = superFrame(specOf({ ...FULL, version: 6, options, size }))
    const sent = pair.send(packet)
    t.is(sent.isWhole, isWhole)
    t.is(firstDifference(sent.got.flatMap(unpacked), segmentsOf(packet.octets, size)), '')
  }
})

test('a path that breaks is left within the lease, then probed rarely, and used again when it works', t => {
  const pair = new Pair()
  t.false(pair.stream(2 * LEASE_MS).slice(10).includes(false))
  pair.link = 'lost'
  pair.stream(LEASE_MS)
  t.false(pair.stream(2 * FAILURES_MAX * PROBE_INTERVAL_MS).includes(true))
  t.is(pair.verdict, LOST)
  pair.link = 'whole'
  pair.probes.length = 0
  pair.stream(LEASE_MS)
  t.deepEqual(pair.probes, [])
  pair.from.plane.nowMs[0]! += RETRY_MS
  t.true(pair.stream(100).at(-1))
})

test('a lease ends during a pause, and survives the wrap of the clock', t => {
  const pair = new Pair()
  pair.from.plane.nowMs[0] = 2 ** 30 - 300
  t.false(pair.stream(LEASE_MS).slice(10).includes(false))
  pair.from.plane.nowMs[0] += LEASE_MS
  t.false(pair.send().isWhole)
})

test('an older node takes a hello for an empty tunnel probe, and is sent nothing else', t => {
  const pair = Object.assign(new Pair(), { replies: false })
  pair.stream(500)
  const { plane } = pair.to
  plane.counters.fill(0)
  for (const { frame, header } of pair.probes) {
    plane.ring.octets.set(joined(header, frame), plane.scratch)
    fromNoNetwork(plane, 0, plane.scratch, frame.length)
  }
  t.true(plane.probes.count > 0)
  t.is(plane.probes.count, pair.probes.length)
})

test('the setting on needs no probe for a static VTEP, and a failed write falls back', t => {
  const pair = new Pair({ isForced: true })
  t.true(pair.send().isWhole)
  t.deepEqual([pair.verdict, pair.probes], [FORCED, []])
  pair.writeResult = -77
  t.is(pair.from.fromPort(0, PACKET).map(opened).length, FULL.segments)
})

test('what a receiver could not restore, traced packets and faults bypass tm-gso', t => {
  const pair = new Pair({ isForced: true })
  for (const change of [{ size: 1200 }, { segments: 1 }, { protocol: UDP, size: 1422 }]) {
    const { got, isWhole } = pair.send(superFrame(specOf({ ...FULL, ...change } as never)))
    t.true(!isWhole && got.length > 0, JSON.stringify(change))
  }
  const { plane } = pair.from
  t.true(pair.send().isWhole)
  plane.frame.mark = 7
  t.false(sendWhole(plane, plane.gso!, 0, 0, 0, 0))
  t.true(pair.send().isWhole)
  plane.gso = { ...plane.gso!, underlay: pair.to.underlay }
  t.false(pair.send().isWhole)
})

test('strangers get no reply, and damaged probes never reach a task or get more than they sent', async t => {
  const pair = new Pair()
  pair.stream(100)
  const { probes, to } = pair
  to.fromWire(probes.map(one => ({ ...one, vtep: '192.168.56.99' })))
  t.deepEqual([to.underlay.outbox, to.counted()['drops.bad_vni']], [[], probes.length])
  const changes = fc.array(fc.tuple(fc.integer({ min: 11, max: 53 }), fc.nat(255)), { maxLength: 3 })
  await fc.assert(fc.property(fc.constantFrom(...probes), changes, fc.nat(20_000), (probe, bytes, length) => {
    const frame = probe.frame.slice(0, length)
    for (const [at, value] of bytes) frame[at] = value
    return [pair.from, to].every(host => host.fromWire([{ ...probe, frame }]).length === 0
      && host.underlay.outbox.splice(0).reduce((sum, { octets }) => sum + octets.length - 8, 0) <= frame.length)
  }), { seed: SEED, numRuns: 500 })
})

test('the probe and the packets go to the private address of a peer that has one in use', t => {
  const pair = new Pair()
  const { plane } = pair.from
  const local = 0x0a640002
  adoptPrivatePeers(plane, [{ advertised: memberWord(plane.tables, 0, MEMBER_ADDRESS), local, isUsed: true }])
  t.true(pair.stream(500).at(-1))
  t.deepEqual([...pair.addresses], [local])
})
