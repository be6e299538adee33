// hot: the state of one packet worker, and the way out of it to a local port
import type { Clock } from '../base/clock.ts'
import {
  EAGAIN, ENOBUFS, ENODEV, ENOMEM, type FramePort, type PortWrites, type Stamp, type Underlay,
} from '../kernel/io/port.ts'
import { makeAddressedRoom, makeRoom, type Ring } from '../kernel/io/ring.ts'
import { ecnOuter } from '../wire/ecn.ts'
import { ETHERTYPE_IPV4, ETHERTYPE_IPV6 } from '../wire/ether.ts'
import { ipv4Tos } from '../wire/ipv4.ts'
import { ipv6TrafficClass } from '../wire/ipv6.ts'
import { VIRTIO_HEADER_OCTETS } from '../wire/virtio.ts'
import { VXLAN_HEADER_OCTETS, writeVxlan } from '../wire/vxlan.ts'
import { CACHE_WORDS, type CacheState, clearCache, NO_HIT } from './cache/state.ts'
import { followTables } from './conntrack/ageing.ts'
import { type Fragments, makeFragments } from './conntrack/fragments.ts'
import { type Flows, type FlowShards, makeFlows } from './conntrack/table.ts'
import {
  COUNT_COALESCED, COUNT_TAP_OUT, type Counters, DROP_TAP_DOWN, DROP_TAP_FULL,
  GAUGE_GENERATION,
} from './counters.ts'
import { type Learned, makeLearned } from './fdb/fdb.ts'
import { makeNews, type News } from './fdb/updates.ts'
import { type TableChanges, TableEditor } from './fib/editor.ts'
import { MEMBER_ADDRESS, MEMBER_PORT, NETWORKS_MAX, NETWORK_VNI, PORTS_MAX } from './fib/image.ts'
import { makeTables, memberWord, networkWord, type Tables } from './fib/tables.ts'
import { type Frame, makeFrame } from './frame.ts'
import { makeTranslation, type Translation } from './lb/translation.ts'
import { type Bundles, makeBundles } from './offload/gro-state.ts'
import type { GsoSender } from './offload/tunnel-gso-state.ts'
import { followSelections } from './policy/selection.ts'
import { makePolicyState, type PolicyMemory, type PolicyState } from './policy/state.ts'
import { makePrivatePeers, type PrivatePeer, type PrivatePeers, wireAddress } from './private-peers.ts'
import { makeProbes, type Probes } from './probes-state.ts'
import type { ReadState } from './queueing/read-queues.ts'
import type { Queueing } from './queueing/state.ts'
import type { Sealing } from './sealing/associations.ts'
import { makeIcmpByPort } from './shares/icmp-limit.ts'
import { makeStorm, type Storm } from './shares/storm.ts'
import { makeTrace, makeTraceControl, makeTraceRing, type Trace } from './trace/memory.ts'
import { makeTraffic, type Traffic } from './traffic.ts'
import { makeWatch, type Watch, type WatchSpec } from './watch/state.ts'

/** ICMP errors that are sent in a second at most, so that no sender makes us a source. */
export const ICMP_PER_SECOND = 100
const SCRATCH_OCTETS = 2048

/** Heads of segments that may wait to be sent; when all are in use, what waits is sent. */
export const HEAD_SLOTS_MAX = 2048
export const HEAD_SLOT_OCTETS = 192
/** A frame's first octet in a slot: as in a TAP read, so that heads can be copied by words. */
export const HEAD_LEAD_OCTETS = 10

/** What may be put together, by what the receiving kernels take. */
export type Offload = Readonly<{ tcp: boolean; udp: boolean }>

