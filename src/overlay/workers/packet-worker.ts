// The control side of one packet worker: starts its thread, updates its tables, asks it, stops it.
import { isMainThread, Worker } from 'node:worker_threads'
import { TapmeshError } from '../../base/errors.ts'
import type { TapFeatures } from '../../kernel/device/features.ts'
import { closeDescriptor } from '../../kernel/descriptor.ts'
import { makeWake, wake } from '../../kernel/io/eventfd.ts'
import type { GsoDeviceSpec } from '../../kernel/io/gso-device-port.ts'
import type { HandleChange } from '../../kernel/io/ipv6-vteps.ts'
import type { Scheduling } from '../../kernel/io/priority.ts'
import type { UnderlaySockets } from '../../kernel/io/underlay.ts'
import { type GuardedThread, guardThread, listenForAlarms } from '../../kernel/process/realtime-guard.ts'
import type { FlowShards } from '../../path/conntrack/table.ts'
import { type Counters, makeCounters } from '../../path/counters.ts'
import type { FaultRule } from '../../path/faults/rules.ts'
import type { LearnedRow } from '../../path/fdb/rows.ts'
import type { TableUpdate } from '../../path/fib/editor.ts'
import type { PolicyMemory } from '../../path/policy/state.ts'
import type { PrivatePeer } from '../../path/private-peers.ts'
import type { RoundTrips } from '../../path/queueing/send-queues.ts'
import type { SealedTunnel } from '../../path/sealing/associations.ts'
import type { Usage } from '../../path/shares/usage.ts'
import type { TraceMemory } from '../../path/trace/memory.ts'
import type { Traffic } from '../../path/traffic.ts'
import type { WatchSpec } from '../../path/watch/state.ts'
import { threadExecArgv } from './exec-argv.ts'

export const ANSWER_TIMEOUT_MS = 5000
/** For a sign of life, which a worker that is only slow gives, too. */
const ALIVE_TIMEOUT_MS = 20_000
/** Metrics must not wait long for a hung worker. */
const USAGE_TIMEOUT_MS = 2000

/** What of TAPs goes by io_uring. */
export type UringUse = Readonly<{ reads: boolean; writes: boolean }>

/** What all workers of a daemon have in common. */
export type PlaneSpec = {
  sockets: UnderlaySockets
  inheritDscp: boolean
  folds: boolean
  hasCache: boolean
  offload: TapFeatures
  uring: UringUse
  spinMicros: number
  /** Nice value of the worker's thread. */
  nice: number
  realtimePercent: number
  seed: number
  /** For the files that outlive the process; null: nothing is kept. */
  directory: string | null
  /** The files are those of earlier workers, and no packet is read before the first tables have arrived. */
  isResumed: boolean
}

/** What a worker is started with. */
export type WorkerSpec = PlaneSpec & {
  /** Which of how many it is. */
  worker: number
  workers: number
  wakeFd: number
  sleepMsMax: number
  counters: Counters
  /** The lists by which the workers tell each other what they learned; none for one worker. */
  news: SharedArrayBuffer[]
  flows: FlowShards
  policy?: PolicyMemory
  traffic: Traffic
  trace: TraceMemory
}

/** The TapChanges of ports.ts, with the descriptors of one worker. */
export type WorkerTaps = Readonly<{
  detached: readonly number[]
  closed: readonly number[]
  attached: readonly Readonly<{ slot: number; portId: number; fd: number; isRead: boolean }>[]
}>

/** The TAP for tunnel GSO, and the state that the workers share. The main thread owns the descriptor. */
export type GsoDevice = GsoDeviceSpec & Readonly<{ isForced: boolean; words: Int32Array }>

