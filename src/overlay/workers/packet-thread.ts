// Entry of the packet worker: opens the kernel's ports over one arena, then breathes until it is
// told to stop. It never returns to its event loop; messages are taken when the wake descriptor is
// ready.
import { flushCompileCache } from 'node:module'
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads'
import { assert } from '../../base/assert.ts'
import { monotonicOffsetMs, sharedClockOffsetMicros, systemClock } from '../../base/clock.ts'
import { KernelError } from '../../base/errors.ts'
import { familyOf } from '../../base/ip.ts'
import { HUGE_PAGE_BYTES, makeArena, makeHugePage } from '../../kernel/io/arena.ts'
import { DualStackPort } from '../../kernel/io/dual-stack-port.ts'
import { Epoll } from '../../kernel/io/epoll.ts'
import { wake } from '../../kernel/io/eventfd.ts'
import { GsoDevicePort } from '../../kernel/io/gso-device-port.ts'
import { IdleCompaction, makeHeapCompact } from '../../kernel/io/idle-compaction.ts'
import { Ipv6Vteps, isUnknownSender } from '../../kernel/io/ipv6-vteps.ts'
import type { Underlay } from '../../kernel/io/port.ts'
import { Priority } from '../../kernel/io/priority.ts'
import { makeRoom } from '../../kernel/io/ring.ts'
import { makeStamp } from '../../kernel/io/stamp.ts'
import { makeTapArea, makeTapFrames, TapPort } from '../../kernel/io/tap.ts'
import { BatchedReads, BatchedWrites } from '../../kernel/io/tap-batches.ts'
import {
  makeSenderAddress, makeUdpArea, makeUdpArea6, RECEIVE_BATCH, SLOT_OCTETS, UdpPort,
} from '../../kernel/io/udp-port.ts'
import { Uring, URING_ENTRIES } from '../../kernel/io/uring.ts'
import { openUringQueues } from '../../kernel/io/uring-queues.ts'
import { AesOcb } from '../../kernel/libcrypto.ts'
import { COUNT_TAP_IN, COUNT_UNDERLAY_IN } from '../../path/counters.ts'
import {
  breathe, longestWaitMs, TOKEN_BULK, TOKEN_FIRST_PORT, TOKEN_SECOND_BULK, TOKEN_SECOND_UNDERLAY, TOKEN_UNDERLAY, TOKEN_WAKE,
} from '../../path/engine.ts'
import { PlaneFaults } from '../../path/faults/plane-faults.ts'
import { forget } from '../../path/fdb/fdb.ts'
import { makeLearnedRows } from '../../path/fdb/rows.ts'
import { makeNews } from '../../path/fdb/updates.ts'
import type { TableUpdate } from '../../path/fib/editor.ts'
import { applyPatch } from '../../path/fib/heap.ts'
import { NETWORK_VNI, PORT_NETWORK } from '../../path/fib/image.ts'
import { findNetwork, makeTables, networkWord, portWord } from '../../path/fib/tables.ts'
import { errorFromHost } from '../../path/lb/published-ports.ts'
import { PROBE_ROOM_BYTES } from '../../path/offload/tunnel-gso-probe.ts'
import { adoptPrivatePeers, adoptTables, adoptWatch, makePlane, makeWritesWait } from '../../path/plane.ts'
import type { PrivatePeer } from '../../path/private-peers.ts'
import { sendProbes } from '../../path/probes.ts'
import { PROBE_CONTENT_MAX } from '../../path/probes-state.ts'
import type { RoundTrips } from '../../path/queueing/send-queues.ts'
import { makeQueueing } from '../../path/queueing/state.ts'
import { type SealedTunnel, Sealing } from '../../path/sealing/associations.ts'
import { measureUsage } from '../../path/shares/usage.ts'
import { makeTrace } from '../../path/trace/memory.ts'
import { warmTrace } from '../../path/trace/warm.ts'
import type { FromWorker, GsoDevice, ToWorker, WorkerSpec, WorkerTaps } from './packet-worker.ts'

