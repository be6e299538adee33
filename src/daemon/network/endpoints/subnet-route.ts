// The route to the subnet of a task's interface. The kernel creates it only when the interface comes up or gets its
// address. Without it, the task would send that subnet's traffic through its egress interface.
import { familyOf } from '../../../base/ip.ts'
import { deviceTowards, MAIN_TABLE, putRoute, routes } from '../../../kernel/netlink/route.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'

type Addresses = Readonly<{ address: string; gateway: string; subnet: string }>

/** IP6_RT_PRIO_ADDRCONF */
const SUBNET6_METRIC = 256

/** Call it when the link is up and has the address. A route by which the task has replaced it stays. */
export async function restoreSubnetRoute(rt: Rtnetlink, device: number,
  { address, gateway, subnet }: Addresses): Promise<void> {
  if (await deviceTowards(rt, gateway) === device) return // much cheaper than listing the routes
  const family = familyOf(address)
  if ((await routes(rt, family)).some(route => route.table === MAIN_TABLE && route.destination === subnet)) return
  // With a source, the kernel removes the route together with the address. An IPv6 address may still be tentative, and
  // then cannot be one.
  await putRoute(rt, { destination: subnet, device,
    ...family === 4 ? { source: address } : { metric: SUBNET6_METRIC } })
}
