// Docker's driver option for the MTU of a network.

export const MTU_OPTION = 'com.docker.network.driver.mtu'

/** The fields of a request for a network; null if the value is no whole number. */
export function mtuOptionOf(value: string): Readonly<{ mtu?: number; lowerMtu?: true }> | null {
  if (!/^\d{1,9}$/.test(value)) return null
  // As in Docker, 0 is the default.
  return Number(value) === 0 ? {} : { mtu: Number(value), lowerMtu: true }
}
