// Addresses for tests that must know a port before they bind it, or need one where nothing listens. The loopback
// address is derived from the process id and the ports lie below the ephemeral range, so nobody else takes them.
const { pid } = process

export const OWN_HOST = `127.${64 + (pid >> 16)}.${pid >> 8 & 255}.${pid & 255}`

let lastPort = 21_000

/** A port of OWN_HOST that is unused by TCP and UDP. */
export function unusedPort(): number {
  lastPort += 1
  return lastPort
}
