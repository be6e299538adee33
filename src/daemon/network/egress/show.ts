// The state of egress in `status`, with the reason if it does not work.
import { plural } from '../../../base/text.ts'
import type { WayOutRecord } from '../../store/state.ts'
import { GATEWAY_DEVICE } from '../host/names.ts'
import { gateway6Of, gatewayOf } from '../networks/gateway-subnet.ts'
import type { Needs } from '../parts.ts'
import type { Egress } from './egress.ts'
import type { WayOutView } from './views.ts'

type Parts = Needs<'config' | 'state'>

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
