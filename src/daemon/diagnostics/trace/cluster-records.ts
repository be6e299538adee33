// Streams the packet records of all nodes by polling each of them, and reports the nodes that cannot be polled. A
// worker streams only its own records.
import { randomUUID } from 'node:crypto'
import { type Clock, sleep } from '../../../base/clock.ts'
import { NotFoundError, TapmeshError } from '../../../base/errors.ts'
import { findNamed } from '../../../base/ids.ts'
import { REQUEST_OCTETS_MAX } from '../../../cluster/rpc/protocol.ts'
import { supports } from '../../../cluster/features/level.ts'
import { machineClock, type MachineClock } from '../../../kernel/machine-clock.ts'
import { HOPS, type PacketFilter, type PacketRecord } from '../../../path/trace/reader.ts'
import type { Config } from '../../common/config.ts'
import type { Needs } from '../../network/parts.ts'
import type { NodeState } from '../../store/node-state.ts'
import { detailsShape } from './details.ts'
import { RecordMerger, type NodeClock, type NodeRecord } from './merger.ts'
import { matchesRequest, LocalRecords, type RecordResponse, type RecordRequest } from './local-records.ts'
import { checkShape } from './policy.ts'

export type { NodeClock, NodeRecord } from './merger.ts'

type Parts = Needs<'config' | 'clock' | 'handlers' | 'state' | 'plane'>

const RECORDS_SUBJECT = 'packets'
/** The interval between two requests to a node, and between two batches of the stream. */
const POLL_MS = 100
/** The interval after a full response. */
const MORE_MS = 30
/** Requests at the start of a session that only measure the clocks; on a slow link, as many as fit into POLL_MS. */
const CLOCK_ROUNDS = 8
/** The lifetime of one connection. The remote node closes it after CONNECTION_TIMEOUT_MS. */
const SESSION_MS = 5000
/** The delay before reconnecting to a node that did not respond. */
const RETRY_MS = 2000
/** The time allowed for ending the watch on other nodes. On a node that does not respond, the watch expires. */
const CLOSE_TIMEOUT_MS = 1000
/** Packets are marked only once all nodes listen, or hops would be missing. This limits the wait for a slow node. */
export const LISTEN_WAIT_MS = 3000
/** The size of the RPC envelope around a request. */
const REQUEST_OVERHEAD_BYTES = 256

export type ClusterRecords = Readonly<{
  /** In time order, except for the records of a node that stalled or fell behind. */
  records: readonly NodeRecord[]
  /** The number of records that were overwritten before they were read. */
  missed: number
  /** Explains gaps, such as nodes that cannot be polled. Each note appears once. */
  notes: readonly string[]
  clocks: readonly NodeClock[]
  /** Nodes that have neither responded nor failed, and so are not watching yet. */
  awaited: readonly string[]
  /** See RecordMerger.observedMs. */
  observedMs: number
  /** Set only when flight recorders are read. */
  past?: readonly PastOfNode[]
}>
/** @property reachesMs the age of the node's oldest record; null if it has none */
export type PastOfNode = Readonly<{ node: string; hasRecorder: boolean; reachesMs: number | null }>

export type ClusterWatch = Readonly<{
  /** With no filters, the watch receives only the packets that other watches select. */
  filters: readonly PacketFilter[]
  /** Names, IDs or "self". */
  nodes: 'all' | readonly string[]
  /** Read the flight recorders instead of live packets. */
  past?: boolean | undefined
  /** Yields a batch after every poll, even if only `observedMs` has changed. */
  heartbeat?: boolean
}> & Pick<RecordRequest, 'hops' | 'program'>

/** The dependencies of a watch. The daemon has one instance. */
export type ClusterRecordsParts = Readonly<{
  config: Pick<Config, 'node'>
  state: Pick<NodeState, 'link'>
  own: LocalRecords
  clock: MachineClock
  timers: Clock
}>

/** Also registers the handler for record requests from other nodes. */
export function makeClusterRecords(parts: Parts): ClusterRecordsParts {
  const own = new LocalRecords({ source: parts.plane.tunnel.watches, clock: parts.clock,
    monotonicMs: () => machineClock.monotonicMs() })
  parts.handlers.observe(RECORDS_SUBJECT, body => own.respond(body))
  return { config: parts.config, state: parts.state, own, clock: machineClock, timers: parts.clock }
}

