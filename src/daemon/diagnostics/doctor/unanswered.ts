// Why a node that counts as ready has not sent its findings.
import { hostOf } from '../../../cluster/mesh/address.ts'
import type { NodeView } from '../../orchestrator/membership/views.ts'
import type { DoctorParts, Problem } from './check.ts'
import { isHeard, responsivenessIn, responsivenessOf, stalledProblem } from './responsiveness.ts'

type Parts = Pick<DoctorParts, 'clock' | 'cluster' | 'config' | 'history' | 'state'>
type Failure = Readonly<{ error: unknown; hasGreeted: boolean; isSelfLate: boolean }>

export function notRunningProblem(name: string, address: string): Problem {
  return { node: name, text: `the daemon is not running, but host ${address} is reachable`,
    mend: `systemctl start tapmesh   # on ${name}` }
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
  return found === 'refused' ? notRunningProblem(name, address)
    : { node: name, text: `${address} has stopped responding`, mend: `check that ${name} is running and connected` }
}

function hasTimedOut(error: unknown): boolean {
  return (error as { facts: Readonly<Record<string, unknown>> }).facts['hasTimedOut'] === true
}
