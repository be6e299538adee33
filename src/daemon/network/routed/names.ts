// Names of the host's devices for a routed task.
import { macOf } from '../../../base/ip.ts'
import type { NetworkRecord, TaskRecord } from '../../store/state.ts'
import type { RoutedView } from './views.ts'

const POD_VETH_PREFIX = 'tmr'
const POD_TAP_PREFIX = 'tmt'
/** With a prefix, the longest name that a device can have. */
const ID_DIGITS = 12

export const vethOf = ({ id }: Pick<TaskRecord, 'id'>): string => `${POD_VETH_PREFIX}${id.slice(0, ID_DIGITS)}`
export const tapOf = ({ id }: Pick<TaskRecord, 'id'>): string => `${POD_TAP_PREFIX}${id.slice(0, ID_DIGITS)}`

export function routedView(task: Pick<TaskRecord, 'id'>, { gateway }: Pick<NetworkRecord, 'gateway'>): RoutedView {
  return { gateway, device: vethOf(task), mac: macOf(gateway), tap: tapOf(task) }
}
