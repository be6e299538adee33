// Run as a program of its own by garbage.test.ts, so that nobody else's garbage counts: forwards
// frames through breathe() over ports that allocate nothing, and prints as JSON what the collector
// did meanwhile. Arguments: traffic, frames of a batch, how many frames are to be forwarded, and the address family.
import { GCProfiler } from 'node:v8'
import type { Clock } from '../base/clock.ts'
import { macOfAddress, parseIpv4, parseMac } from '../base/text.ts'
import { ERRNO_MAX, type FramePort, type Underlay, type Waiter } from '../kernel/io/port.ts'
import { makeRing, makeRoom, type Ring, VNET_HEADER_OCTETS } from '../kernel/io/ring.ts'
import { GSO_TCPV4, GSO_TCPV6, writeVirtioChecksum, writeVirtioGso } from '../wire/virtio.ts'
import { makeFlowMemory } from './conntrack/memory.ts'
import { COUNT_CACHE_HITS, COUNT_TAP_OUT, COUNT_UNDERLAY_OUT, DROP_NAMES, makeCounters } from './counters.ts'
import { breathe, TOKEN_FIRST_PORT, TOKEN_UNDERLAY } from './engine.ts'
import { makeRule } from './faults/faults.test-kit.ts'
import { PlaneFaults } from './faults/plane-faults.ts'
import { buildTables } from './fib/image.test-kit.ts'
import type { PublishedRow, RemoteRow, ServiceRow } from './fib/rows.ts'
import {
  ether, ipv4, payloadOf, type Station, station, tcp, udp, viewOf,
} from './frames.test-kit.ts'
import { FAMILIES, fragments6, frame6, LAB_IPV6, solicitation } from './ipv6.test-kit.ts'
import { adoptPrivatePeers, adoptTables, makePlane, type Plane } from './plane.ts'
import { allow, cidr, enforce, groupOf, port } from './policy/policy.test-kit.ts'
import type { RuleSetRow } from './policy/rows.ts'
import { makeQueueing } from './queueing/state.ts'
import { CONTROL_ON, ON_RECORDER } from './trace/memory.ts'
import { watch } from './watch/watch.test-kit.ts'

/**
 * From a TAP to the tunnel and back, as single frames and as many in one. `given` is in a strict
 * network of many given endpoints. `vip` is to a virtual address, and from its backend; with
 * `begin` every frame begins a flow, in a table that is always full; with `host` it goes to a
 * published port, and comes from there. Of `out-folded` every other frame goes with the next, and
 * `out-late` has faults that hold frames back, double them and have them pass each other.
 * `recorded` is with the flight recorder on, and `cached` with the flow cache. `guarded` has 1,000 policy rules.
 * `direct` is to a backend's own address. With `remapped`, direct conversations seem to use every source port.
 * `wasteful` is `in` to a port that makes one object of each frame, to see that it would be seen.
 */
export type Traffic = 'out' | 'out-super' | 'in' | 'in-train' | 'out-given' | 'in-given'
  | 'in-train-given' | 'wasteful' | 'out-vip' | 'out-vip-begin' | 'in-vip' | 'in-train-vip'
  | 'out-host-vip' | 'out-host-vip-begin' | 'in-host-vip' | 'out-folded' | 'out-recorded' | 'in-recorded'
  | 'out-late' | 'out-fragments' | 'out-cached' | 'in-cached' | 'out-vip-cached' | 'in-vip-cached'
  | 'in-train-host-vip' | 'in-private' | 'out-solicitations-given' | 'out-guarded-begin' | 'in-guarded'
  | 'out-direct-begin' | 'out-direct-cached' | 'out-remapped-vip-begin' | 'out-broadcast'

export type GarbageReport = {
  forwarded: number
  drops: number
  cacheHits: number
  collections: number
  /** Growth of the heap, which is what was allocated when nothing was collected. */
  heapOctets: number
  elapsedMs: number
}

