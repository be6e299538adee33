// Traffic as it is asked for: of this node, of another one, or of all.
import type { Clock } from '../../base/clock.ts'
import { ConflictError } from '../../base/errors.ts'
import { findNamed } from '../../base/ids.ts'
import type { Core } from '../core.ts'
import { type ClusterLink, notInCluster } from '../records/link.ts'
import type { ClusterRecords } from '../records/records.ts'
import { NodeLines } from './node-lines.ts'
import { nodeTraffic } from './traffic.ts'
import type { NodeTrafficView, TrafficControl, TrafficView } from './views.ts'

const SUBJECT = 'traffic'

type Parts = Readonly<{ core: Core; clock: Clock; version: string }>
type NamedNode = Readonly<{ id: string; name: string; isHere: boolean }>

/** `close` ends the connections to other nodes. */
export function makeTraffic({ clock, core, version }: Parts): TrafficControl & { close(): void } {
  const lines = new NodeLines(clock, version)
  core.observers.set(SUBJECT, async () => nodeTraffic(core))
  return {
    close: () => lines.close(),
    read: async which => {
      const { link } = core
      const own = core.config.node.name
      if (which === 'self' || which === own || which === link?.nodeId) return { nodes: [nodeTraffic(core)], notes: [] }
      if (which === 'all') return link === null ? { nodes: [nodeTraffic(core)], notes: [] } : allTraffic(core, link, lines)
      if (link === null) throw notInCluster()
      const node = findNamed('node', namedNodes(link.records), which)
      link.checkManager('query the traffic of other nodes')
      const { nodes, notes } = await trafficOf(link, lines, node)
      if (nodes.length === 0) throw new ConflictError(notes.join('; '))
      return { nodes, notes }
    },
  }
}

async function allTraffic(core: Core, link: ClusterLink, lines: NodeLines): Promise<TrafficView> {
  const own = nodeTraffic(core)
  if (!link.isManager) {
    return { nodes: [own], notes: ['only this worker node is shown; run the command on a manager to see all nodes'] }
  }
  const others = namedNodes(link.records).filter(({ id }) => id !== link.nodeId)
    .sort((a, b) => a.name < b.name ? -1 : 1)
  const answers = await Promise.all(others.map(node => trafficOf(link, lines, node)))
  return { nodes: [own, ...answers.flatMap(({ nodes }) => nodes)], notes: answers.flatMap(({ notes }) => notes) }
}

function namedNodes(records: ClusterRecords): NamedNode[] {
  return [...records.nodes].map(([id, { hidden, name }]) => ({ id, name, isHere: !hidden }))
}

/** Of one other node; why it is missing where it cannot be asked. */
async function trafficOf(link: ClusterLink, lines: NodeLines, { id, isHere, name }: NamedNode): Promise<TrafficView> {
  if (!isHere) return { nodes: [], notes: [`no data from ${name}: the node is down`] }
  try {
    const answer = await lines.ask(link, id, SUBJECT, {})
    return { nodes: [{ ...await readAnswer(answer), node: name }], notes: [] }
  } catch (error) {
    return { nodes: [], notes: [`no data from ${name}: ${(error as Error).message}`] }
  }
}

async function readAnswer(answer: unknown): Promise<NodeTrafficView> {
  const { nodeTrafficShape } = await import('./shapes.ts')
  const { data, success } = nodeTrafficShape.safeParse(answer)
  if (success) return data
  throw new Error('invalid response')
}
