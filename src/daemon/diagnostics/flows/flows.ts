// Serves the flows of the cluster. Each query starts or renews a lease, and a node collects only while it has one.
import { z } from 'zod'
import { ConflictError } from '../../../base/errors.ts'
import type { Loop } from '../../../base/loop.ts'
import { plural } from '../../../base/text.ts'
import { NodeQueries } from '../../network/node-queries.ts'
import type { Needs } from '../../network/parts.ts'
import { READ_INTERVAL_MS } from '../../network/policy/connections-reports.ts'
import { Collection, type CollectionParts } from './collection.ts'
import { LEASE_SECONDS, LEASE_SECONDS_MAX } from './limits.ts'
import { mergeFlows } from './merge.ts'
import type { ClusterFlowsQuery, ClusterFlowsView, NodeFlowsView } from './views.ts'

type Parts = CollectionParts & Needs<'handlers' | 'loops'>

const SUBJECT = 'flows'
const leaseShape = z.object({ leaseSeconds: z.int().min(1).max(LEASE_SECONDS_MAX) })

export class Flows {
  readonly #parts: Parts
  readonly #queries = new NodeQueries<NodeFlowsView>(SUBJECT, async () => (await import('./shapes.ts')).nodeFlowsShape)
  readonly #reads: Loop
  #collection: Collection | null = null
  #endMs = 0
  #isStopped = false

  constructor(parts: Parts) {
    this.#parts = parts
    this.#reads = parts.loops.add({ what: 'collect flows', severity: 'warning', everyMs: READ_INTERVAL_MS },
      () => parts.clock.nowMs() < this.#endMs ? this.#collection?.tick() : this.#end())
    parts.handlers.observe(SUBJECT, body => this.#own(leaseShape.safeParse(body).data?.leaseSeconds))
    parts.state.watch('link', () => this.#end())
  }

  get isCollecting(): boolean {
    return this.#collection !== null
  }

  /** Of all nodes on a manager; otherwise those with an end on this node. */
  async read(query: ClusterFlowsQuery): Promise<ClusterFlowsView> {
    const { clock, state } = this.#parts
    const startMs = clock.wallMs()
    const { nodes, notes } = await this.#queries.all(state.link, await this.#own(query.leaseSeconds), query)
    return {
      flows: mergeFlows(nodes, query, startMs, clock.wallMs()),
      nodes: nodes.map(({ lost, node, since }) => ({ node, since, lost })),
      notes: [...notes, ...nodes.flatMap(one => one.notes), ...nodes.filter(({ lost }) => lost > 0)
        .map(({ lost, node }) => `${node} could not record ${plural(lost, 'connection')}, so flows may be missing`)],
    }
  }

  stop(): void {
    this.#isStopped = true
    this.#end()
    this.#reads.stop()
    this.#queries.stop()
  }

  /** Every connection that starts after it resolves is seen. */
  async #own(leaseSeconds = LEASE_SECONDS): Promise<NodeFlowsView> {
    const { clock, plane } = this.#parts
    if (this.#isStopped) throw new ConflictError('the daemon is stopping')
    this.#endMs = Math.max(this.#endMs, clock.nowMs() + leaseSeconds * 1000)
    if (this.#collection !== null) return this.#collection.view()
    const collection = this.#collection = new Collection(this.#parts)
    this.#reads.start()
    const view = collection.view()
    await plane.datapath.caughtUp()
    return view
  }

  #end(): void {
    this.#reads.stopInterval()
    this.#collection?.close()
    this.#collection = null
  }
}
