// Published ports that this node should serve and does not, and why.
import { until } from '../../../../base/until.ts'
import { INGRESS_NETWORK } from '../../../../cluster/networks/subnets.ts'
import { shortList } from '../../../../cluster/services/placement/minority.ts'
import { accepts, type PortConflict, portLabel } from '../../../../cluster/services/spec/port-claims.ts'
import { isInUserNamespace } from '../../../../kernel/namespace/user-namespace.ts'
import { heldPorts } from '../../../../kernel/socket/port-holders.ts'
import { lacksIngressAddress } from '../../../network/networks/free-addresses.ts'
import { portConflictsOf, servedFacts, tasksOf } from '../../../store/records/facts.ts'
import { networkIdOf } from '../../../store/records/shapes.ts'
import { type Check, described, type DoctorParts, findingsOf, type Problem } from '../check.ts'

const NAME = 'ports'
/** How long a changed service, or a node that has joined, has to set up a port, unless an attempt has failed. */
const SETUP_MS = 30_000
const RECHECK = { pollMs: 200, timeoutMs: 5000 }

type Parts = Pick<DoctorParts, 'clock' | 'history' | 'ingress' | 'state'>

export const ports: Check = {
  ...described(NAME),
  run: async (parts, signal) => {
    const unserved = await unservedProblems(parts, signal)
    const { refused } = parts.ingress.ports
    // The ports are retried only every 10 seconds, so the program may have exited since.
    const held = new Set(refused.size === 0 ? [] : heldPorts().map(({ port, protocol }) => `${port}/${protocol}`))
    const inUse = [...refused].filter(([label]) => held.has(label.slice(label.lastIndexOf(':') + 1)))
      .map(([label, holder]) => ({
        text: `published port ${label} is in use by ${holder}: the service is unreachable on this node`
          + (label.startsWith('[') ? ' over IPv6' : ''),
        mend: stopText(holder),
      }))
    const { link } = parts.state
    return findingsOf(NAME, parts, [...unserved, ...inUse, ...ipv6Problems(parts.ingress.ipv6Problem),
      ...conflictProblems(link === null ? [] : portConflictsOf(link.records))])
  },
}

export async function unservedProblems(parts: Parts, signal: AbortSignal): Promise<Problem[]> {
  let ports = unservedPorts(parts)
  if (ports.length === 0) return []
  await until(parts.clock, () => {
    const current = new Set(unservedPorts(parts))
    ports = ports.filter(port => current.has(port))
    return ports.length === 0
  }, { ...RECHECK, signal })
  signal.throwIfAborted()
  if (ports.length === 0) return []
  const { failure } = parts.ingress
  return [{
    text: `this node does not serve ${shortList(ports)}${failure === null ? '' : `: ${failure}`}`,
    mend: failure === null ? 'tapmesh report   # attach the file to a bug report\nsystemctl restart tapmesh'
      : 'tapmesh host plan   # shows what the ports need; the daemon retries until the cause is fixed',
  }]
}

/**
 * Each as "port 8080/tcp of service web". Ports on a single address are left out, which the node may lack by design, and
 * so are those with a cause that is reported elsewhere: another holder, or a missing ingress address.
 */
function unservedPorts({ clock, history, ingress, state }: Parts): string[] {
  const { host, link, taps } = state
  if (link === null || !link.replica.may('run tasks') || lacksIngressAddress(link)) return []
  const { nodeId, records } = link
  const isSettled = (sinceMs: number): boolean => ingress.failure !== null || clock.wallMs() - sinceMs > SETUP_MS
  const hasDevice = host !== null && taps.has(host.portId)
  const served = new Set(hasDevice ? ingress.published.map(portLabel) : [])
  const runningHere = new Set([...tasksOf(records, nodeId).values()]
    .flatMap(task => task.state === 'running' && isSettled(task.stateAt) ? task.service : []))
  const ingressId = networkIdOf(INGRESS_NETWORK)
  const missing = servedFacts(records).flatMap(({ id, spec, vips }) => {
    if (spec.task.hostNetwork === true || !isSettled(records.facts.rows.get(id)!.updatedAt)) return []
    return spec.ports
      .filter(port => port.hostIp === undefined && accepts(port, 4))
      .filter(({ mode }) => mode === 'host' ? runningHere.has(id) : vips.has(ingressId))
      .map(portLabel)
      .filter(label => !served.has(label) && !ingress.ports.refused.has(label))
      .map(label => `port ${label} of service ${spec.name}`)
  })
  if (missing.length === 0 || ingress.failure !== null) return missing
  const isNew = history.growth() === null || !isSettled(Date.parse(records.nodes.get(nodeId)?.joinedAt ?? ''))
  return isNew ? [] : missing
}

function ipv6Problems(problem: string | null): Problem[] {
  // IPv4 fails there too, which the check of the rules explains.
  if (problem?.includes('not permitted') === true && isInUserNamespace()) return []
  return problem === null ? [] : [{ text: `published ports are not reachable over IPv6: ${problem}`,
    mend: 'fix the cause, or publish the ports with family=ipv4' }]
}

/** One for each pair of services, however many ports overlap. */
export function conflictProblems(conflicts: readonly PortConflict[]): Problem[] {
  return [...Map.groupBy(conflicts, ({ holder, service }) => `${service} ${holder}`).values()].map(all => {
    const { holder, port, service } = all[0]!
    const more = all.length > 1 ? ` (and ${all.length - 1} more)` : ''
    return {
      text: `port ${portLabel(port)}${more} of service "${service}" is not served: `
        + `service "${holder}" also publishes it`,
      mend: `publish "${service}" on another port or address, or remove one of the services`,
    }
  })
}

/** @param holder "nginx (pid 812)" */
export function stopText(holder: string): string {
  const pids = [...holder.matchAll(/\(pid (\d+)\)/g)].map(([, pid]) => pid)
  return pids.length === 0 ? 'stop that process, or publish another port'
    : `kill ${pids.join(' ')}   # or publish another port`
}
