// How the gateway network of a node is shown: among its networks as Docker shows docker_gwbridge,
// and in `status` with the reason when tasks do not get out.
import { ConflictError } from '../../../base/errors.ts'
import { HOSTNAME_DIGITS } from '../../../base/ids.ts'
import { parsePrefix } from '../../../base/ip.ts'
import { plural } from '../../../base/text.ts'
import type { NetworkRecord, PlugRecord, TaskRecord, WayOutRecord } from '../../store/state.ts'
import type { NetworkView } from '../networks/views.ts'
import type { Needs } from '../parts.ts'
import { WAY_OUT_MTU_OCTETS } from './devices.ts'
import { GATEWAY_DEVICE } from '../host/names.ts'
import type { Egress } from './egress.ts'
import { leadOutsideByIpv6 } from '../endpoints/outside.ts'
import { address6Of, gateway6Of, gatewayOf } from '../networks/gateway-subnet.ts'
import type { PlugView, WayOutView } from './views.ts'

type Parts = Needs<'config' | 'state'>

/** As Docker's docker_gwbridge, but ours. No other network may have the name. */
const GATEWAY_NETWORK = 'tapmesh_gwbridge'
/** It is found by this name, too, unless a network has it. */
const DOCKER_NAME = 'docker_gwbridge'
const PREFIX6 = 64

/** @param obstacles what the host keeps from getting through */
export function wayOutView({ config, state }: Parts, egress: Egress,
  obstacles: readonly Readonly<{ hinders: string; ipv6?: true | undefined; reason: string }>[]): WayOutView {
  const tasks = state.tasks.list().filter(task => task.wayOut !== null).length
  const tasks6 = state.tasks.list().filter(task => egress.hasIpv6(task)).length
  const blocked = (ipv6: true | undefined): string | null =>
    obstacles.find(one => one.hinders === 'way out' && one.ipv6 === ipv6)?.reason ?? null
  const reason = egress.problem(4) ?? blocked(undefined)
  const notice = noticeOf(egress.isPublic, tasks - tasks6, tasks6)
  const isOff = !config.wayOut.enabled && tasks === 0
  return {
    state: isOff ? 'off' : reason === null ? 'open' : 'closed',
    reason,
    subnet: state.wayOut?.subnet ?? null,
    gateway: state.wayOut === null ? null : gatewayOf(state.wayOut).address,
    device: GATEWAY_DEVICE,
    tasks,
    opened: [...state.wayOut?.opened ?? []],
    ...tasks6 > 0 && state.wayOut !== null
      && { ipv6: ipv6View(state, state.wayOut, tasks6, egress.problem(6) ?? blocked(true)) },
    ...notice !== null && egress.problem(6) === null && { notice },
  }
}

function ipv6View({ ipv6Forwarding }: Parts['state'], wayOut: WayOutRecord, tasks: number, reason: string | null,
): NonNullable<WayOutView['ipv6']> {
  const { address: gateway, subnet } = gateway6Of(wayOut)
  return { state: reason === null ? 'open' : 'closed', reason, subnet, gateway, tasks,
    opened: ipv6Forwarding?.isGlobal === true ? ['all'] : [...ipv6Forwarding?.opened ?? []] }
}

function noticeOf(isPublic: Egress['isPublic'], ipv4Tasks: number, dualStackTasks: number): string | null {
  if (!isPublic[6]) {
    return dualStackTasks === 0 ? null : 'this host has no IPv6 default route, so tasks reach only private IPv6 addresses'
  }
  return isPublic[4] || ipv4Tasks === 0 ? null : `this host has no IPv4 default route, so ${plural(ipv4Tasks, 'task')} `
    + 'without IPv6 cannot reach the internet; use a network created with --ipv6'
}

/** @param networks of the task */
export function plugView(plug: PlugRecord, wayOut: WayOutRecord, networks: readonly NetworkRecord[]): PlugView {
  return {
    ...plug,
    network: GATEWAY_NETWORK,
    prefix: parsePrefix(wayOut.subnet).length,
    gateway: gatewayOf(wayOut).address,
    ...wayOut.hasIpv6 === true && leadOutsideByIpv6(networks)
      && { address6: address6Of(wayOut, plug.address), prefix6: PREFIX6, gateway6: gateway6Of(wayOut).address },
    mtu: WAY_OUT_MTU_OCTETS,
  }
}

/** The gateway network, if it is there. */
export function gatewayNetworks({ state }: Parts): NetworkView[] {
  const { tasks, wayOut } = state
  if (wayOut === null || !wayOut.isStanding) return []
  return [{
    id: wayOut.id,
    name: GATEWAY_NETWORK,
    driver: 'bridge',
    scope: 'local',
    createdAt: wayOut.createdAt,
    subnet: wayOut.subnet,
    gateway: gatewayOf(wayOut).address,
    ...wayOut.hasIpv6 === true && { subnet6: gateway6Of(wayOut).subnet, gateway6: gateway6Of(wayOut).address },
    vni: 0,
    mtu: WAY_OUT_MTU_OCTETS,
    labels: {},
    attachable: false,
    internal: false,
    ingress: false,
    skipped: [],
    endpoints: tasks.list().flatMap(task => task.wayOut === null ? [] : [containerOf(state, task, wayOut)]),
    peers: [],
    vteps: [],
  }]
}

/** Docker's names for what stands in this network. */
function containerOf(state: Parts['state'], task: TaskRecord, wayOut: WayOutRecord): NetworkView['endpoints'][number] {
  const networks = task.endpoints.flatMap(({ network }) => state.networks.get(network) ?? [])
  const { gateway: _, gateway6: __, device: ___, ...shown } = plugView(task.wayOut!, wayOut, networks)
  return { ...shown, task: `gateway_${task.id.slice(0, HOSTNAME_DIGITS)}`, taskId: task.id,
    ipv6: '', promiscuous: false }
}

/** The gateway network when it is what `which` names: its name, its id, or twelve digits of it. */
export function gatewayNetwork(parts: Parts, which: string): NetworkView | undefined {
  const isDockers = which === DOCKER_NAME && !parts.state.networks.list().some(({ name }) => name === which)
  return gatewayNetworks(parts).find(({ id, name }) => name === which || isDockers
    || (which.length >= HOSTNAME_DIGITS && id.startsWith(which)))
}

/** @throws ConflictError when a network of people would have this name */
export function checkNetworkName(name: string): void {
  if (name !== GATEWAY_NETWORK) return
  throw new ConflictError(
    `the network name "${name}" is reserved for the egress network; choose another name`, { name })
}

/** @throws ConflictError for the one network that belongs to the node itself */
export function checkNotGateway(parts: Parts, which: string, action: 'removed' | 'exposed' | 'hidden'): void {
  const network = gatewayNetwork(parts, which)
  if (network === undefined) return
  const next = action === 'exposed' ? 'it carries only egress, so run `tapmesh network expose` for an overlay network'
    : 'to disable it, set egress.enabled: false in the configuration file'
  throw new ConflictError(`"${network.name}" is a pre-defined network and cannot be ${action}; ${next}`,
    { network: network.name })
}