const VNI = 4097
const RING_PAGES = 128
const OWN_ADDRESS = parseIpv4('192.168.56.11')
const PEER_ADDRESS = parseIpv4('192.168.56.12')
const HERE = station('10.0.1.2')
const THERE = station('10.0.1.3')
/** Its packets are translated, so the replies are IPv4. */
const CLIENT6: Station = { ...HERE, address: '2001:db8::9' }
const GIVEN = 10_000
const VIP = station('10.9.0.1')
const BACKENDS = 100
/** So few that a table of flows that begin is full at once. */
const FLOWS = 4096
const SEGMENT_OCTETS = 1380
const FAMILY = FAMILIES.find(({ name }) => name === process.argv[5]) ?? FAMILIES[0]
const IS_TRANSLATED = FAMILY.ipv6 && process.argv[2]!.includes('host')
/** Every queue stands. */
const IS_CONGESTED = process.argv[6] === 'congested'
const IS_DATAGRAMS = process.argv[2] === 'out-fragments'
const L4 = FAMILY.l4At
const HEAD_OCTETS = L4 + 20
/** 1,460: more than fits, so each frame that begins a flow is changed. */
const MSS_OPTION = [2, 4, 0x05, 0xb4]
/** Rounds of warm-up, until two of them have left the heap as it was. */
const WARM_UP_FRAMES = 250_000
const WARM_UP_ROUNDS_MAX = 24
const CALM_OCTETS_MAX = 8192
/** Below this growth of the heap a run may end early. It is within the bound that the tests set for a whole run. */
const QUIET_BYTES_PER_FRAME = 1 / 3
/**
 * Time passes with the frames that are read. With the real clock, a stall of the process could reach code that the
 * warm-up had not, and its compilation would be counted. It is quick, so that what happens once a second is warm too.
 */
const MS_PER_FRAME = 0.01
const time = Float64Array.of(1000.5)
const quickClock: Clock = { nowMs: () => time[0]!, wallMs: () => 1_700_000_000_000 + time[0]! }
const KEPT_OCTETS = L4 + 30
const VXLAN_HEADER = [8, 0, 0, 0, 0, VNI >> 8, VNI & 0xff, 0]

/** Frames in the ring that are received again and again. */
class Replay {
  readonly #ring: Ring
  readonly #at: Int32Array
  readonly #length: Int32Array

  readonly #firstAt: Int32Array

