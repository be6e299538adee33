// Records the connections of this node's selected tasks, and collects those of all nodes.
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { z } from 'zod'
import { UsageError } from '../../../base/errors.ts'
import { readOrEmpty } from '../../../base/read-file.ts'
import { compareText } from '../../../base/text.ts'
import { lossNotes } from '../../../cluster/policy/loss-note.ts'
import { OBSERVED_OCTETS_MAX } from '../../../cluster/rpc/calls.ts'
import { NodeQueries } from '../node-queries.ts'
import type { Needs } from '../parts.ts'
import { ConnectionLog, keyOf, type Observation, type Total } from './connections-log.ts'
import { ANY_TASK } from './connections-losses.ts'
import { ReportReader } from './connections-reports.ts'
import type { LoggedBatch } from './gateway-log.ts'
import { OwnSubnets } from './own-subnets.ts'
import type { ConnectionsQuery, ConnectionsView, ConnectionView, LossView, NodeConnectionsView } from './views.ts'

type Parts = Needs<'config' | 'log' | 'clock' | 'loops' | 'handlers' | 'state' | 'plane'>

const SUBJECT = 'connections'
/** In the run directory, between a daemon that stops and the next one. */
const SAVED_FILE = 'connections.json'
/** Leaves room for the rest of the response. */
const RESPONSE_BYTES_MAX = OBSERVED_OCTETS_MAX - 4096

const queryShape = z.object({
  policy: z.string().optional(), denied: z.boolean().optional(), withinMs: z.number().optional(),
  limit: z.int().min(1).optional(),
})

const loadShape = async () => (await import('./connections-shapes.ts')).nodeConnectionsShape
const iso = (ms: number): string => new Date(ms).toISOString()
const sumOf = (all: readonly Readonly<{ count: number }>[]): number => all.reduce((sum, { count }) => sum + count, 0)

export class Connections {
  /** Also gets what the sources read. */
  onLogged: ((batch: LoggedBatch) => void) | null = null
  readonly #parts: Parts
  readonly #log = new ConnectionLog()
  readonly #subnets: OwnSubnets
  #sinceMs: number
  readonly #reports: ReportReader
  readonly #sources: (() => LoggedBatch)[] = []
  readonly #queries = new NodeQueries<NodeConnectionsView>(SUBJECT, loadShape)

