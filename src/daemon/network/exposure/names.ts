// Names of the devices that connect the host's network namespace to overlay networks.

/** The host's own TAP in an exposed network. */
export const EXPOSURE_PREFIX = 'tmh'
/** The host end of a routed pod's veth pair. */
export const POD_VETH_PREFIX = 'tmr'
/** The TAP of a routed pod. */
export const POD_TAP_PREFIX = 'tmt'
export const OVERLAY_PREFIXES = [EXPOSURE_PREFIX, POD_VETH_PREFIX, POD_TAP_PREFIX] as const

/** It ends in the short ID that `network ls` shows. */
export const exposureDevice = (networkId: string): string => EXPOSURE_PREFIX + networkId.slice(0, 12)

/** Its addresses and routes belong to an overlay network, not to the host. */
export function isOverlayDevice(name: string): boolean {
  return OVERLAY_PREFIXES.some(prefix => name.startsWith(prefix))
}
