// Routes for multicast and broadcast in a task. Without them, packets of a program that names no interface follow the
// default route to the egress interface, where no other task listens.
import { VNI_INGRESS } from '../../../cluster/networks/subnets.ts'
import { linkByName } from '../../../kernel/netlink/link.ts'
import { putRoute } from '../../../kernel/netlink/route.ts'
import { withRtnetlink } from '../../../overlay/interfaces.ts'
import type { NodeState } from '../../store/node-state.ts'
import type { TaskRecord } from '../../store/state.ts'
import type { Applied } from './applied.ts'
import { netnsOf } from './endpoints.ts'

const DESTINATIONS = ['224.0.0.0/4', '255.255.255.255/32']
/** A route that the task adds itself has metric 0: it takes precedence, and is never replaced. */
const METRIC = 1000

/**
 * Routes both to the task's first network. Idempotent; the routes disappear with their device. A namespace that an
 * engine made is left alone, because it may have other interfaces for this traffic.
 */
export async function routeMulticast({ state }: Readonly<{ state: NodeState }>, task: TaskRecord,
  applied: Applied): Promise<void> {
  const ingress = state.networks.list().find(({ vni }) => vni === VNI_INGRESS)?.id
  const first = task.endpoints.find(({ network }) => network !== ingress)
  if (first === undefined || task.givenNetns !== null) return
  await withRtnetlink(netnsOf(task), async rt => {
    const link = await linkByName(rt, first.interface)
    if (link?.up !== true) return // the reconciler restores the device, and then calls this again
    // The kernel removes the routes with the old address.
    await applied.once('multicast', `${link.index} ${first.address}`, async () => {
      for (const destination of DESTINATIONS) await putRoute(rt, { destination, device: link.index, metric: METRIC })
    })
  })
}