export type Plane = CacheState & ReadState & {
  readonly ring: Ring
  /** While there are faults, a stand-in: see faults/. */
  underlay: Underlay
  /** Ports by slot; a slot without one holds undefined. */
  readonly ports: (FramePort | undefined)[]
  /** What waits for them; null: they write at once. */
  writes: PortWrites | null
  /** null: it has had no keys yet. */
  sealing: Sealing | null
  /** null: it has no TAP for tunnel GSO. */
  gso: GsoSender | null
  privatePeers: PrivatePeers | null
  /** null: plane.queueing is off. */
  readonly queueing: Queueing | null
  readonly learned: Learned
  readonly flows: Flows
  readonly fragments: Fragments
  readonly translation: Translation
  readonly policy: PolicyState
  /** null: no client watches flows. */
  watch: Watch | null
  readonly news: News
  readonly counters: Counters
  readonly traffic: Traffic
  /** What is looked for, and written down. */
  trace: Trace
  readonly probes: Probes
  /** All state of the current packet. */
  readonly frame: Frame
  readonly clock: Clock
  readonly stamp: Stamp
  /** When this breath began, at index 0. */
  readonly nowMs: Float64Array
  /** A VXLAN header for each network of the tables. */
  readonly headers: number
  /** Room for that of a frame that is followed. */
  readonly markedHeader: number
  /** Room for a frame that we make ourselves. */
  readonly scratch: number
  /** Room for the virtio header of a frame from the underlay. */
  readonly vnet: number
  /** Room for that of a GSO packet from the underlay. */
  readonly superframeVnet: number
  /** Room for the heads of segments, and how many are in use. */
  readonly heads: number
  headsUsed: number
  /** Room for the head of a bundle, and the record to parse its first frame into. */
  readonly bundleHead: number
  readonly bundleFrame: Frame
  readonly bundles: Bundles
  readonly offload: Offload
  /** Whether segments are folded, see offload/ack-filter.ts. */
  readonly folds: boolean
  /** A frame in one piece, for gather. */
  readonly onePieceAt: Int32Array
  readonly onePieceOctets: Int32Array
  /** Outer DSCP: the inner one, or 0. */
  readonly inheritDscp: boolean
  tables: Tables
  nowSeconds: number
  /** The same time in microseconds, at index 0: the lower 32 bits, so only differences count. */
  readonly nowMicros: Int32Array
  /** Entries of the learned table are still to age out in this second. */
  ageing: boolean
  /** ICMP errors that may be sent in a second, and those that may still be in this one. */
  readonly icmpPerSecond: number
  icmpLeft: number
  readonly icmpByPort: Int32Array
  readonly storm: Storm
  refusedSeen: number
  refusedOctetsSeen: number
  /** Whether `ring.backlog` is that of the IPv6 socket of a dual-stack node. */
  isSecondBacklog: boolean
  /** A port whose device is gone, for the caller of breathe() to close, or -1. */
  deadSlot: number
  deadErrno: number
}

type PlaneParts = Pick<Plane,
  'ring' | 'underlay' | 'counters' | 'clock' | 'inheritDscp' | 'offload' | 'folds'> & {
  /** Seed of the learned table's hash. */
  seed: number
  /** What several workers tell each other. */
  news?: News
  /** Workers that share ICMP_PER_SECOND. */
  workers?: number
  /** The flows of all workers; absent: of this one only. */
  flows?: FlowShards
  policy?: PolicyMemory
  traffic?: Traffic
  trace?: Trace
  /** Reads `clock` in a cheaper way. */
  stamp?: Stamp
  hasCache?: boolean
  queueing?: Queueing | null
}

