// The routes that lead from a task to its egress interface, and whether the task has taken them over.
import type { Family } from '../../../base/ip.ts'
import { linkByName } from '../../../kernel/netlink/link.ts'
import { deleteRoute, MAIN_TABLE, putRoute, type Route, routes } from '../../../kernel/netlink/route.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import { withRtnetlink } from '../../../overlay/interfaces.ts'
import { IPV6_MTU_MIN_OCTETS } from '../../../wire/ipv6.ts'
import type { Applied } from '../endpoints/applied.ts'
import { DEFAULT_ROUTES } from '../endpoints/destinations.ts'
import { INGRESS_TABLE } from '../endpoints/ingress-routes.ts'
import { PRIVATE_RANGES } from '../host/routes.ts'

/** A network of the task that is as wide as a private range keeps its own route. */
const PRIVATE_METRIC = 2048
/** In place of the interface's index: the task has changed the routes, so no later interface gets any either. */
const CHANGED = 'changed'

/** What a task routes to its host: every address, only the private ranges, or nothing new. */
export type Reach = 'all' | 'private' | 'none'
/** @param device the index of the egress interface */
type Hop = Readonly<{ device: number; gateway: string; family: Family }>

const settingOf = (family: Family): string => `egress${family}`

const isOver = ({ device, gateway }: Hop, route: Route): boolean =>
  route.table === MAIN_TABLE && route.device === device && route.gateway === gateway

/** Sets the routes, unless the task has deleted or replaced them. They follow `reach` for as long as it has not. */
export async function setRoutes(rt: Rtnetlink, hop: Hop, reach: Reach, applied: Applied, mtu?: number): Promise<void> {
  const { device, family, gateway } = hop
  if (reach === 'none' && applied.get(settingOf(family)) === undefined) return
  const listed = await routes(rt, family)
  if (noteChange(listed, hop, applied) || reach === 'none') return
  const find = (wanted: { destination: string }): Route | undefined =>
    listed.find(route => route.destination === wanted.destination && isOver(hop, route))
  const all = [{ destination: DEFAULT_ROUTES[family], device, gateway }]
  const some = PRIVATE_RANGES[family].map(destination => ({ destination, device, gateway, metric: PRIVATE_METRIC }))
  const [wanted, unwanted] = reach === 'all' ? [all, some] : [some, all]
  const mtuSetting = `${settingOf(family)}Mtu`
  // The task may narrow its routes. An earlier release recorded no MTU, and set only those that IPv6 cannot have.
  const isTasksOwn = (found = 0): boolean =>
    applied.isSelfManaged && found >= IPV6_MTU_MIN_OCTETS
    && found < (mtu ?? Infinity) && String(found) !== applied.get(mtuSetting)
  // One of the two sets is complete at every step, so an interrupted change does not look like the task's.
  for (const route of wanted) {
    const found = find(route)
    if (found === undefined || (found.mtu !== mtu && !isTasksOwn(found.mtu))) await putRoute(rt, { ...route, mtu })
  }
  for (const route of unwanted) if (find(route) !== undefined) await deleteRoute(rt, route)
  applied.set(settingOf(family), String(device))
  if (mtu === undefined) applied.forget(mtuSetting)
  else applied.set(mtuSetting, String(mtu))
}

export async function removeRoutes(rt: Rtnetlink, hop: Hop): Promise<void> {
  for (const route of await routes(rt, hop.family)) if (isOver(hop, route)) await deleteRoute(rt, route)
}

/** Call it before the daemon itself removes the routes, so that their absence is not taken for the task's choice. */
export async function releaseRoutes(netns: string, name: string, { family, gateway }: Omit<Hop, 'device'>,
  applied: Applied): Promise<void> {
  if ((applied.get(settingOf(family)) ?? CHANGED) === CHANGED) return
  await withRtnetlink(netns, async rt => {
    const link = await linkByName(rt, name)
    if (link !== null && noteChange(await routes(rt, family), { device: link.index, family, gateway }, applied)) return
    applied.forget(settingOf(family))
  })
}

/** Whether the namespace has a default route by another device than this one. */
export async function leadsElsewhere(netns: string, device: string, family: Family = 4): Promise<boolean> {
  return withRtnetlink(netns, async rt => {
    const own = (await linkByName(rt, device))?.index
    return (await routes(rt, family)).some(route =>
      route.destination === DEFAULT_ROUTES[family] && route.device !== own
    )
  })
}

/** Records whether the task has deleted the routes, or has a default route of its own. */
function noteChange(listed: readonly Route[], hop: Hop, applied: Applied): boolean {
  if (!applied.isSelfManaged) return false
  const { device, family } = hop
  const ours = listed.filter(route => isOver(hop, route))
  const isComplete = ours.some(({ destination }) => destination === DEFAULT_ROUTES[family])
    || PRIVATE_RANGES[family].every(range =>
      ours.some(({ destination, metric }) => destination === range && metric === PRIVATE_METRIC)
    )
  // OpenVPN adds two halves of the address space, and wg-quick a default route in a table of its own.
  const hasOwn = listed.some(route =>
    /\/[01]$/.test(route.destination) && route.table !== INGRESS_TABLE && !isOver(hop, route)
  )
  // IPv6 that arrives later must not lead around the route that the task has chosen for IPv4.
  const last = applied.get(settingOf(family)) ?? (applied.get(settingOf(4)) === CHANGED ? CHANGED : undefined)
  const isChanged = hasOwn || (!isComplete && (last === CHANGED || last === String(device)))
  if (isChanged) applied.set(settingOf(family), CHANGED)
  return isChanged
}
