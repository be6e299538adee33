// Builds the view of a routed task.
import { macOf } from '../../../base/ip.ts'
import { ipv6Of } from '../../../cluster/networks/dual-stack.ts'
import type { NetworkRecord, TaskRecord } from '../../store/state.ts'
import { tapOf, vethOf } from '../host/names.ts'
import type { RoutedView } from './views.ts'

export function routedView(task: Pick<TaskRecord, 'id'>, network: NetworkRecord): RoutedView {
  const { gateway } = network
  const gateway6 = ipv6Of(network, gateway)
  return { gateway, ...gateway6 !== null && { gateway6 }, device: vethOf(task), mac: macOf(gateway), tap: tapOf(task) }
}