export function makePlane(parts: PlaneParts): Plane {
  const { seed, news = makeNews(), workers = 1, flows, policy, traffic = makeTraffic(),
    trace = makeTrace({ control: makeTraceControl(), ring: makeTraceRing() }, 0, seed), ...kept } = parts
  const icmpPerSecond = Math.ceil(ICMP_PER_SECOND / workers)
  const plane: Plane = {
    ...kept,
    hasCache: parts.hasCache ?? false,
    cacheRows: makeRoom(parts.ring, CACHE_WORDS * 4) >> 2,
    isCacheEmpty: false,
    isSecondBacklog: false,
    isSingle: false,
    iteration: 0,
    hadFullRead: false,
    isSignalDue: false,
    lastHit: NO_HIT,
    stamp: parts.stamp ?? ((timesMs, index) => { timesMs[index] = parts.clock.nowMs() }),
    nowMs: new Float64Array(1),
    ports: new Array<FramePort | undefined>(PORTS_MAX).fill(undefined),
    writes: null,
    sealing: null,
    gso: null,
    privatePeers: null,
    queueing: parts.queueing ?? null,
    learned: makeLearned(seed, parts.counters, news, () => clearCache(plane, parts.ring.words)),
    flows: makeFlows(seed, parts.counters, flows),
    fragments: makeFragments(),
    translation: makeTranslation(parts.ring, (flows?.mine ?? 0) * 0x10000 / workers),
    policy: makePolicyState(policy),
    watch: null,
    news,
    traffic,
    trace,
    probes: makeProbes(parts.ring),
    frame: makeFrame(),
    headers: makeRoom(parts.ring, NETWORKS_MAX * VXLAN_HEADER_OCTETS),
    markedHeader: makeRoom(parts.ring, VXLAN_HEADER_OCTETS),
    scratch: makeAddressedRoom(parts.ring, SCRATCH_OCTETS),
    vnet: makeRoom(parts.ring, VIRTIO_HEADER_OCTETS),
    superframeVnet: makeRoom(parts.ring, VIRTIO_HEADER_OCTETS),
    heads: makeRoom(parts.ring, HEAD_SLOTS_MAX * HEAD_SLOT_OCTETS),
    headsUsed: 0,
    bundleHead: makeRoom(parts.ring, HEAD_SLOT_OCTETS),
    bundleFrame: makeFrame(),
    bundles: makeBundles(),
    onePieceAt: new Int32Array(1),
    onePieceOctets: new Int32Array(1),
    tables: makeTables(new TableEditor(seed).copy()),
    nowSeconds: 0,
    nowMicros: new Int32Array(1),
    ageing: false,
    icmpPerSecond,
    icmpLeft: icmpPerSecond,
    icmpByPort: makeIcmpByPort(),
    storm: makeStorm(),
    refusedSeen: 0,
    refusedOctetsSeen: 0,
    deadSlot: -1,
    deadErrno: 0,
  }
  clearCache(plane, parts.ring.words)
  return plane
}

/** Ports let writes wait from now on. What is refused later was counted as sent, and becomes a drop. */
export function makeWritesWait(plane: Plane, writes: PortWrites): void {
  const { counters } = plane
  plane.writes = writes
  writes.onRefused = (errno, frames, octets) => {
    counters[COUNT_TAP_OUT]! -= frames
    counters[COUNT_TAP_OUT + 1]! -= octets
    counters[COUNT_COALESCED]! -= frames - 1
    counters[isFull(errno) ? DROP_TAP_FULL : DROP_TAP_DOWN]! += frames
  }
}

/** Use `tables` from now on. The ports must have been changed to match already. @param changes absent: everything */
export function adoptTables(plane: Plane, tables: Tables, changes?: TableChanges & { isWhole?: boolean }): void {
  for (let i = 0; i < (changes?.networks.length ?? tables.networkCount); i++) {
    const n = changes?.networks[i] ?? i
    writeVxlan(plane.ring.view, plane.headers + n * VXLAN_HEADER_OCTETS,
      networkWord(tables, n, NETWORK_VNI))
  }
  plane.tables = tables
  plane.flows.eviction.tables = tables
  plane.policy.epoch = plane.policy.epoch + 1 & 0x3fffffff
  followSelections(plane.policy.selections, tables, plane.nowSeconds)
  for (let i = 0; i < (changes?.members.length ?? tables.memberCount); i++) aimAt(plane, changes?.members[i] ?? i)
  clearCache(plane, plane.ring.words)
  followTables(plane.flows, tables, changes?.isWhole === true, changes?.hasLostBackends !== false)
  plane.news.generation[0] = tables.generation
  plane.counters[GAUGE_GENERATION] = tables.generation
}

/** Starts, updates or stops watching flows. Call it between two batches. */
export function adoptWatch(plane: Plane, spec: WatchSpec | null): void {
  if (spec !== null && plane.watch?.session === spec.session) plane.watch.listeners = spec.listeners
  else plane.watch = spec === null ? null : makeWatch(spec, plane.nowSeconds)
  clearCache(plane, plane.ring.words)
}

