// Traffic as it is asked for: of this node, of another one, or of all.
import { ConflictError } from '../../../base/errors.ts'
import { findNamed } from '../../../base/ids.ts'
import { settlesWithin } from '../../../base/promises.ts'
import { RpcSession } from '../../../cluster/rpc/session.ts'
import type { Needs } from '../../network/parts.ts'
import { type ClusterLink, notInCluster } from '../../store/records/link.ts'
import type { ClusterRecords } from '../../store/records/records.ts'
import { nodeTraffic } from './traffic.ts'
import type { NodeTrafficView, TrafficControl, TrafficView } from './views.ts'

type Parts = Needs<'config' | 'handlers' | 'state' | 'plane'>

const SUBJECT = 'traffic'
/** A node that does not respond must not delay the view of all nodes for longer. */
export const ANSWER_MS = 3000

type SessionOf = (link: ClusterLink, nodeId: string) => RpcSession
type NamedNode = Readonly<{ id: string; name: string; isHere: boolean }>

/** `stop` ends the connections to other nodes. */
export function makeTraffic(parts: Parts): TrafficControl & { stop(): void } {
  const closing = new AbortController()
  /** By node row, so that a session does not outlive its node or this membership. */
  const sessions = new WeakMap<object, RpcSession>()
  const sessionOf: SessionOf = (link, nodeId) => {
    const row = link.records.nodes.get(nodeId)!
    if (!sessions.has(row)) sessions.set(row, new RpcSession(link.rpc, nodeId, closing.signal))
    return sessions.get(row)!
  }
  parts.handlers.observe(SUBJECT, async () => nodeTraffic(parts))
  return {
    stop: () => closing.abort(),
    read: async which => {
      const { link } = parts.state
      const own = parts.config.node.name
      if (which === 'self' || which === own || which === link?.nodeId) return { nodes: [nodeTraffic(parts)], notes: [] }
      if (which === 'all') return allTraffic(parts, link, sessionOf)
      if (link === null) throw notInCluster()
      const node = findNamed('node', namedNodes(link.records), which)
      link.checkManager('query the traffic of other nodes')
      const { nodes, notes } = await trafficOf(link, sessionOf, node)
      if (nodes.length === 0) throw new ConflictError(notes.join('; '))
      return { nodes, notes }
    },
  }
}

async function allTraffic(parts: Parts, link: ClusterLink | null, sessionOf: SessionOf): Promise<TrafficView> {
  const own = nodeTraffic(parts)
  if (link === null) return { nodes: [own], notes: [] }
  if (!link.isManager) {
    return { nodes: [own], notes: ['only this worker node is shown; run the command on a manager to see all nodes'] }
  }
  const others = namedNodes(link.records).filter(({ id }) => id !== link.nodeId)
    .sort((a, b) => a.name < b.name ? -1 : 1)
  const answers = await Promise.all(others.map(node => trafficOf(link, sessionOf, node)))
  return { nodes: [own, ...answers.flatMap(({ nodes }) => nodes)], notes: answers.flatMap(({ notes }) => notes) }
}

function namedNodes(records: ClusterRecords): NamedNode[] {
  return [...records.nodes].map(([id, { hidden, name }]) => ({ id, name, isHere: !hidden }))
}

/** Of one other node; why it is missing where it cannot be asked. */
async function trafficOf(link: ClusterLink, sessionOf: SessionOf, { id, isHere, name }: NamedNode,
): Promise<TrafficView> {
  if (!isHere) return { nodes: [], notes: [`no data from ${name}: the node is down`] }
  try {
    const session = sessionOf(link, id)
    const answer = session.request(line => line.observe(SUBJECT, {}))
    if (!await settlesWithin(answer, ANSWER_MS, link.rpc.clock)) {
      session.disconnect()
      throw new Error(`no response within ${ANSWER_MS / 1000} s`)
    }
    return { nodes: [{ ...await readAnswer(await answer), node: name }], notes: [] }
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