  constructor(parts: Parts) {
    this.#parts = parts
    this.#sinceMs = parts.clock.wallMs()
    this.#subnets = new OwnSubnets(parts.state)
    this.#reports = new ReportReader({
      loops: parts.loops, state: parts.state, policies: parts.plane.publisher.policies,
      readOthers: () => this.readSources(),
      takeReports: () => parts.plane.datapath.takePolicyReports(),
      takeUnreported: () => parts.plane.datapath.takeUnreportedConnections(),
      record: observation => this.record(observation), lose: loss => this.#log.losses.add(loss, parts.clock.wallMs()),
    })
    parts.handlers.observe(SUBJECT, async body => {
      const { data, success } = queryShape.safeParse(body)
      if (!success) throw new UsageError('invalid query for connections')
      return fitted(this.#own(data))
    })
  }

  /** Continues the previous daemon's records. Their file is removed, so that `since` shows the gap after a crash. */
  async start(): Promise<void> {
    const { clock, config, log } = this.#parts
    const path = join(config.paths.run, SAVED_FILE)
    try {
      const text = readOrEmpty(path)
      rmSync(path, { force: true })
      if (text === '') return
      const { connections, losses, lost, since } = (await loadShape()).parse(JSON.parse(text))
      for (const { firstSeen, lastSeen, ...observation } of connections.toReversed()) {
        this.#log.restore(observation, Date.parse(firstSeen), Date.parse(lastSeen))
      }
      for (const loss of losses ?? []) this.#log.losses.add(loss, Date.parse(loss.lastSeen))
      if (losses === undefined) this.#log.losses.add({ ...ANY_TASK, count: lost }, clock.wallMs())
      this.#sinceMs = Date.parse(since)
    } catch (err) {
      log.warn({ err, path }, 'failed to load the observed connections of the previous daemon')
    }
  }

  /** `read` records what its source has seen so far. It runs periodically, before a query and when a selection changes. */
  addSource(read: () => LoggedBatch): void {
    this.#sources.push(read)
  }

  readSources(): void {
    for (const batch of this.#sources.map(read => read())) this.onLogged?.(batch)
  }

  record(observation: Observation): void {
    const { address } = observation.peer
    const mark = address !== null && { isInternalAddress: this.#subnets.contains(address) }
    this.#log.add({ ...observation, ...mark }, this.#parts.clock.wallMs())
  }

  /** Counts connections that a source saw but could not report. */
  lose(count: number): void {
    this.#reports.loseAny(count)
  }

  /** Of all nodes on a manager; otherwise of this one. */
  async read(query: ConnectionsQuery): Promise<ConnectionsView> {
    const { nodes, notes } = await this.#queries.all(this.#parts.state.link, this.#own(query), query)
    return {
      connections: merged(nodes.flatMap(({ connections }) => connections)).slice(0, query.limit),
      nodes: nodes.map(({ losses, lost, node, since }) => ({ node, since, lost, losses })),
      notes: [...notes, ...lossNotes(nodes)],
    }
  }

  /** Of this node. */
  totals(): Total[] {
    this.#reports.read()
    return this.#log.totals()
  }

  stop(): void {
    this.#reports.stop()
    this.#queries.stop()
    const { config, log, plane } = this.#parts
    const path = join(config.paths.run, SAVED_FILE)
    try {
      const own = this.#own({})
      if (own.connections.length + plane.publisher.policies.selected.size === 0) return
      writeFileSync(path, JSON.stringify(own), { mode: 0o600 })
    } catch (err) {
      log.warn({ err, path }, 'failed to save the observed connections')
    }
  }

  #own(query: ConnectionsQuery): NodeConnectionsView {
    const { clock, config } = this.#parts
    this.#reports.read()
    const losses = this.#log.losses.list(query, clock.wallMs())
      .map(({ lastMs, ...loss }) => ({ ...loss, lastSeen: iso(lastMs) }))
    return {
      node: config.node.name, since: iso(this.#sinceMs),
      lost: sumOf(losses), losses,
      connections: this.#log.list(query, clock.wallMs())
        .map(({ firstMs, lastMs, ...entry }) => ({ ...entry, firstSeen: iso(firstMs), lastSeen: iso(lastMs) })),
    }
  }
}

/** The entries that do not fit into one response, such as the oldest connections, become one loss. */
function fitted(view: NodeConnectionsView): NodeConnectionsView {
  let bytes = 0
  const rest: LossView = { ...ANY_TASK, count: 0, lastSeen: '' }
  const fits = (entry: Pick<ConnectionView, 'count' | 'lastSeen'>): boolean => {
    bytes += Buffer.byteLength(JSON.stringify(entry)) + 1
    if (bytes <= RESPONSE_BYTES_MAX) return true
    rest.count += entry.count
    if (entry.lastSeen > rest.lastSeen) rest.lastSeen = entry.lastSeen
    return false
  }
  const losses = (view.losses ?? []).filter(fits)
  const connections = view.connections.filter(fits)
  if (rest.count > 0) losses.push(rest)
  return { ...view, connections, losses, lost: sumOf(losses) }
}

function merged(connections: readonly ConnectionView[]): ConnectionView[] {
  const sums = new Map<string, ConnectionView>()
  for (const connection of connections.toSorted((a, b) => compareText(b.lastSeen, a.lastSeen))) {
    const key = keyOf(connection)
    const sum = sums.get(key)
    sums.set(key, sum === undefined ? connection : {
      ...sum, count: sum.count + connection.count,
      firstSeen: connection.firstSeen < sum.firstSeen ? connection.firstSeen : sum.firstSeen,
    })
  }
  return [...sums.values()]
}