/** Replaces all private peers. Call it between two batches. */
export function adoptPrivatePeers(plane: Plane, peers: readonly PrivatePeer[]): void {
  plane.privatePeers = makePrivatePeers(peers)
  for (let member = 0; member < plane.tables.memberCount; member++) aimAt(plane, member)
}

/** Where packets for this member are sent. */
export function destinationOf(plane: Plane, member: number): number {
  return wireAddress(plane.privatePeers, memberWord(plane.tables, member, MEMBER_ADDRESS))
}

/** Gives the sockets the address of this member. */
export function aimAt(plane: Plane, member: number): void {
  plane.underlay.setDestination(member, destinationOf(plane, member), memberWord(plane.tables, member, MEMBER_PORT))
}

/** The time in the connection table, whose clock continues across restarts. */
export function connectionSeconds(plane: Plane): number {
  return plane.nowSeconds + plane.policy.connections.clockBase
}

export function drop(plane: Plane, reason: number): void {
  plane.counters[reason]! += 1
}

/** One frame of `lengthOctets` for the pair of counters that begins at `which`. */
export function countFrame(counters: Counters, which: number, lengthOctets: number): void {
  counters[which]! += 1
  counters[which + 1]! += lengthOctets
}

/** Hand a frame to a local port. */
export function deliver(plane: Plane, slot: number, frame: Frame): void {
  if (frame.vnetAt === frame.at - VIRTIO_HEADER_OCTETS) {
    return sendTo(plane, slot, frame.at, frame.lengthOctets)
  }
  plane.onePieceAt[0] = frame.at
  plane.onePieceOctets[0] = frame.lengthOctets
  const sent = gatherTo(plane, slot, frame.vnetAt, VIRTIO_HEADER_OCTETS, plane.onePieceAt,
    plane.onePieceOctets, 0, 1, 1)
  if (sent) countFrame(plane.counters, COUNT_TAP_OUT, frame.lengthOctets)
}

/** Hand what lies at `at`, behind its virtio header, to a local port. */
export function sendTo(plane: Plane, slot: number, at: number, lengthOctets: number): void {
  const port = plane.ports[slot]
  const result = port === undefined ? -ENODEV : port.send(at, lengthOctets)
  if (result === 0) countFrame(plane.counters, COUNT_TAP_OUT, lengthOctets)
  else plane.counters[isFull(-result) ? DROP_TAP_FULL : DROP_TAP_DOWN]! += 1
}

/** Hand `frames` frames in pieces to a local port; answers false when it did not take them. */
export function gatherTo(plane: Plane, slot: number, headAt: number, headOctets: number,
  pieceAt: Int32Array, pieceOctets: Int32Array, first: number, count: number,
  frames: number): boolean {
  const port = plane.ports[slot]
  const result = port === undefined ? -ENODEV
    : port.gather(headAt, headOctets, pieceAt, pieceOctets, first, count)
  if (result !== 0) plane.counters[isFull(-result) ? DROP_TAP_FULL : DROP_TAP_DOWN]! += frames
  return result === 0
}

/** Whether a port has no room just now; later there may be. */
function isFull(errno: number): boolean {
  return errno === EAGAIN || errno === ENOBUFS || errno === ENOMEM
}

/** Where the VXLAN header of a network stands. */
export function headerOf(plane: Plane, network: number): number {
  return plane.headers + network * VXLAN_HEADER_OCTETS
}

/** The outer TOS octet: DSCP by setting, ECN by RFC 6040 section 4.1, 0 for what is not IP. */
export function outerTos(plane: Plane, frame: Frame): number {
  const inner = innerTos(plane.ring.view, frame)
  if (inner === 0) return 0
  return (plane.inheritDscp ? inner & 0xfc : 0) | ecnOuter(inner & 3)
}

export function innerTos(view: DataView, frame: Frame): number {
  if (frame.ipHeaderOctets === 0) return 0
  if (frame.etherType === ETHERTYPE_IPV4) return ipv4Tos(view, frame.l3At)
  return frame.etherType === ETHERTYPE_IPV6 ? ipv6TrafficClass(view, frame.l3At) : 0
}