assert(parentPort !== null, 'packet-thread.ts is started as a worker')
const control = parentPort
// In a takeover, forwarding pauses from the arrival of the spec, so whatever does not need it comes first.
const ring = makeArena()
const freeFrames = makeHugePage(ring)
const tapFrames = makeTapFrames(ring)
const tapFramesEnd = ring.reserved[0]!
const udpArea = makeUdpArea(ring)
assert(udpArea.receive.slots === tapFramesEnd && RECEIVE_BATCH * SLOT_OCTETS >= HUGE_PAGE_BYTES,
  'the huge page holds only frames')
const tapArea = makeTapArea(ring, tapFrames)
flushCompileCache() // the next start need not load the TypeScript compiler
if (workerData === undefined) say({ type: 'loaded' })
const spec = (workerData ?? awaitMessage()) as WorkerSpec
const priority = new Priority(spec, scheduling => say({ type: 'scheduling', scheduling }))
const vteps = new Ipv6Vteps()
const udpArea6 = familyOf((spec.sockets.second ?? spec.sockets).address) === 6 ? makeUdpArea6(ring, udpArea, vteps) : null

const plane = makePlane({
  ring,
  underlay: openPorts(),
  counters: spec.counters,
  clock: systemClock,
  stamp: makeStamp(ring),
  inheritDscp: spec.inheritDscp,
  folds: spec.folds,
  hasCache: spec.hasCache,
  queueing: spec.sockets.bulk === undefined ? null : makeQueueing(spec.worker, spec.workers, spec.sockets.senders.length),
  offload: spec.offload,
  seed: spec.seed,
  news: makeNews(spec.news, spec.worker),
  workers: spec.workers,
  policy: spec.policy,
  flows: spec.flows,
  traffic: spec.traffic,
  trace: makeTrace(spec.trace, monotonicOffsetMs(), spec.seed + spec.worker),
})
plane.trace.senderNames[0] = udpArea6?.receive.names ?? 0
const { underlay } = plane
const gsoPort = new GsoDevicePort(ring, vteps)
const probeAt = makeRoom(ring, PROBE_ROOM_BYTES)
const faults = new PlaneFaults(plane, spec.worker, sharedClockOffsetMicros())
const epoll = new Epoll(ring, spec.spinMicros)
const compaction = new IdleCompaction(compact)
/** The TAPs that this worker owns, by descriptor, and those of them that are in use, by slot. */
const taps = new Map<number, TapPort>()
const ports = new Map<number, { portId: number; tap: TapPort }>()
/** TAPs that are no longer in use, but still open. */
const closing: TapPort[] = []
let uring: Uring | null = null

epoll.makeWatched(spec.wakeFd, TOKEN_WAKE)
for (const [sockets, token] of [[spec.sockets, TOKEN_UNDERLAY], [spec.sockets.second, TOKEN_SECOND_UNDERLAY],
  [spec.sockets.bulk, TOKEN_BULK], [spec.sockets.second?.bulk, TOKEN_SECOND_BULK]] as const) {
  if (sockets !== undefined) epoll.makeWatched(sockets.receivers[spec.worker]!, token)
}
say({ type: 'ready', scheduling: priority.scheduling, guarded: priority.guarded, uringFault: openUring() })
if (!spec.isResumed || resume()) run()

function openPorts(): Underlay {
  const { sockets, worker } = spec
  if (sockets.second === undefined) return new UdpPort(ring, sockets, worker, udpArea6 ?? udpArea)
  return new DualStackPort(new UdpPort(ring, sockets, worker, udpArea),
    new UdpPort(ring, sockets.second, worker, udpArea6!))
}

