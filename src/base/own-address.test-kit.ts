// Addresses for tests that must know a port before they bind it, or need one where nothing listens. The loopback
// addresses are derived from the process id and the ports lie below the ephemeral range, so no other process takes
// them.
const { pid } = process

const ownHost = (base: number): string => `127.${base + (pid >> 16)}.${pid >> 8 & 255}.${pid & 255}`

export const OWN_HOSTS = [ownHost(64), ownHost(128), ownHost(192)] as const
export const [OWN_HOST] = OWN_HOSTS

let lastPort = 21_000

/** A port of OWN_HOSTS that is unused by TCP and UDP. */
export function unusedPort(): number {
  lastPort += 1
  return lastPort
}
