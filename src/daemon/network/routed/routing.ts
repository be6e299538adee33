// The routes of routed tasks, which disappear with their devices. feature.ts has the rules that select their tables.
import { hostPrefix } from '../endpoints/destinations.ts'
import { LOCAL_TASKS_TABLE } from '../host/names.ts'
import { EINVAL } from '../../../kernel/constants.ts'
import { ignoring } from '../../../kernel/node-error.ts'
import { putRoute } from '../../../kernel/netlink/route.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import type { EndpointRecord, NetworkRecord } from '../../store/state.ts'

export const tableOf = ({ slot }: Pick<EndpointRecord, 'slot'>): number => LOCAL_TASKS_TABLE + 1 + slot

/** With the gateway as next hop, the host needs only one neighbor entry on the TAP: see path/router.ts. */
export async function routeToTap(host: Rtnetlink, device: number, endpoint: EndpointRecord,
  { gateway, subnet }: Pick<NetworkRecord, 'gateway' | 'subnet'>): Promise<void> {
  const table = tableOf(endpoint)
  await putRoute(host, { destination: hostPrefix(gateway), device, table })
  await putRoute(host, { destination: subnet, gateway, device, table })
}

/** @param source the host's address in the network. While no device has it, the kernel chooses another. */
export async function routeToTask(host: Rtnetlink, device: number, address: string,
  source: string | null | undefined): Promise<void> {
  const route = { destination: hostPrefix(address), device, table: LOCAL_TASKS_TABLE }
  if (await putRoute(host, { ...route, source }).catch(ignoring(EINVAL)) === null) await putRoute(host, route)
}
