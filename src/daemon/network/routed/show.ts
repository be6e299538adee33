// The host's devices and the packet mark of routed tasks.
import { macOf } from '../../../base/ip.ts'
import { ipv6Of } from '../../../cluster/networks/dual-stack.ts'
import type { NetworkRecord, TaskRecord } from '../../store/state.ts'
import { POD_TAP_PREFIX, POD_VETH_PREFIX } from '../host/names.ts'
import type { RoutedView } from './views.ts'

/** With a prefix, the longest name that a device can have. */
const ID_DIGITS = 12
/**
 * Marks a task's replies in connections that its host has DNATed. They get the host's address as their source, so they
 * must leave through the host's interface. kube-proxy uses 0x4000 and 0x8000, and portmap 0x2000.
 */
export const HOST_REPLY_MARK = 0x1000

export const vethOf = ({ id }: Pick<TaskRecord, 'id'>): string => `${POD_VETH_PREFIX}${id.slice(0, ID_DIGITS)}`
export const tapOf = ({ id }: Pick<TaskRecord, 'id'>): string => `${POD_TAP_PREFIX}${id.slice(0, ID_DIGITS)}`
export const vethOfTap = (tap: string): string => vethOf({ id: tap.slice(POD_TAP_PREFIX.length) })

export function routedView(task: Pick<TaskRecord, 'id'>, network: NetworkRecord): RoutedView {
  const { gateway } = network
  const gateway6 = ipv6Of(network, gateway)
  return { gateway, ...gateway6 !== null && { gateway6 }, device: vethOf(task), mac: macOf(gateway), tap: tapOf(task) }
}