function run(): void {
  for (;;) {
    const sleepMs = Math.min(longestWaitMs(plane), spec.sleepMsMax)
    const woken = breathe(plane, epoll, faults.waitMs(priority.waitMs(sleepMs)))
    const frames = plane.counters[COUNT_TAP_IN]! + plane.counters[COUNT_UNDERLAY_IN]! | 0
    priority.update(plane.nowMs, frames, ring.flowBits)
    epoll.maySpin = !priority.isRealtime
    faults.letGo()
    if (plane.deadSlot >= 0) buryPort(plane.deadSlot, plane.deadErrno)
    if (plane.probes.count > 0) tellProbes()
    if (woken && !takeMessages()) return
    compaction.update(plane.nowMs, frames)
  }
}

function compact(): boolean {
  if (ring.backlog[0] !== 0) return false
  freeFrames()
  return makeHeapCompact()
}

/** Packets that are already queued would be dropped without the tables. Returns false if told to stop instead. */
function resume(): boolean {
  let message = awaitMessage() as ToWorker
  for (; message.type === 'handles' || message.type === 'private-peers' || message.type === 'watch';
    message = awaitMessage() as ToWorker) {
    if (message.type === 'handles') for (const change of message.changes) vteps.apply(change)
    else if (message.type === 'watch') adoptWatch(plane, message.spec)
    else usePrivatePeers(message.peers)
  }
  if (message.type !== 'tables') return stop()
  adopt(message.update, message.taps, message.tunnels)
  return true
}

function awaitMessage(): unknown {
  for (const nothing = new Int32Array(new SharedArrayBuffer(4)); ; Atomics.wait(nothing, 0, 0, 1)) {
    const received = receiveMessageOnPort(control)
    if (received !== undefined) return received.message
  }
}

/** Answers why there is none, though one is wanted. */
function openUring(): string | null {
  if (!spec.uring.reads && !spec.uring.writes) return null
  try {
    uring = new Uring(openUringQueues(URING_ENTRIES), ring.base)
  } catch (error) {
    if (error instanceof KernelError) return error.message
    throw error
  }
  if (spec.uring.writes) {
    tapArea.writes = new BatchedWrites(ring, uring)
    makeWritesWait(plane, tapArea.writes)
  }
  if (spec.uring.reads) tapArea.reads = new BatchedReads(ring, uring)
  return null
}

/** Answers false when it is time to stop. */
function takeMessages(): boolean {
  epoll.drain(spec.wakeFd)
  for (;;) {
    // A close can take milliseconds, and a task can have over 100 TAPs, so packets are served between two of them.
    if (closing.length > 0) {
      closing.pop()!.close()
      wake(spec.wakeFd)
      return true
    }
    const received = receiveMessageOnPort(control) as { message: ToWorker } | undefined
    if (received === undefined) return true
    const { message } = received
    if (message.type === 'stop') return stop()
    if (message.type === 'tables') adopt(message.update, message.taps, message.tunnels)
    else if (message.type === 'error') errorFromHost(plane, message.packet)
    else if (message.type === 'warm-trace') warmTrace(plane)
    else if (message.type === 'watch') adoptWatch(plane, message.spec)
    else if (message.type === 'gso-device') useGsoDevice(message.device)
    else if (message.type === 'faults') faults.set(message.rules)
    else if (message.type === 'private-peers') usePrivatePeers(message.peers)
    else if (message.type === 'round-trips') useRoundTrips(message.roundTrips)
    else if (message.type === 'handles') for (const change of message.changes) vteps.apply(change)
    else if (message.type === 'probes') {
      const { address, contents, flow, isTrain, port, sizeOctets } = message
      sendProbes(plane, address, port, flow, contents, sizeOctets, isTrain)
    } else if (message.type === 'usage') say({ type: 'answer', ask: message.ask, rows: [], usage: measureUsage(plane) })
    else {
      const rows = message.type === 'alive' ? []
        : makeLearnedRows(plane.learned, plane.nowSeconds)
      say({ type: 'answer', ask: message.ask, rows })
    }
  }
}

