// All packet workers as one: what is told to it goes to each of them, what is asked of it is their
// sum.
import { isDeepStrictEqual } from 'node:util'
import { type Clock, monotonicOffsetMs, systemClock } from '../../base/clock.ts'
import type { Scheduling } from '../../kernel/io/priority.ts'
import { closeUnderlay, receiveQueueDrops, type UnderlaySockets } from '../../kernel/io/underlay.ts'
import type { Shard } from '../../path/conntrack/memory.ts'
import {
  COUNT_NAMES, COUNT_POLICY_REPORTS_LOST, DROP_NAMES, DROP_UNDERLAY_RECEIVE_FULL, GAUGE_GENERATION, GAUGE_LEARNED,
} from '../../path/counters.ts'
import type { FaultRule } from '../../path/faults/rules.ts'
import { type LearnedRow, mergeLearnedRows } from '../../path/fdb/rows.ts'
import { makeNewsMemory } from '../../path/fdb/updates.ts'
import type { TableUpdate } from '../../path/fib/editor.ts'
import type { ConnectionReport } from '../../path/policy/reports.ts'
import type { TaskSockets } from '../../path/policy/sockets.ts'
import type { PrivatePeer } from '../../path/private-peers.ts'
import type { RoundTrips } from '../../path/queueing/send-queues.ts'
import type { SealedTunnel } from '../../path/sealing/associations.ts'
import { mergeUsage, type Usage } from '../../path/shares/usage.ts'
import type { TraceMemory } from '../../path/trace/memory.ts'
import type { Traffic } from '../../path/traffic.ts'
import { vtepNumbers } from '../../path/vtep-numbers.ts'
import type { WatchSpec } from '../../path/watch/state.ts'
import { type FlowStore, openFlowStore } from './flow-store.ts'
import { SealingStore } from './sealing-store.ts'
import type { OnWarning } from './journal.ts'
import {
  type GsoDevice, type HeardProbes, type OnPortDead, type PacketThread, PacketWorker, type PlaneSpec, type ProbesToSend,
} from './packet-worker.ts'
import { PolicyStore } from './policy-store.ts'
import type { TapChanges } from './taps.ts'

/** What the workers write for others to see, of each worker its own; it outlives them. */
export type Observed = Readonly<{ traces: readonly TraceMemory[]; traffics: readonly Traffic[] }>

export class Datapath {
  /** Rejects when a worker dies by itself. */
  readonly failed: Promise<never>
  readonly #workers: readonly PacketWorker[]
  readonly #sockets: UnderlaySockets
  /** Sockets from an earlier process have counted its drops, too. */
  readonly #earlierDrops: number
  readonly #store: FlowStore
  readonly #policy: PolicyStore
  readonly #stopWatching: () => void
  #stopped: Promise<void> | undefined
  #unreported = 0
  #roundTrips: RoundTrips = new Map()
  /** The flows of each worker, which it goes on changing. */
  readonly flows: readonly Shard[]
  readonly sealing: SealingStore

