// Records the connections of this node's selected tasks, and collects those of all nodes.
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { z } from 'zod'
import { UsageError } from '../../../base/errors.ts'
import { readOrEmpty } from '../../../base/read-file.ts'
import { compareText, plural } from '../../../base/text.ts'
import { OBSERVED_OCTETS_MAX } from '../../../cluster/rpc/calls.ts'
import { NodeQueries } from '../node-queries.ts'
import type { Needs } from '../parts.ts'
import { ConnectionLog, keyOf, type Observation, type Total } from './connections-log.ts'
import { ReportReader } from './connections-reports.ts'
import type { ConnectionsQuery, ConnectionsView, ConnectionView, NodeConnectionsView } from './views.ts'

type Parts = Needs<'config' | 'log' | 'clock' | 'handlers' | 'state' | 'plane'>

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

export class Connections {
  readonly #parts: Parts
  readonly #log = new ConnectionLog()
  #sinceMs: number
  readonly #reports: ReportReader
  readonly #queries = new NodeQueries<NodeConnectionsView>(SUBJECT, loadShape)

  constructor(parts: Parts) {
    this.#parts = parts
    this.#sinceMs = parts.clock.wallMs()
    this.#reports = new ReportReader({
      clock: parts.clock, state: parts.state, policies: parts.plane.publisher.policies,
      takeReports: () => parts.plane.datapath.takePolicyReports(),
      record: observation => this.record(observation), lose: count => this.lose(count),
    })
    parts.handlers.observe(SUBJECT, async body => {
      const { data, success } = queryShape.safeParse(body)
      if (!success) throw new UsageError('invalid query for connections')
      return fitted(this.#own(data))
    })
  }

  /** Continues the previous daemon's records. Their file is removed, so that `since` shows the gap after a crash. */
  async start(): Promise<void> {
    const { config, log } = this.#parts
    const path = join(config.paths.run, SAVED_FILE)
    try {
      const text = readOrEmpty(path)
      rmSync(path, { force: true })
      if (text === '') return
      const { connections, lost, since } = (await loadShape()).parse(JSON.parse(text))
      for (const { firstSeen, lastSeen, ...observation } of connections.toReversed()) {
        this.#log.restore(observation, Date.parse(firstSeen), Date.parse(lastSeen))
      }
      this.#log.lost += lost
      this.#sinceMs = Date.parse(since)
    } catch (err) {
      log.warn({ err, path }, 'failed to load the observed connections of the previous daemon')
    }
  }

  record(observation: Observation): void {
    this.#log.add(observation, this.#parts.clock.wallMs())
  }

  /** Counts connections that a source saw but could not report. */
  lose(count: number): void {
    this.#log.lost += count
  }

  /** Of all nodes on a manager; otherwise of this one. */
  async read(query: ConnectionsQuery): Promise<ConnectionsView> {
    const { nodes, notes } = await this.#queries.all(this.#parts.state.link, this.#own(query), query)
    return {
      connections: merged(nodes.flatMap(({ connections }) => connections)).slice(0, query.limit),
      nodes: nodes.map(({ lost, node, since }) => ({ node, since, lost })),
      notes: [...notes, ...nodes.filter(({ lost }) => lost > 0).map(({ lost, node }) =>
        `${node} did not record ${plural(lost, 'connection')}: there were too many, or they were already open and `
        + 'their direction is unknown')],
    }
  }

  /** Of this node. */
  totals(): Total[] {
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
    const { clock, config, plane } = this.#parts
    this.#reports.read()
    return {
      node: config.node.name, since: iso(this.#sinceMs),
      lost: this.#log.lost + (plane.datapath.counts()['policy.reports_lost'] ?? 0),
      connections: this.#log.list(query, clock.wallMs())
        .map(({ firstMs, lastMs, ...entry }) => ({ ...entry, firstSeen: iso(firstMs), lastSeen: iso(lastMs) })),
    }
  }
}

/** The oldest entries that do not fit into one response count as lost. */
function fitted(view: NodeConnectionsView): NodeConnectionsView {
  let bytes = 0
  let { lost } = view
  const connections = view.connections.filter(connection => {
    bytes += Buffer.byteLength(JSON.stringify(connection)) + 1
    if (bytes > RESPONSE_BYTES_MAX) lost += connection.count
    return bytes <= RESPONSE_BYTES_MAX
  })
  return { ...view, connections, lost }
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
