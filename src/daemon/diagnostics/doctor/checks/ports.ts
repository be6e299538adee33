// Published ports that a host program or another service already uses.
import { type PortConflict, portLabel } from '../../../../cluster/services/spec/port-claims.ts'
import { isInUserNamespace } from '../../../../kernel/namespace/user-namespace.ts'
import { heldPorts } from '../../../../kernel/socket/port-holders.ts'
import { portConflictsOf } from '../../../store/records/facts.ts'
import { type Check, described, findingsOf, type Problem } from '../check.ts'

const NAME = 'ports'

export const ports: Check = {
  ...described(NAME),
  run: async parts => {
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
    return findingsOf(NAME, parts, [...inUse, ...ipv6Problems(parts.ingress.ipv6Problem),
      ...conflictProblems(link === null ? [] : portConflictsOf(link.records))])
  },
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
