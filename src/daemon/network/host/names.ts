// The names and numbers of what tapmesh creates on its host.
import { PORTS_MAX } from '../../../path/fib/image.ts'

/** The TAP that receives the packets for published ports. */
export const INGRESS_DEVICE = 'tm-ingress'
/** It has the gateway address of egress; no packet passes through it. */
export const GATEWAY_DEVICE = 'tapmesh_gw'
/** The TAP device of tunnel GSO. */
export const GSO_DEVICE = 'tm-gso'
/** The host end of a task's egress veth pair. */
export const HOST_END_PREFIX = 'tmg'
/** The host's own TAP in an exposed network. */
export const EXPOSURE_PREFIX = 'tmh'
/** The host end of a routed pod's veth pair. */
export const POD_VETH_PREFIX = 'tmr'
/** The TAP of a routed pod, or of an endpoint that shares its task's egress interface. */
export const POD_TAP_PREFIX = 'tmt'
export const OVERLAY_PREFIXES = [EXPOSURE_PREFIX, POD_VETH_PREFIX, POD_TAP_PREFIX] as const

/** The names of all of tapmesh's nftables tables begin with it. */
export const TABLE_PREFIX = 'tapmesh'
/** The routing table of routed pods: "tm" in the upper half. Each port slot has one of the following tables. */
export const LOCAL_TASKS_TABLE = 0x746d0000

/** The routing table that leads the host's own connections into exposed bridge networks. */
export const EXPOSED_BRIDGES_TABLE = LOCAL_TASKS_TABLE - 1

/** Where the host resolves the names of exposed networks. */
export const HOST_NAME_SERVER = '127.0.0.13'

/** With a prefix, the longest name that a device can have. */
const ID_DIGITS = 12
/**
 * Marks a task's replies in connections that its host has DNATed. They get the host's address as their source, so they
 * must leave through the host's interface. It also selects EXPOSED_BRIDGES_TABLE. kube-proxy uses 0x4000 and 0x8000, and portmap 0x2000.
 */
export const HOST_REPLY_MARK = 0x1000

export const vethOf = ({ id }: Readonly<{ id: string }>): string => `${POD_VETH_PREFIX}${id.slice(0, ID_DIGITS)}`
export const tapOf = ({ id }: Readonly<{ id: string }>): string => `${POD_TAP_PREFIX}${id.slice(0, ID_DIGITS)}`
export const vethOfTap = (tap: string): string => vethOf({ id: tap.slice(POD_TAP_PREFIX.length) })

/** It ends in the short ID that `network ls` shows. */
export const exposureDevice = (networkId: string): string => EXPOSURE_PREFIX + networkId.slice(0, 12)

/** Its addresses and routes belong to an overlay network, not to the host. */
export function isOverlayDevice(name: string): boolean {
  return OVERLAY_PREFIXES.some(prefix => name.startsWith(prefix))
}

/** It is created and removed with a task. */
export function isTaskDevice(name: string): boolean {
  return hasId(name, [HOST_END_PREFIX, POD_VETH_PREFIX, POD_TAP_PREFIX])
}

export function isOwnDevice(name: string): boolean {
  return [INGRESS_DEVICE, GATEWAY_DEVICE, GSO_DEVICE].includes(name) || isTaskDevice(name)
    || hasId(name, [EXPOSURE_PREFIX])
}

/** The name is one of the prefixes and the short ID of a task or a network. */
export function hasId(name: string, prefixes: readonly string[]): boolean {
  return prefixes.includes(name.slice(0, 3)) && /^[0-9a-z]{12}$/.test(name.slice(3))
}

export const isRoutedTable = (table: number): boolean =>
  table >= LOCAL_TASKS_TABLE && table <= LOCAL_TASKS_TABLE + PORTS_MAX