  /** @param lead octets in front of each frame, as the real port has them */
  constructor(ring: Ring, frames: Uint8Array[], batch: number, lead: number) {
    this.#ring = ring
    this.#at = new Int32Array(batch)
    this.#firstAt = new Int32Array(batch)
    this.#length = new Int32Array(batch)
    for (let n = 0; n < batch; n++) {
      const frame = frames[n % frames.length]!
      this.#at[n] = makeRoom(ring, frame.length + lead) + lead
      this.#length[n] = frame.length
      ring.octets.set(frame, this.#at[n])
      this.#firstAt[n] = makeRoom(ring, KEPT_OCTETS)
      ring.octets.set(frame.subarray(0, KEPT_OCTETS), this.#firstAt[n])
    }
  }

  /** Headers as they were: what is translated is translated where it lies. */
  restore(): void {
    for (let n = 0; n < this.#at.length; n++) {
      const from = this.#firstAt[n]!
      const octets = Math.min(this.#length[n]!, KEPT_OCTETS)
      this.#ring.octets.copyWithin(this.#at[n]!, from, from + octets)
    }
  }

  receive(): number {
    const count = this.#at.length
    time[0]! += count * MS_PER_FRAME
    for (let n = 0; n < count; n++) {
      this.#ring.at[n] = this.#at[n]!
      this.#ring.length[n] = this.#length[n]!
    }
    return count
  }
}

class ReplayPort implements FramePort {
  readonly #ring: Ring
  readonly #replay: Replay
  readonly #isVirtual: boolean
  readonly #isBeginning: boolean
  readonly #isSuper: boolean
  readonly #isTcp: boolean
  #began = 0
  sent = 0

  constructor(ring: Ring, frames: Uint8Array[], batch: number, traffic: string) {
    this.#ring = ring
    this.#replay = new Replay(ring, frames, batch, VNET_HEADER_OCTETS)
    this.#isVirtual = /^out.*vip/.test(traffic)
    this.#isBeginning = traffic.endsWith('-begin')
    this.#isSuper = traffic === 'out-super'
    this.#isTcp = !/solicitations|fragments/.test(traffic)
  }

  /** Checksums are left to the switch, as a kernel does that is told it may. */
  receive(): number {
    const { at, view } = this.#ring
    const count = this.#replay.receive()
    if (this.#isVirtual || IS_CONGESTED) this.#replay.restore()
    for (let n = 0; n < count; n++) {
      const header = at[n]! - VNET_HEADER_OCTETS
      if (this.#isBeginning) {
        this.#began = (this.#began + 1) & 0xffff
        view.setUint16(at[n]! + L4, this.#began)
      }
      if (this.#isSuper) {
        writeVirtioGso(view, header, FAMILY.ipv6 ? GSO_TCPV6 : GSO_TCPV4, SEGMENT_OCTETS, HEAD_OCTETS, L4, 16)
      } else if (this.#isTcp) {
        writeVirtioChecksum(view, header, L4, 16)
      }
    }
    return count
  }

  send(at: number, lengthOctets: number): number {
    this.sent = (this.sent + at + lengthOctets) | 0
    return 0
  }

  gather(headAt: number, headOctets: number, pieceAt: Int32Array, pieceOctets: Int32Array,
    first: number, count: number): number {
    this.sent = (this.sent + headAt + headOctets) | 0
    for (let n = first; n < first + count; n++) {
      this.sent = (this.sent + pieceAt[n]! + pieceOctets[n]!) | 0
    }
    return 0
  }

  close(): void {}
}

class WastefulPort extends ReplayPort {
  kept: readonly number[] = []
  override gather(headAt: number, headOctets: number): number {
    this.kept = [headAt, headOctets]
    return 0
  }
}

class ReplayUnderlay implements Underlay {
  readonly refused = new Float64Array(ERRNO_MAX)
  readonly refusedOctets = new Float64Array(1)
  readonly refusedTrains = new Float64Array(1)
  readonly lateErrors = new Float64Array(1)
  readonly #ring: Ring
  readonly #replay: Replay
  readonly #isVirtual: boolean
  sent = 0

  constructor(ring: Ring, datagrams: Uint8Array[], batch: number, isVirtual: boolean) {
    this.#ring = ring
    this.#replay = new Replay(ring, datagrams, batch, 2)
    this.#isVirtual = isVirtual
  }

  receive(): number {
    const count = this.#replay.receive()
    if (this.#isVirtual) this.#replay.restore()
    const { source, tos } = this.#ring
    for (let n = 0; n < count; n++) {
      source[n] = PEER_ADDRESS | 0
      tos[n] = 0
    }
    return count
  }

  setDestination(): void {}

  queue(destination: number, flow: number, tos: number, headAt: number, headOctets: number,
    bodyAt: number, bodyOctets: number): void {
    this.sent = (this.sent + destination + flow + tos + headAt + headOctets + bodyAt
      + bodyOctets) | 0
  }

  sendSingle(destination: number, flow: number, headAt: number, headBytes: number, bodyAt: number,
    bodyBytes: number): boolean {
    this.queue(destination, flow, 0, headAt, headBytes, bodyAt, bodyBytes)
    return true
  }

  queuedBytes(): number {
    // Datagrams pass only while their queue is short.
    const hasDrained = IS_DATAGRAMS && (time[0]! & 3) === 0
    return IS_CONGESTED && !hasDrained ? 1 << 28 : 0
  }

  flush(): void {}
  close(): void {}
}

class OneReady implements Waiter {
  readonly ready = new Int32Array(1)
  constructor(token: number) {
    this.ready[0] = token
  }
  wait(): number {
    return 1
  }
}

/** A TCP segment of one flow. */
function segment(from: Station, to: Station, flow: number, sequence: number,
  octets: number): Uint8Array {
  const message = tcp(5000 + flow, 80, payloadOf(octets))
  viewOf(message).setInt32(4, sequence)
  return (IS_TRANSLATED && from === THERE ? FAMILIES[0] : FAMILY).frame(from, to, 6, message, { trafficClass: flow & 2 })
}

/**
 * What the endpoint sends: eight flows, as single frames or as 40 segments in one. Those that are
 * folded are more, for one that repeats what its flow said just before is not.
 */
function outgoing(traffic: string): Uint8Array[] {
  if (traffic === 'out-broadcast') return [segment(HERE, { ...THERE, mac: 'ff:ff:ff:ff:ff:ff' }, 0, 1, 100)]
  if (traffic === 'out-folded') {
    return Array.from({ length: 32 }, (_, n) => segment(HERE, THERE, n >> 1, 1, (n & 1) * 100))
  }
  if (traffic === 'out-solicitations-given') {
    return [solicitation(HERE, THERE.address), solicitation({ ...HERE, address: '::' }, THERE.address)]
  }
  if (traffic === 'out-fragments' && FAMILY.ipv6) {
    const whole = frame6(HERE, THERE, 17, udp(1, 2, payloadOf(1400)))
    return Array.from({ length: 32 }, (_, id) => fragments6(whole, 1360, id)).flat()
  }
  if (traffic === 'out-fragments') {
    return Array.from({ length: 64 }, (_, n) => ether(THERE.mac, HERE.mac, 0x0800, ipv4({ source: HERE.address,
      destination: THERE.address, protocol: 17, id: n >> 1, fragment: n & 1 ? 170 : 0x2000 }, payloadOf(n & 1 ? 48 : 1360))))
  }
  const isSuper = traffic === 'out-super'
  return Array.from({ length: 8 }, (_, flow) => {
    const frame = segment(IS_TRANSLATED ? CLIENT6 : HERE, traffic.includes('vip') ? VIP : THERE, flow, 1,
      isSuper ? SEGMENT_OCTETS * 40 : MSS_OPTION.length + flow * 150)
    if (traffic.endsWith('-begin')) {
      frame[L4 + 12] = (20 + MSS_OPTION.length) << 2
      frame[L4 + 13] = 2 // SYN
      frame.set(MSS_OPTION, HEAD_OCTETS)
    }
    if (traffic.startsWith('in')) { // the flows that are answered: to the ports that answer
      const view = viewOf(frame)
      const ports = view.getInt32(L4)
      view.setInt32(L4, ports << 16 | ports >>> 16)
    }
    return frame
  })
}

/** What the other host sends: segments that follow one another, or that do not. */
function incoming(isTrain: boolean): Uint8Array[] {
  return Array.from({ length: 64 }, (_, n) => Uint8Array.of(...VXLAN_HEADER, ...(isTrain
    ? segment(THERE, HERE, 0, n * SEGMENT_OCTETS, SEGMENT_OCTETS)
    : segment(THERE, HERE, n % 8, n * 7777, (n % 8) * 150))))
}

/** THERE and the addresses behind it. */
function given(): RemoteRow[] {
  return Array.from({ length: GIVEN }, (_, n) => {
    const address = parseIpv4(THERE.address) + n
    const [macHigh, macLow] = parseMac(macOfAddress(address))
    return { network: 0, macHigh, macLow, address, member: PEER_ADDRESS }
  })
}

/** Of which the endpoint THERE is one, or the only one. */
function services(traffic: string): ServiceRow[] {
  const count = traffic.startsWith('in') ? 1 : BACKENDS
  return [{ mark: 256, network: 0, address: parseIpv4(VIP.address),
    scheduler: traffic.endsWith('-begin') ? 'lc' : 'maglev',
    backends: Array.from({ length: count }, (_, id) =>
      ({ id, address: parseIpv4(THERE.address) + id, weight: 1 })) }]
}

/** The ports that outgoing() asks for. */
function published(traffic: string): PublishedRow[] {
  const ports = traffic.startsWith('in') ? Array.from({ length: 8 }, (_, n) => 5000 + n) : [80]
  return ports.map(port =>
    ({ protocol: 6, port, mark: 256, target: port, isPreserving: false, families: [4, 6] }))
}

/** Only the last of its rules allows THERE. */
function ruleSet(): RuleSetRow {
  const others = Array.from({ length: 999 }, (_, n) => allow(n % 2 === 0 ? groupOf(station(`10.7.${n >> 8}.${n & 255}`))
    : cidr(n % 4 === 1 ? `172.16.${n >> 2}.0/24` : `2001:db8:${n}::/48`), port('tcp', n + 1)))
  return enforce(...others, allow(groupOf(THERE), port('tcp', 80), port('tcp', 5000, 5007)))
}

function makeTarget(traffic: string, batch: number): Plane {
  const memory = new WebAssembly.Memory({ initial: RING_PAGES, maximum: RING_PAGES })
  const ring = makeRing(memory, 0)
  const isTrain = traffic.startsWith('in-train')
  const isVirtual = traffic.includes('vip')
  const hasCache = traffic.endsWith('-cached')
  const underlay = new ReplayUnderlay(ring, incoming(isTrain), batch, isVirtual || hasCache)
  const isHost = traffic.includes('host')
  const flows = traffic.endsWith('-begin')
    ? { memories: [makeFlowMemory(FLOWS)], mine: 0, capacity: FLOWS } : undefined
  const plane = makePlane({ ring, underlay, counters: makeCounters(), clock: quickClock,
    inheritDscp: true, offload: { tcp: true, udp: true }, folds: true, seed: OWN_ADDRESS, hasCache,
    queueing: makeQueueing(), ...flows && { flows } })
  ring.isFullRead[0] = IS_CONGESTED ? 1 : 0
  if (IS_CONGESTED) plane.queueing!.sockets.roundTrips = new Map([[PEER_ADDRESS | 0, 20]])
  if (traffic.endsWith('-recorded')) plane.trace.control[CONTROL_ON] = ON_RECORDER
  const Port = traffic === 'wasteful' ? WastefulPort : ReplayPort
  plane.ports[0] = new Port(ring, outgoing(traffic), batch, traffic)
  if (traffic.includes('remapped')) plane.flows.own.direct.fill(-1)
  const hasService = isVirtual || traffic.includes('direct')
  const isGuarded = traffic.includes('guarded')
  const isGiven = traffic.endsWith('-given') || hasService || isGuarded
  const address = parseIpv4(HERE.address)
  const mac = macOfAddress(address)
  const [macHigh, macLow] = parseMac(mac)
  const advertised = traffic === 'in-private' ? parseIpv4('203.0.113.2') : PEER_ADDRESS
  if (advertised !== PEER_ADDRESS) adoptPrivatePeers(plane, [{ advertised, local: PEER_ADDRESS, isUsed: true }])
  adoptTables(plane, buildTables({
    generation: 1,
    networks: [{ vni: VNI, mtu: 1450, learnedMax: 4096, strict: isGiven,
      gateway: parseIpv4('10.0.1.1'), isIngress: isHost, ipv6: FAMILY.ipv6 ? LAB_IPV6 : undefined }],
    services: hasService ? services(traffic) : [],
    published: isHost ? published(traffic) : [],
    ports: [{ id: 1, slot: 0, network: 0, macHigh, macLow, address,
      promiscuous: false, ...isHost && { role: 'host' },
      guard: isGuarded ? { task: 1, ingress: 1, egress: 1 } : undefined }],
    ruleSets: isGuarded ? [ruleSet()] : [],
    peers: isGuarded ? [{ network: 0, address: parseIpv4(THERE.address), groups: [parseIpv4(THERE.address)] }] : [],
    members: Array.from({ length: traffic === 'out-broadcast' ? 4 : 1 },
      (_, n) => ({ network: 0, address: advertised + n, port: 4789 })),
    remotes: isGiven ? given() : [],
  }))
  if (process.argv[6] === 'watched') watch(plane)
  // One batch begins the flows that are answered, and one teaches where THERE is.
  if (traffic.startsWith('in') && isVirtual) breathe(plane, new OneReady(TOKEN_FIRST_PORT), 0)
  if (!traffic.startsWith('out-host')) breathe(plane, new OneReady(TOKEN_UNDERLAY), 0)
  return plane
}

function forwarded(plane: Plane): number {
  return plane.counters[COUNT_TAP_OUT]! + plane.counters[COUNT_UNDERLAY_OUT]!
}

function breatheUntil(plane: Plane, waiter: Waiter, frames: number): void {
  while (forwarded(plane) < frames) {
    breathe(plane, waiter, 0)
    faults?.letGo()
  }
}

let faults: PlaneFaults | undefined

function makeLate(plane: Plane): void {
  faults = new PlaneFaults(plane, 0, 0)
  faults.set([makeRule({ delayMs: 1, jitterMs: 0.5, duplicateShare: 0.01, reorderShare: 0.02,
    bitsPerSecond: 100e9 })])
}

/** The engine compiles beside the run, so on a busy machine it takes a while to be done. */
function warmUp(plane: Plane, waiter: Waiter): void {
  let calm = 0
  for (let round = 0; round < WARM_UP_ROUNDS_MAX && calm < 2; round++) {
    const heapBefore = process.memoryUsage().heapUsed
    breatheUntil(plane, waiter, forwarded(plane) + WARM_UP_FRAMES)
    const growth = process.memoryUsage().heapUsed - heapBefore
    calm = growth >= 0 && growth < CALM_OCTETS_MAX ? calm + 1 : 0
  }
}

function measure(traffic: string, batch: number, frames: number): GarbageReport {
  const plane = makeTarget(traffic, batch)
  if (traffic === 'out-late') makeLate(plane)
  const waiter = new OneReady(traffic.startsWith('out') ? TOKEN_FIRST_PORT : TOKEN_UNDERLAY)
  warmUp(plane, waiter)
  // What the start left may fill the young generation to the brim, so that the measuring itself has it collected.
  gc!({ type: 'minor' })
  const before = forwarded(plane)
  const profiler = new GCProfiler()
  profiler.start()
  const heapBefore = process.memoryUsage().heapUsed
  const begin = performance.now()
  const framesMin = Number(process.argv[7] ?? frames)
  breatheUntil(plane, waiter, before + framesMin)
  // Only the whole run can tell the engine's one-time allocations from garbage.
  const hasGrown = process.memoryUsage().heapUsed - heapBefore >= framesMin * QUIET_BYTES_PER_FRAME
  if (hasGrown) breatheUntil(plane, waiter, before + frames)
  const elapsedMs = performance.now() - begin
  const heapOctets = process.memoryUsage().heapUsed - heapBefore
  return {
    forwarded: forwarded(plane) - before,
    drops: DROP_NAMES.reduce((sum, _, n) => sum + plane.counters[n]!, 0),
    cacheHits: plane.counters[COUNT_CACHE_HITS]!,
    collections: profiler.stop().statistics.length,
    heapOctets,
    elapsedMs,
  }
}

const [traffic = 'out', batch, frames] = process.argv.slice(2)
console.log(JSON.stringify(measure(traffic, Number(batch), Number(frames))))