  private constructor(workers: readonly PacketWorker[], sockets: UnderlaySockets, store: FlowStore,
    policy: PolicyStore, sealing: SealingStore) {
    this.#workers = workers
    this.#sockets = sockets
    this.#earlierDrops = this.#socketDrops()
    this.#store = store
    this.#policy = policy
    this.flows = store.shards
    this.sealing = sealing
    this.#stopWatching = vtepNumbers.watch(changes => {
      for (const worker of workers) worker.send({ type: 'handles', changes })
    })
    this.failed = Promise.race(workers.map(worker => worker.failed))
    this.failed.catch(() => {}) // also when nobody listens yet; daemon.failed passes it on
  }

  /**
   * Start a worker for each receiving socket and wait until all serve. The sockets and every TAP
   * are theirs from then on.
   * @param sizes      of the tables that all of them share
   * @param onPortDead called once by each worker that read from it
   * @param threads    for the workers, if they have been started already
   */
  static async start({ clock, onWarning, ...spec }: PlaneSpec & { clock: Clock; onWarning: OnWarning },
    sizes: Readonly<{ flows: number; policyConnections: number }>, { traces, traffics }: Observed, onPortDead: OnPortDead,
    threads: readonly PacketThread[] = []): Promise<Datapath> {
    const workers = spec.sockets.receivers.length
    const news = workers === 1 ? [] : spec.sockets.receivers.map(makeNewsMemory)
    const store = openFlowStore({ directory: spec.directory, seed: spec.seed, senders: spec.sockets.senders.length,
      workers, flowsMax: sizes.flows, clock, onWarning, nowMs: systemClock.nowMs(), monotonicOffsetMs: monotonicOffsetMs() })
    const { capacity, memories } = store
    const policy = new PolicyStore({ directory: spec.directory, workers, capacity: sizes.policyConnections, onWarning,
      monotonicOffsetMs: monotonicOffsetMs() })
    const starts = await Promise.allSettled(spec.sockets.receivers.map((_, worker) =>
      PacketWorker.start({ ...spec, worker, workers, news, trace: traces[worker]!, traffic: traffics[worker]!,
        flows: { memories, mine: worker, capacity }, policy: policy.memories[worker]! }, onPortDead, threads[worker])))
    const started = starts.flatMap(start => start.status === 'fulfilled' ? [start.value] : [])
    const failure = starts.find(start => start.status === 'rejected')
    if (failure === undefined) {
      return new Datapath(started, spec.sockets, store, policy,
        new SealingStore({ ...spec, workers, sourcePorts: spec.sockets.senders.length, onWarning }))
    }
    await Promise.all(started.map(worker => worker.stop()))
    store.close()
    policy.close()
    throw failure.reason
  }

  get workers(): number {
    return this.#workers.length
  }

  /** Of a worker that was refused real-time scheduling, if there is one. */
  get scheduling(): Scheduling {
    return (this.#workers.find(({ scheduling }) => scheduling.refusal !== null) ?? this.#workers[0]!).scheduling
  }

  /** Why a worker has no io_uring, though all were to. */
  get uringFault(): string | null {
    return this.#workers.find(worker => worker.uringFault !== null)?.uringFault ?? null
  }

  /** Sends an update of the tables to all workers. Each reads its own queue of a TAP; only one reads a single queue. */
  publish(update: TableUpdate, { attached, closed, detached }: TapChanges, tunnels: readonly SealedTunnel[]): void {
    if (update.hasGuards) this.#policy.reserve()
    this.#workers.forEach((worker, n) => worker.publish(update, {
      detached,
      closed: closed.map(({ fds }) => fds[n]!),
      attached: attached.map(({ portId, slot, tap: { fds, isMultiQueue } }) =>
        ({ portId, slot, fd: fds[n]!, isRead: isMultiQueue || portId % this.workers === n })),
    }, tunnels))
  }

  /** The generation of the tables that all workers have, this one or a later one. */
  get generation(): number {
    return Math.min(...this.#workers.map(({ counters }) => counters[GAUGE_GENERATION] ?? 0))
  }

  /** An ICMP error about an answer to a client of a published port, from its IPv4 header on. */
  tellError(packet: Uint8Array): void {
    this.#workers[0]!.send({ type: 'error', packet })
  }

  /** Packets are going to be followed: the first of them is not to meet cold code. */
  warmTrace(): void {
    for (const worker of this.#workers) worker.send({ type: 'warm-trace' })
  }

  /** @param specs one for each worker; null stops watching */
  watchFlows(specs: readonly WatchSpec[] | null): void {
    if (this.#stopped !== undefined) return
    if (specs !== null) this.#policy.reserve()
    this.#workers.forEach((worker, n) => worker.send({ type: 'watch', spec: specs?.[n] ?? null }))
  }

  /** Faults on purpose, all that there are from now on. */
  setFaults(rules: readonly FaultRule[]): void {
    for (const worker of this.#workers) worker.send({ type: 'faults', rules })
  }

  setPrivatePeers(peers: readonly PrivatePeer[]): void {
    for (const worker of this.#workers) worker.send({ type: 'private-peers', peers })
  }

  setRoundTrips(roundTrips: RoundTrips): void {
    if (isDeepStrictEqual(roundTrips, this.#roundTrips)) return
    this.#roundTrips = roundTrips
    for (const worker of this.#workers) worker.send({ type: 'round-trips', roundTrips })
  }

  /** null: the workers segment all GSO packets themselves. */
  setGsoDevice(device: GsoDevice | null): void {
    for (const worker of this.#workers) worker.send({ type: 'gso-device', device })
  }

  /** Through the tunnel, as frames go. */
  sendProbes(probes: ProbesToSend): void {
    this.#workers[0]!.send({ type: 'probes', ...probes })
  }

  /** From now on told of the probes of tunnels that come. */
  hearProbes(listener: (heard: HeardProbes) => void): void {
    for (const worker of this.#workers) worker.onProbes = listener
  }

  /** What the workers have learned so far. */
  async learned(): Promise<LearnedRow[]> {
    return mergeLearnedRows(await Promise.all(this.#workers.map(worker => worker.learned())))
  }

  /** The use of the shared tables; null if a worker does not respond. */
  async usage(): Promise<Usage | null> {
    const all = await Promise.all(this.#workers.map(worker => worker.usage()))
    return all.every(usage => usage !== undefined) ? mergeUsage(all) : null
  }

  /** Settles when every worker has said that it lives; rejects when one does not in time. */
  async alive(): Promise<void> {
    await Promise.all(this.#workers.map(worker => worker.alive()))
  }

  /** Waits until all workers use the tables and faults that were sent to them so far. */
  async caughtUp(): Promise<void> {
    await Promise.all(this.#workers.map(worker => worker.caughtUp()))
  }

  /** Call it before the task gets its first guard. @param task as in its GuardRow */
  addPolicyHints(task: number, sockets: TaskSockets): void {
    if (this.#stopped === undefined) this.#policy.addHints(task, sockets)
  }

  /** Starts to allocate the connection table. Returns whether the first guard can be published without waiting for it. */
  prepareGuards(): boolean {
    return this.#stopped !== undefined || this.#policy.prepare()
  }

  /** The connections of selected tasks since the last call. */
  takePolicyReports(): ConnectionReport[] {
    return this.#policy.takeReports()
  }

  /** How many more of them did not fit into the reports. */
  takeUnreportedConnections(): number {
    const before = this.#unreported
    this.#unreported = this.#sum(COUNT_POLICY_REPORTS_LOST)
    return this.#unreported - before
  }

  drops(): Record<string, number> {
    const named = DROP_NAMES.map((name, n) => [name, this.#sum(n)] as const)
    const kernel = Math.max(0, this.#socketDrops() - this.#earlierDrops)
    return { ...Object.fromEntries(named), [DROP_NAMES[DROP_UNDERLAY_RECEIVE_FULL]]: kernel }
  }

  /** Entries of the learned table; each worker has all of them, or nearly. */
  learnedCount(): number {
    return Math.max(...this.#workers.map(({ counters }) => counters[GAUGE_LEARNED] ?? 0))
  }

  counts(): Record<string, number> {
    return Object.fromEntries(COUNT_NAMES.map((name, n) =>
      [name, this.#sum(DROP_NAMES.length + n)]))
  }

  stop(): Promise<void> {
    return this.#stopped ??= this.#stop()
  }

  async #stop(): Promise<void> {
    this.#stopWatching()
    await Promise.all(this.#workers.map(worker => worker.stop()))
    closeUnderlay(this.#sockets)
    this.#store.close()
    this.#policy.close()
    this.sealing.close()
  }

  #socketDrops(): number {
    const { bulk, second } = this.#sockets
    return [this.#sockets, bulk, second, second?.bulk].flatMap(sockets => sockets?.receivers ?? [])
      .reduce((sum, fd) => sum + receiveQueueDrops(fd), 0)
  }

  #sum(which: number): number {
    return this.#workers.reduce((sum, { counters }) => sum + (counters[which] ?? 0), 0)
  }
}
