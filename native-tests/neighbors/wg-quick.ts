// Runs wg-quick in a host of the lab. It uses wireguard-go if the kernel lacks WireGuard.
import type { Lab } from '../harness/lab.ts'

export const WIREGUARD_TOOLS = ['wg', 'wg-quick', 'wireguard-go', 'sysctl']

/** The output goes to a file, because wireguard-go stays in the background and could keep a pipe open. */
export function wgQuick(lab: Lab, host: string, action: 'up' | 'down'): Promise<string> {
  return lab.sh(host, `wg-quick ${action} wg0 >/run/wg-quick.log 2>&1 || { cat /run/wg-quick.log; exit 1; }`)
}