function usePrivatePeers(peers: readonly PrivatePeer[]): void {
  adoptPrivatePeers(plane, peers)
  faults.follow()
}

function useRoundTrips(roundTrips: RoundTrips): void {
  if (plane.queueing !== null) plane.queueing.sockets.roundTrips = roundTrips
}

function useGsoDevice(device: GsoDevice | null): void {
  if (device !== null) gsoPort.spec = device
  plane.gso = device && { port: gsoPort, underlay, probeAt, isForced: device.isForced, words: device.words,
    worker: spec.worker, workers: spec.workers }
}

function tellProbes(): void {
  const { probes } = plane
  const heard = Array.from({ length: probes.count }, (_, n) => {
    const at = probes.in + n * PROBE_CONTENT_MAX
    const source = probes.source[n]!
    return { source: isUnknownSender(source) ? makeSenderAddress(ring, udpArea6!, source) : source,
      content: ring.octets.slice(at, at + probes.lengthOctets[n]!) }
  })
  say({ type: 'probes', probes: heard, isFull: probes.isFull })
  probes.count = 0
  probes.isFull = false
}

/** Runs between two batches of packets, so these see all of an update or nothing of it. */
function adopt(update: TableUpdate, { attached, closed, detached }: WorkerTaps, tunnels: readonly SealedTunnel[] | null,
): void {
  const before = plane.tables
  const changed = update.isWhole ? [...Array(before.networkCount).keys()] : update.networks
  const vnis = changed.filter(n => n < before.networkCount).map(n => networkWord(before, n, NETWORK_VNI))
  for (const slot of detached) detach(slot)
  for (const fd of closed) {
    if (taps.has(fd)) closing.push(taps.get(fd)!)
    taps.delete(fd)
  }
  for (const { fd, isRead, portId, slot } of attached) {
    const tap = taps.get(fd) ?? new TapPort(ring, tapArea, fd)
    if (isRead) epoll.makeWatched(fd, TOKEN_FIRST_PORT + slot)
    taps.set(fd, tap)
    ports.set(slot, { portId, tap })
    plane.ports[slot] = tap
  }
  const tables = makeTables(applyPatch(before.words, update), spec.worker)
  // What was learned in a network goes with it.
  for (const vni of vnis) if (vni !== 0 && findNetwork(tables, vni) < 0) forget(plane.learned, vni, -1)
  adoptTables(plane, tables, update)
  faults.follow()
  if (tunnels === null) return plane.sealing?.follow(tables, update.members)
  if (tunnels.length > 0) {
    plane.sealing ??= new Sealing({ ring, cipher: new AesOcb(ring), counters: spec.counters, worker: spec.worker,
      sourcePorts: spec.sockets.senders.length })
  }
  plane.sealing?.adopt(tables, tunnels)
}

/** Nothing is read from the TAP in this slot or written to it any more. It stays open. */
function detach(slot: number): void {
  const held = ports.get(slot)
  if (held === undefined) return
  forget(plane.learned, networkWord(plane.tables, portWord(plane.tables, slot, PORT_NETWORK), NETWORK_VNI), slot)
  epoll.makeUnwatched(held.tap.fd)
  ports.delete(slot)
  plane.ports[slot] = undefined
}

/** The kernel has taken the device away, with its namespace perhaps; the control side decides. */
function buryPort(slot: number, errno: number): void {
  const held = ports.get(slot)
  plane.deadSlot = -1
  if (held === undefined) return
  detach(slot)
  say({ type: 'port-dead', portId: held.portId, fd: held.tap.fd, errno })
}

function stop(): false {
  for (const tap of taps.values()) tap.close()
  uring?.close()
  plane.sealing?.adopt(plane.tables, [])
  epoll.close()
  priority.close()
  control.close()
  return false
}

function say(message: FromWorker): void {
  control.postMessage(message)
}