/**
 * Watches packets until the signal aborts or the consumer stops, or until the flight recorders have been read. The
 * first batch comes at once; later ones follow their packets by about 200 ms.
 * @throws NotFoundError for an unknown node; ConflictError if a worker is to watch other nodes; LimitError
 */
export function watchCluster(parts: ClusterRecordsParts, watch: ClusterWatch,
  signal: AbortSignal): AsyncGenerator<ClusterRecords> {
  const watcher = new Watcher(parts, watch)
  watcher.follow()
  // The generator's cleanup does not run if it is never read.
  signal.addEventListener('abort', () => watcher.end(), { once: true })
  return batchesOf(parts.timers, watcher, signal)
}

async function* batchesOf(timers: Clock, watcher: Watcher, signal: AbortSignal): AsyncGenerator<ClusterRecords> {
  try {
    while (!signal.aborted) {
      const batch = watcher.next()
      if (batch !== null) yield batch
      if (watcher.isOver) return
      await sleep(timers, POLL_MS, signal)
    }
  } finally {
    watcher.end()
  }
}

/** The delay in milliseconds until a node is polled again. */
type Next = 'never' | number

class Watcher {
  readonly #parts: ClusterRecordsParts
  readonly #watch: ClusterWatch
  #request: RecordRequest
  /** Until this deadline at the latest, requests carry no filters. null once they do. */
  #listenUntilMs: number | null
  readonly #merger: RecordMerger
  /** Aborts when the consumer stops reading. */
  readonly #over = new AbortController()
  /** Aborts the connections to other nodes. */
  readonly #disconnect = new AbortController()
  readonly #polling = new Map<string, Promise<void>>()
  readonly #awaited = new Map<string, string>()
  readonly #responded = new Map<string, string>()
  /** The last note about each node, by ID. */
  readonly #lastNotes = new Map<string, string>()
  readonly #past = new Map<string, PastOfNode>()
  #notes: string[] = []
  #failure: unknown = null
  #lastAwaited: string | null = null
  #isOver = false

