// Ways between nodes that are open in one direction only, as the keep-alives of the mesh find them.
import { sleep } from '../../../../base/clock.ts'
import type { PeerView } from '../../../orchestrator/membership/views.ts'
import { type Check, described, findingsOf, IN_NO_CLUSTER } from '../check.ts'

const NAME = 'gossip'
/** A machine that is busy is not heard for a moment. */
const LASTING_MS = 3000
const LOOK_MS = 300

export const gossip: Check = {
  ...described(NAME),
  run: async (parts, signal) => {
    const { cluster, config, state } = parts
    if (state.link === null) return IN_NO_CLUSTER
    const endMs = parts.clock.nowMs() + LASTING_MS
    let doubted = doubtsOf(cluster.peers())
    while (doubted.size > 0 && parts.clock.nowMs() < endMs) {
      await sleep(parts.clock, LOOK_MS, signal)
      signal.throwIfAborted()
      const now = doubtsOf(cluster.peers())
      doubted = new Map([...doubted].filter(([name, reason]) => now.get(name) === reason))
    }
    for (const { name, status } of cluster.nodes()) if (status === 'Restarting') doubted.delete(name)
    const self = config.node.name
    return findingsOf(NAME, parts, [...doubted].map(([peer, reason]) => {
      const [from, to] = reason === 'silent' ? [peer, self] : [self, peer]
      const port = config.mesh.port
      // Both ends say the same, so that it is told once.
      return { node: `${from} → ${to}`, text: `gossip to UDP port ${port} does not arrive`,
        mend: `allow UDP port ${port} from ${from} on ${to}` }
    }))
  },
}

function doubtsOf(peers: readonly PeerView[]): Map<string, string> {
  return new Map(peers.filter(({ doubtful, reason, state }) =>
    doubtful && state === 'alive' && (reason === 'silent' || reason === 'deaf')).map(({ name, reason }) => [name, reason]))
}
