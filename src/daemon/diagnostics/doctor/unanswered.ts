// Why a node that counts as ready has not sent its findings.
import { parseHostPort } from '../../../base/ip.ts'
import { hostOf } from '../../../cluster/mesh/address.ts'
import type { NodeView } from '../../orchestrator/membership/views.ts'
import type { DoctorParts, Problem } from './check.ts'
import { isHeard, responsivenessIn, responsivenessOf, stalledProblem } from './responsiveness.ts'

type Parts = Pick<DoctorParts, 'clock' | 'cluster' | 'config' | 'history' | 'state'>
type Failure = Readonly<{ error: unknown; hasGreeted: boolean; isSelfLate: boolean }>

/**
 * For a node whose host refuses connections at `mesh`, its last known gossip address. If that has another port than
 * this node, the cluster may be changing mesh.port, and the daemon may be running.
 */
export function refusedProblem(name: string, mesh: string, ownPort: number): Problem {
  const { host, port } = parseHostPort(mesh, ownPort)
  const start = `systemctl start tapmesh   # on ${name}`
  if (port === ownPort) {
    return { node: name, text: `the daemon is not running, but host ${host} is reachable`, mend: start }
  }
  return {
    node: name,
    text: `nothing listens on TCP port ${port} of ${host}: the daemon has stopped, or its mesh.port has changed`,
    mend: `${start}\nif it is running, set mesh.port to ${ownPort} there too, restart it, and allow TCP and UDP port `
      + `${ownPort} between the nodes`,
  }
}

/** Null if the node has rejected the request, or has left or restarted meanwhile. */
export async function unansweredProblem(parts: Parts, node: NodeView, { error, hasGreeted, isSelfLate }: Failure,
  signal: AbortSignal): Promise<Problem | null> {
  const { id, mesh, name } = node
  let found = responsivenessIn(error)
  if (found === 'prompt' || signal.aborted) return null
  const hasGossip = await isHeard(parts, id, signal)
  // A connection also ends early when a daemon restarts.
  if (!hasTimedOut(error)) found = await responsivenessOf(parts, id, signal)
  const status = parts.state.link === null ? undefined : parts.cluster.nodes().find(one => one.id === id)?.status
  if (found === 'prompt' || status === undefined || status === 'Restarting') return null

  const [address, port, self] = [hostOf(mesh), mesh.split(':').at(-1), parts.config.node.name]
  const isLagging = isSelfLate || parts.state.link?.laggingPeers.includes(name) === true
  if (found === 'stalled' && hasGossip && !isLagging) {
    return hasGreeted
      ? { node: name, text: 'the daemon is running, but does not finish its checks',
        mend: `tapmesh doctor   # on ${name}; also check its disk and its load` }
      : { node: name, text: `gossip arrives, but connections from ${self} to TCP port ${port} hang once they are open`,
        mend: `check the MTU of the path between ${self} and ${name}: large packets may be lost` }
  }
  if (found === 'stalled' || isSelfLate) return stalledProblem(parts, node, isSelfLate)
  if (hasGossip) {
    return { node: `${self} → ${name}`,
      text: `TCP port ${port} is blocked, although gossip arrives: large updates, secrets and logs are not transferred`,
      mend: `allow TCP port ${port} from ${self} on ${name}` }
  }
  return found === 'refused' ? refusedProblem(name, mesh, parts.config.mesh.port)
    : { node: name, text: `${address} has stopped responding`, mend: `check that ${name} is running and connected` }
}

function hasTimedOut(error: unknown): boolean {
  return (error as { facts: Readonly<Record<string, unknown>> }).facts['hasTimedOut'] === true
}