  constructor(parts: ClusterRecordsParts, watch: ClusterWatch) {
    this.#parts = parts
    this.#watch = watch
    const { filters, hops, past, program } = watch
    const marks = past !== true && filters.some(({ kind }) => kind === 'trace')
    this.#listenUntilMs = marks ? parts.clock.monotonicMs() + LISTEN_WAIT_MS : null
    this.#request = { watch: randomUUID(), filters: marks ? [] : [...filters], ...hops === undefined ? {} : { hops },
      ...program === undefined ? {} : { program }, ...past === true ? { past } : {} }
    this.#merger = new RecordMerger(this.#ownId, past)
  }

  get #ownId(): string {
    return this.#parts.state.link?.nodeId ?? 'self'
  }

  /** Whether all records have been delivered. */
  get isOver(): boolean {
    return this.#isOver
  }

  /** The batch since the last call, or null if there is nothing to report. */
  next(): ClusterRecords | null {
    if (this.#failure !== null) throw this.#failure
    const isPast = this.#watch.past === true
    if (!isPast) this.follow()
    this.#markWhenAllListen()
    // The oldest records of the flight recorders may arrive last, so wait for all nodes.
    if (isPast && this.#polling.size > 0) return null
    this.#isOver = isPast
    const { clock } = this.#parts
    const { missed, records } = this.#merger.next(clock.monotonicMs(), clock.wallOffsetMs())
    const notes = this.#notes
    const awaited = [...this.#awaited.values()]
    const isSame = awaited.join() === this.#lastAwaited
    const isEmpty = records.length === 0 && missed === 0 && notes.length === 0 && isSame
    if (isEmpty && !isPast && this.#watch.heartbeat !== true) return null
    this.#notes = []
    this.#lastAwaited = awaited.join()
    const { clocks, observedMs } = this.#merger
    return { records, missed, notes, awaited, clocks, observedMs, ...isPast ? { past: [...this.#past.values()] } : {} }
  }

  /** Returns at once, and ends the watches on other nodes in the background. */
  end(): void {
    this.#over.abort()
    const cancel = this.#parts.timers.after(CLOSE_TIMEOUT_MS, () => this.#disconnect.abort())
    void Promise.allSettled(this.#polling.values()).then(cancel)
  }

  /** Starts polling the selected nodes that are not being polled yet. */
  follow(): void {
    for (const [id, name] of this.#selectedNodes()) {
      if (this.#polling.has(id)) continue
      this.#awaited.set(id, name)
      const polling = id === this.#ownId ? this.#pollLocal(id, name, this.#pollLocalOnce(id, name))
        : this.#pollRemote(id, name)
      this.#polling.set(id, polling.catch(error => {
        this.#failure ??= error
      }).finally(() => {
        this.#awaited.delete(id)
        this.#polling.delete(id)
        this.#merger.stopWaitingFor(id)
      }))
    }
  }

  #markWhenAllListen(): void {
    if (this.#listenUntilMs === null) return
    if (this.#awaited.size > 0 && this.#parts.clock.monotonicMs() < this.#listenUntilMs) return
    this.#listenUntilMs = null
    for (const [id, name] of this.#awaited) {
      this.#addNote(id,
        `${name} did not respond within ${LISTEN_WAIT_MS / 1000} s, so its earliest hops may be missing`)
    }
    this.#request = { ...this.#request, filters: [...this.#watch.filters] }
    for (const [id, name] of this.#responded) if (this.#polling.has(id)) this.#awaited.set(id, name)
  }

  /** The ID and name of each node to watch. */
  #selectedNodes(): [id: string, name: string][] {
    const { config, state: { link } } = this.#parts
    const { nodes } = this.#watch
    const own = { id: this.#ownId, name: config.node.name }
    const all = link === null ? [own] : [...link.records.nodes].map(([id, { name }]) => ({ id, name }))
    if (nodes === 'all') {
      if (link === null || link.isManager) return this.#present(all)
      this.#addNote(own.id, 'this node is a worker: only its own packets are shown; '
        + 'run the command on a manager to see all nodes')
      return [[own.id, own.name]]
    }
    const named = nodes.map(which => which === 'self' ? own : findNamed('node', all, which))
    if (named.some(({ id }) => id !== own.id)) link?.checkManager('capture or trace packets on other nodes')
    return this.#present(named)
  }

  #present(nodes: readonly { id: string; name: string }[]): [id: string, name: string][] {
    const { link } = this.#parts.state
    return nodes.flatMap(({ id, name }) => {
      if (id === this.#ownId || link?.records.nodes.get(id)?.hidden !== true) return [[id, name]]
      this.#addNote(id, `${name} is down: its packets are missing`)
      return []
    })
  }

  #addNote(id: string, note: string): void {
    if (this.#lastNotes.get(id) === note) return
    this.#lastNotes.set(id, note)
    this.#notes.push(note)
  }

  /** @throws LimitError */
  #pollLocalOnce(nodeId: string, node: string): Next {
    const { clock, own } = this.#parts
    const isLast = this.#over.signal.aborted
    const requestedMs = clock.monotonicMs()
    const response = own.poll(isLast ? { ...this.#request, isLast } : this.#request)
    this.#take(this.#request, { nodeId, node, requestedMs, respondedMs: clock.monotonicMs(), response,
      isForClock: false })
    return isLast || response.isOver ? 'never' : this.#next(response)
  }

  async #pollLocal(nodeId: string, node: string, next: Next): Promise<void> {
    while (next !== 'never') {
      if (next > 0) await this.#pause(next)
      next = this.#pollLocalOnce(nodeId, node)
    }
  }

  /** The delay until the next poll. A flight recorder is read without pauses once its records are ready. */
  #next({ isFull, records }: RecordResponse): number {
    if (this.#watch.past === true && records.length > 0) return 0
    return isFull ? MORE_MS : POLL_MS
  }

  /** Polls another node, and reconnects after each session or failure. */
  async #pollRemote(nodeId: string, node: string): Promise<void> {
    const { link } = this.#parts.state
    while (!this.#over.signal.aborted && link !== null) {
      try {
        const { signal } = this.#disconnect
        const isOver = await link.rpc.node(nodeId, line => this.#session(nodeId, node, line.observe), { signal })
        if (isOver) return
        this.#lastNotes.delete(nodeId)
      } catch (error) {
        if (this.#over.signal.aborted) return
        if (!(error instanceof TapmeshError)) throw error
        // The node was removed from the cluster, which is not a failure of this watch.
        if (error instanceof NotFoundError && this.#watch.nodes === 'all') return
        this.#addNote(nodeId, `packets from ${node} are missing: ${error.message}`)
        this.#awaited.delete(nodeId)
        this.#merger.stopWaitingFor(nodeId)
        if (this.#watch.past === true) return
        await this.#pause(RETRY_MS)
      }
    }
  }

  /** @returns whether the watch on this node has ended */
  async #session(nodeId: string, node: string,
    observe: (subject: string, body: unknown) => Promise<unknown>): Promise<boolean> {
    const { clock } = this.#parts
    const startMs = clock.monotonicMs()
    for (let round = 0; clock.monotonicMs() < startMs + SESSION_MS; round++) {
      const full = this.#request
      const { program, ...short } = full
      // A filter program that is too large for a request runs on this node instead.
      const isSent = JSON.stringify(full).length + REQUEST_OVERHEAD_BYTES <= REQUEST_OCTETS_MAX
      const request = isSent ? full : short
      const isLast = this.#over.signal.aborted
      const requestedMs = clock.monotonicMs()
      const isForClock = round < CLOCK_ROUNDS && requestedMs < startMs + POLL_MS && !isLast
      const body = await observe(RECORDS_SUBJECT, { ...request,
        filters: this.#supportedFilters(nodeId, request.filters), ...isLast ? { isLast } : {},
        ...isForClock ? { isForClock } : {} })
      const respondedMs = clock.monotonicMs()
      const response = responseIn(body)
      const records = isSent ? response.records : response.records.filter(record => matchesRequest({ program }, record))
      this.#take(full, { nodeId, node, requestedMs, respondedMs, response: { ...response, records }, isForClock })
      if (isLast || response.isOver) return true
      const pauseMs = isForClock ? 0 : this.#next(response)
      if (pauseMs > 0) await this.#pause(pauseMs)
    }
    return false
  }

  /** An older node refuses a filter with an IPv6 address, and has no IPv6 packets to trace. */
  #supportedFilters(nodeId: string, filters: RecordRequest['filters']): RecordRequest['filters'] {
    if (supports(this.#parts.state.link?.records.nodes.get(nodeId), 'ipv6')) return filters
    return filters.filter(({ from, kind, to }) => kind === 'capture' || !`${from}${to}`.includes(':'))
  }

  #take(request: RecordRequest, exchange: Parameters<RecordMerger['take']>[0]): void {
    const { response, node, nodeId } = exchange
    this.#merger.take(exchange)
    this.#responded.set(nodeId, node)
    if (request === this.#request) this.#awaited.delete(nodeId)
    const { hasRecorder, sinceMs } = response
    if (this.#watch.past !== true || (this.#past.get(nodeId)?.reachesMs ?? null) !== null) return
    this.#past.set(nodeId, { node, hasRecorder, reachesMs: sinceMs === null ? null : response.monotonicMs - sinceMs })
  }

  async #pause(ms: number): Promise<void> {
    await sleep(this.#parts.timers, ms, this.#over.signal)
  }
}

/** Parses the response of another node, and skips records that this release does not understand. */
function responseIn(body: unknown): RecordResponse {
  const { hasRecorder, isFull, isOver, missed, monotonicMs, records, sinceMs } = body as Record<keyof RecordResponse,
    unknown>
  return {
    records: Array.isArray(records) ? records.flatMap(recordIn) : [],
    missed: numberIn(missed),
    monotonicMs: numberIn(monotonicMs),
    isOver: isOver === true,
    isFull: isFull === true,
    sinceMs: typeof sinceMs === 'number' ? sinceMs : null,
    hasRecorder: hasRecorder === true,
  }
}

function recordIn(value: unknown): PacketRecord[] {
  const record = value as Readonly<Record<keyof PacketRecord, unknown>> | null
  const hop = HOPS.find(one => one === record?.hop)
  if (record === null || hop === undefined || typeof record.head !== 'string') return []
  return [{
    worker: numberIn(record.worker),
    hop,
    monotonicMs: numberIn(record.monotonicMs),
    traceId: numberIn(record.traceId),
    isAnswer: record.isAnswer === true,
    portId: numberIn(record.portId),
    vtep: textIn(record.vtep),
    reason: textIn(record.reason),
    lengthOctets: numberIn(record.lengthOctets),
    vni: numberIn(record.vni),
    generation: numberIn(record.generation),
    copies: numberIn(record.copies),
    isNewFlow: record.isNewFlow === true,
    isLearned: record.isLearned === true,
    head: Buffer.from(record.head, 'base64'),
    ...record.checks !== undefined && { checks: checkShape.array().max(2).safeParse(record.checks).data },
    ...record.details !== undefined && { details: detailsShape.parse(record.details) },
  }]
}

const numberIn = (value: unknown): number => typeof value === 'number' ? value : 0
const textIn = (value: unknown): string => typeof value === 'string' ? value : ''
