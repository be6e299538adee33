// Asks the nodes which of them can hold floating addresses, and whether another host replies to ARP requests for them.
import { z } from 'zod'
import { isIp } from '../../../base/ip.ts'
import { IMPEDIMENT_KINDS } from '../../../cluster/floating/fitness.ts'
import { FLOATING_ADDRESSES_MAX } from '../../../cluster/floating/rows.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { type Answers, namedNodes, NodeQueries } from '../node-queries.ts'
import type { Needs } from '../parts.ts'
import type { FloatingHolder } from './holder.ts'
import { isObstacle, type LanDevice } from './place.ts'
import { probeLink } from './probe.ts'

type Parts = Needs<'config' | 'clock' | 'handlers' | 'state'> & Readonly<{ holder: FloatingHolder }>

const SUBJECT = 'floating-addresses'

/** `probes`: `held` for the addresses that the node holds. */
const questionShape = z.object({
  addresses: z.array(z.string().refine(isIp)).max(FLOATING_ADDRESSES_MAX),
  probes: z.enum(['none', 'held', 'all']),
})
type Question = z.output<typeof questionShape>

const reportShape = z.object({
  node: z.string(),
  id: z.string(),
  addresses: z.array(z.object({
    address: z.string(),
    obstacle: z.object({ kind: z.enum(['down', 'elsewhere', 'taken']), text: z.string() }).nullable(),
    /** An older node reports none. */
    impediments: z.array(z.object({ kind: z.enum(IMPEDIMENT_KINDS), text: z.string(), isOutage: z.boolean() })).default(
      [],
    ),
    /** The MAC of another host that responds for it. */
    otherHost: z.string().nullable(),
  })),
})
export type NodeReport = z.output<typeof reportShape>

export class Survey {
  readonly #parts: Parts
  readonly #queries = new NodeQueries(SUBJECT, async () => reportShape)

  constructor(parts: Parts) {
    this.#parts = parts
    parts.handlers.observe(SUBJECT, body => this.#report(questionShape.parse(body)))
  }

  /** On a worker, only this node. */
  async ofAll(link: ClusterLink, question: Question): Promise<Answers<NodeReport>> {
    return this.#queries.all(link, await this.#report(question), question)
  }

  async ofNode(link: ClusterLink, id: string, question: Question): Promise<Answers<NodeReport>> {
    if (id === link.nodeId) return { nodes: [await this.#report(question)], notes: [] }
    const node = namedNodes(link.records).find(one => one.id === id) ?? { id, name: id, isHere: false }
    return this.#queries.one(link, node, question)
  }

  stop(): void {
    this.#queries.stop()
  }

  async #report({ addresses, probes }: Question): Promise<NodeReport> {
    const { clock, config, holder, state } = this.#parts
    const id = state.link?.nodeId ?? ''
    // No notification follows a new on-link route.
    if (probes === 'none' && addresses.some(address => isObstacle(holder.placeOf(address))))
      await holder.refreshPlaces()
    const places = addresses.map(address => ({ address, place: holder.placeOf(address) }))
    const probed = places.flatMap(({ address, place }): { address: string; device: LanDevice }[] =>
      !isObstacle(place) && (probes === 'all' || (probes === 'held' && holder.holderOf(address) === id))
        ? [{ address, device: place }] : []
    )
    const found = await Promise.all([...Map.groupBy(probed, ({ device }) => device.index).values()]
      .map(group => probeLink(clock, group[0]!.device, group.map(({ address }) => address), holder.macs)))
    const others = new Map(found.flatMap(macs => [...macs]))
    return { node: config.node.name, id,
      addresses: places.map(({ address, place }) => ({ address, obstacle: isObstacle(place) ? place : null,
        impediments: holder.impedimentsOf(address).map(({ isOutage, kind, text }) => ({ kind, text, isOutage })),
        otherHost: others.get(address) ?? null })
      ) }
  }
}
