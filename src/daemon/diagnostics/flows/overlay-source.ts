// Has the packet workers watch the overlay networks, and records their reports.
import { randomInt } from 'node:crypto'
import { systemClock } from '../../../base/clock.ts'
import { withNetns } from '../../../kernel/namespace/netns.ts'
import { tcpSockets } from '../../../kernel/socket/tcp-listeners.ts'
import { makeReportMemory } from '../../../path/policy/report-ring.ts'
import { type FlowReport, takeFlowReports } from '../../../path/watch/reports.ts'
import { listenerKey } from '../../../path/watch/state.ts'
import { netnsOf } from '../../network/endpoints/endpoints.ts'
import type { Datapath } from '../../../overlay/workers/datapath.ts'
import type { NetworkRecord, TaskRecord } from '../../store/state.ts'
import { protocolName, type Sighting } from './ends.ts'
import type { SourceParts } from './source.ts'

/** Listeners show the direction of a connection without a row: one that is older than the collection, or long idle. */
const LISTENERS_INTERVAL_MS = 300_000
const TASK_LISTENERS_MAX = 256

export class OverlaySource {
  readonly #parts: SourceParts
  readonly #session = randomInt(2 ** 31)
  readonly #lost = new Int32Array(new SharedArrayBuffer(4))
  readonly #rings: SharedArrayBuffer[] = []
  #datapath: Datapath | undefined
  #sentMs = 0

  constructor(parts: SourceParts) {
    this.#parts = parts
  }

  read(): void {
    const { clock, flows, plane, state } = this.#parts
    if (plane.datapath !== this.#datapath || clock.nowMs() - this.#sentMs > LISTENERS_INTERVAL_MS) this.#watch()
    flows.lost += Atomics.exchange(this.#lost, 0, 0)
    const networks = new Map(state.networks.list().map(network => [network.vni, network]))
    const [wallMs, nowMs] = [clock.wallMs(), systemClock.nowMs()]
    for (const report of this.#rings.flatMap(ring => takeFlowReports(ring, nowMs))) {
      const { ageMs, attempt, count, isOngoing } = report
      const network = networks.get(report.vni)
      if (network === undefined) continue
      const sighting = this.#sightingOf(report, network)
      const isPending = report.state === 'pending'
      if (attempt !== null) flows.attempt(attempt, sighting, isPending ? count : -count, wallMs - ageMs)
      if (isOngoing) flows.touch(sighting, wallMs - ageMs)
      else if (!isPending) flows.add(sighting, count, wallMs - ageMs)
    }
  }

  close(): void {
    this.#datapath?.watchFlows(null)
  }

  #watch(): void {
    const { clock, plane: { datapath }, state } = this.#parts
    this.#datapath = datapath
    this.#sentMs = clock.nowMs()
    while (this.#rings.length < datapath.workers) this.#rings.push(makeReportMemory())
    const listeners = new Set(state.tasks.list().flatMap(listenersOf))
    datapath.watchFlows(this.#rings.map(reports => ({ session: this.#session, lost: this.#lost, listeners, reports })))
  }

  #sightingOf(report: FlowReport, network: NetworkRecord): Sighting {
    const { book, policiesOf } = this.#parts
    const { isAtDestination, isAudited, publishedPort, state } = report
    const protocol = protocolName(report.protocol)
    const hasNoBackend = state === 'no-backend'
    const published = hasNoBackend && publishedPort !== null
      ? book.published(protocol, report.destination!, publishedPort) : undefined
    const source = publishedPort === null || report.source === null ? book.inNetwork(network, report.source)
      : book.localTask(report.source) ?? book.outside(report.source)
    const destination = published?.end ?? book.inNetwork(network, report.destination)
    const direction = state !== 'denied' && !isAudited ? null : isAtDestination ? 'ingress' : 'egress'
    return {
      source,
      destination,
      network: network.name,
      protocol,
      port: published?.port ?? report.port,
      publishedPort,
      verdict: hasNoBackend ? 'refused' : state === 'pending' ? 'unanswered' : state,
      hasNoBackend,
      isAudited,
      isAtDestination,
      direction,
      policies: direction === null ? [] : policiesOf(isAtDestination ? destination : source, direction),
    }
  }
}

function listenersOf(task: TaskRecord): number[] {
  if (!task.complete || task.handedOver !== undefined || task.endpoints.length === 0) return []
  try {
    const listeners = withNetns(netnsOf(task), () => tcpSockets(0))?.listeners
    if (listeners === undefined || listeners.length > TASK_LISTENERS_MAX) return []
    return task.endpoints.flatMap(({ slot }) =>
      [0, ...listeners.map(({ port }) => port)].map(port => listenerKey(slot, port))
    )
  } catch {
    return [] // its namespace is gone
  }
}
