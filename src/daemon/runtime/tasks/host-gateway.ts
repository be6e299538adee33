// Resolves "host-gateway" in --host to the addresses at which a task reaches the servers of its own node.
import { UsageError } from '../../../base/errors.ts'
import type { ServiceSpec } from '../../../cluster/services/rows.ts'
import { isIpv6Enabled } from '../../../kernel/device/ipv6-settings.ts'
import { leadOutside, leadOutsideByIpv6 } from '../../network/endpoints/outside.ts'
import { gateway6Of, gatewayOf } from '../../network/networks/gateway-subnet.ts'
import type { Needs } from '../../network/parts.ts'
import type { TaskRecord } from '../../store/state.ts'
import type { TaskSpec } from './views.ts'

const SUFFIX = ':host-gateway'

/** The task's entries as "NAME:ADDRESS". A name for the node is left out while the task cannot reach the node. */
export function resolveHosts(parts: Needs<'state'>, task: TaskRecord): string[] {
  return (task.hosts ?? []).flatMap(entry =>
    entry.endsWith(SUFFIX)
      ? nodeAddresses(parts, task).map(address => `${entry.slice(0, -SUFFIX.length)}:${address}`)
      : entry
  )
}

function nodeAddresses({ state }: Needs<'state'>, task: TaskRecord): string[] {
  // Not ::1, which clients would prefer although many servers listen only on 0.0.0.0.
  if (task.hostNetwork === true) return ['127.0.0.1']
  if (task.wayOut === null || state.wayOut === null) return []
  const networks = task.endpoints.filter(({ noIpv6 }) => noIpv6 === undefined)
    .flatMap(({ network }) => state.networks.get(network) ?? [])
  const hasIpv6 = leadOutsideByIpv6(networks) && isIpv6Enabled()
  return [gatewayOf(state.wayOut).address, ...hasIpv6 ? [gateway6Of(state.wayOut).address] : []]
}

/**
 * For a new task without an egress interface. That of a service starts anyway, because stack files often give the same
 * entries to all their services, including those on internal networks.
 * @throws UsageError
 */
export function checkHostsWithoutEgress({ log }: Needs<'log'>, { hostNetwork, hosts, name, service }: TaskSpec): void {
  const entry = hosts?.find(one => one.endsWith(SUFFIX))
  if (entry === undefined || hostNetwork === true) return
  const reason = 'the task has no egress, so it cannot reach its node; attach a network that is not internal, and '
    + 'check the setting egress.enabled'
  if (service == null) throw new UsageError(`cannot add host ${entry}: ${reason}`)
  log.warn({ task: name, entry }, `host-gateway is left out of /etc/hosts: ${reason}`)
}

/** A warning for the user who deploys a service whose networks leave it without egress. */
export function hostGatewayWarnings(
  { name, task }: ServiceSpec,
  networks: ReadonlyMap<string, Readonly<{ internal: boolean; vni: number }>>,
): string[] {
  const entry = task.hosts?.find(one => one.endsWith(SUFFIX))
  const attached = task.networks.flatMap(({ id }) => networks.get(id) ?? [])
  if (entry === undefined || attached.length === 0 || leadOutside(attached)) return []
  return [`service ${name} has only internal networks, so its tasks cannot reach their node and ${entry} is left out `
    + 'of /etc/hosts; attach a network that is not internal, or remove the entry']
}