export type ToWorker =
  /** `tunnels` null: as before. */
  | { type: 'tables'; update: TableUpdate; taps: WorkerTaps; tunnels: readonly SealedTunnel[] | null }
  | { type: 'error'; packet: Uint8Array }
  | { type: 'faults'; rules: readonly FaultRule[] }
  | { type: 'private-peers'; peers: readonly PrivatePeer[] }
  | { type: 'round-trips'; roundTrips: RoundTrips }
  | { type: 'handles'; changes: readonly HandleChange[] }
  | ProbesToSend & { type: 'probes' }
  | { type: 'learned' | 'alive' | 'usage'; ask: number }
  | { type: 'gso-device'; device: GsoDevice | null }
  | { type: 'watch'; spec: WatchSpec | null }
  | { type: 'warm-trace' }
  | { type: 'stop' }

type Reply = { type: 'answer'; ask: number; rows: LearnedRow[]; usage?: Usage }

export type FromWorker =
  | { type: 'loaded' }
  | { type: 'ready'; scheduling: Scheduling; guarded: GuardedThread | null; uringFault: string | null }
  | { type: 'scheduling'; scheduling: Scheduling }
  | Reply
  | { type: 'port-dead'; portId: number; fd: number; errno: number }
  | HeardProbes & { type: 'probes' }

/** Probes of tunnels, sealed, for one VTEP: see path/probes.ts. */
export type ProbesToSend = Readonly<{
  address: number
  port: number
  /** Chooses the source port. */
  flow: number
  contents: readonly Uint8Array[]
  /** Octets of each datagram, 0: no more than it needs. */
  sizeOctets: number
  isTrain: boolean
}>

/** Probes that came in one breath. Nobody has looked yet whether they are what they seem. */
export type HeardProbes = Readonly<{
  /** `source`: for vtepText(). */
  probes: readonly Readonly<{ source: number | Uint8Array; content: Uint8Array }>[]
  /** There were more, which are lost. */
  isFull: boolean
}>

/** The device of a port is gone from the kernel, says the worker that held it as `fd`. */
export type OnPortDead = (dead: Readonly<{
  worker: number; portId: number; fd: number; errno: number
}>) => void

/** The thread of a packet worker. Without a spec it loads its code, and then waits for one as its first message. */
export class PacketThread {
  readonly thread: Worker
  readonly exited: Promise<void>
  /** Rejects when it fails or exits. */
  readonly ended: Promise<never>
  readonly loaded: Promise<unknown>

  constructor(spec?: WorkerSpec) {
    const execArgv = threadExecArgv()
    const thread = this.thread = new Worker(new URL('./packet-thread.ts', import.meta.url), { workerData: spec, execArgv })
    this.exited = new Promise(resolve => thread.once('exit', () => resolve()))
    this.ended = new Promise((_, reject) => {
      thread.once('error', reject).once('exit', code =>
        reject(new TapmeshError('TM_PLANE', `a packet worker exited unexpectedly (exit code ${code})`)))
    })
    this.loaded = Promise.race([new Promise(resolve => thread.once('message', resolve)), this.ended])
    this.loaded.catch(() => {})
  }

  async end(): Promise<void> {
    await this.thread.terminate()
  }
}

/** Node.js waits for its threads when the process exits, and cannot interrupt one that sleeps in epoll. */
const running = new Set<PacketWorker>()
const stopAtExit = (): void => running.forEach(worker => worker.send({ type: 'stop' }))
/** Any thread but the main one can be terminated without an `exit` event, so its workers must wake by themselves. */
const SLEEP_MS_MAX = isMainThread ? 60_000 : 1000

export class PacketWorker {
  readonly counters: Counters
  scheduling: Scheduling = { policy: 'normal', nice: 0, refusal: null }
  /** Why it has no io_uring, though it was to. */
  uringFault: string | null = null
  onProbes: (heard: HeardProbes) => void = () => {}
  /** Rejects when the worker dies by itself. */
  readonly failed: Promise<never>
  readonly #worker: Worker
  /** null once the thread has exited. */
  #wakeFd: number | null
  readonly #asks = new Map<number, (reply: Reply) => void>()
  readonly #exited: Promise<void>
  #tunnels: readonly SealedTunnel[] = []
  #lastAsk = 0
  #stopping = false

