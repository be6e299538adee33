// Traffic as it is asked for: of this node, of another one, or of all.
import { ConflictError } from '../../../base/errors.ts'
import { findNamed } from '../../../base/ids.ts'
import { namedNodes, NodeQueries } from '../../network/node-queries.ts'
import type { Needs } from '../../network/parts.ts'
import { notInCluster } from '../../store/records/link.ts'
import { nodeTraffic } from './traffic.ts'
import type { NodeTrafficView, TrafficControl } from './views.ts'

type Parts = Needs<'config' | 'handlers' | 'state' | 'plane'>

const SUBJECT = 'traffic'

/** `stop` ends the connections to other nodes. */
export function makeTraffic(parts: Parts): TrafficControl & { stop(): void } {
  const queries = new NodeQueries<NodeTrafficView>(SUBJECT, async () => (await import('./shapes.ts')).nodeTrafficShape)
  parts.handlers.observe(SUBJECT, async () => nodeTraffic(parts))
  return {
    stop: () => queries.stop(),
    read: async which => {
      const { link } = parts.state
      const own = parts.config.node.name
      if (which === 'self' || which === own || which === link?.nodeId) return { nodes: [nodeTraffic(parts)], notes: [] }
      if (which === 'all') return queries.all(link, nodeTraffic(parts))
      if (link === null) throw notInCluster()
      const node = findNamed('node', namedNodes(link.records), which)
      link.checkManager('query the traffic of other nodes')
      const { nodes, notes } = await queries.one(link, node)
      if (nodes.length === 0) throw new ConflictError(notes.join('; '))
      return { nodes, notes }
    },
  }
}