  private constructor({ ended, exited, thread }: PacketThread, spec: WorkerSpec) {
    this.#worker = thread
    this.#wakeFd = spec.wakeFd
    this.counters = spec.counters
    if (running.add(this).size === 1) process.on('exit', stopAtExit)
    this.#exited = exited.then(() => {
      running.delete(this)
      if (running.size === 0) process.off('exit', stopAtExit)
      this.#wakeFd = null
      closeDescriptor(spec.wakeFd)
    })
    this.failed = new Promise((_, reject) => void ended.catch(error => { if (!this.#stopping) reject(error) }))
    this.failed.catch(() => {}) // also when nobody listens yet; daemon.failed passes it on
  }

  /** Start the thread and wait until it serves. It reads its sockets and owns its descriptors. */
  static async start(given: Omit<WorkerSpec, 'wakeFd' | 'sleepMsMax' | 'counters'>,
    onPortDead: OnPortDead, waiting?: PacketThread): Promise<PacketWorker> {
    const spec = { ...given, wakeFd: makeWake(), sleepMsMax: SLEEP_MS_MAX, counters: makeCounters() }
    if (spec.realtimePercent > 0) listenForAlarms()
    const started = waiting ?? new PacketThread(spec)
    const worker = new PacketWorker(started, spec)
    waiting?.thread.postMessage(spec)
    const ready = new Promise<void>(resolve => {
      started.thread.on('message', (message: FromWorker) => {
        if (message.type === 'ready') {
          worker.scheduling = message.scheduling
          worker.uringFault = message.uringFault
          if (message.guarded !== null) void started.exited.then(guardThread(message.guarded))
          resolve()
        } else if (message.type === 'scheduling') worker.scheduling = message.scheduling
        else if (message.type === 'port-dead') onPortDead({ ...message, worker: spec.worker })
        else if (message.type === 'probes') worker.onProbes(message)
        else if (message.type === 'answer') worker.#answer(message.ask, message)
      })
    })
    await Promise.race([ready, worker.failed])
    return worker
  }

  send(message: ToWorker): void {
    this.#worker.postMessage(message)
    if (this.#wakeFd !== null) wake(this.#wakeFd)
  }

  publish(update: TableUpdate, taps: WorkerTaps, tunnels = this.#tunnels): void {
    this.send({ type: 'tables', update, taps, tunnels: tunnels === this.#tunnels ? null : tunnels })
    this.#tunnels = tunnels
  }

  /** What the worker knows of learned MACs. */
  async learned(): Promise<LearnedRow[]> {
    return (await this.#askFor('learned')).rows
  }

  /** undefined: it did not respond in time. */
  async usage(): Promise<Usage | undefined> {
    return this.#stopping ? undefined : (await this.#askFor('usage', USAGE_TIMEOUT_MS).catch(() => undefined))?.usage
  }

  /** Settles when the worker has said that it lives; rejects when it does not say so in time. */
  async alive(): Promise<void> {
    await this.#askFor('alive', ALIVE_TIMEOUT_MS)
  }

  /** Waits until the worker has handled all earlier messages. A hung worker is reported by `alive`, not here. */
  async caughtUp(): Promise<void> {
    if (!this.#stopping) await this.#askFor('alive').catch(() => {})
  }

  async stop(): Promise<void> {
    if (this.#stopping) return this.#exited
    this.#stopping = true
    this.send({ type: 'stop' })
    const late = setTimeout(() => { void this.#worker.terminate() }, ANSWER_TIMEOUT_MS)
    await this.#exited
    clearTimeout(late)
  }

  #askFor(type: 'learned' | 'alive' | 'usage', timeoutMs = ANSWER_TIMEOUT_MS): Promise<Reply> {
    const ask = ++this.#lastAsk
    return new Promise((resolve, reject) => {
      const late = setTimeout(() => {
        this.#asks.delete(ask)
        reject(new TapmeshError('TM_PLANE', 'timed out waiting for a packet worker'))
      }, timeoutMs)
      this.#asks.set(ask, reply => {
        clearTimeout(late)
        resolve(reply)
      })
      this.send({ type, ask })
    })
  }

  #answer(ask: number, reply: Reply): void {
    this.#asks.get(ask)?.(reply)
    this.#asks.delete(ask)
  }
}
