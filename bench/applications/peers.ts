// The encrypted peers, used directly: the client and the server use the tunnel's own device, and so its offloads.
import { nebula, nebulaGso } from '../tunnel/peers/nebula.ts'
import { wireguardGo } from '../tunnel/peers/wireguard.ts'
import type { Subject } from '../tunnel/subjects.ts'
import type { Platform } from './deployment.ts'

/** The newest known releases. Debian's stable releases have much older and slower ones. */
const NEWEST: Readonly<Record<string, string>> = {
  nebula: '1.12.0',
  'nebula-gso': '1.12.0',
  'wireguard-go': '0.0.20250522',
}

export const PEER_PLATFORMS: readonly Platform[] = [nebula, nebulaGso, wireguardGo].map(directly)

/** The newest known release of a peer, if `version` is older. */
export function newerRelease(peer: string, version: string): string | null {
  const newest = NEWEST[peer]
  if (newest === undefined) return null
  return /^\d/.test(version) && version.localeCompare(newest, 'en', { numeric: true }) >= 0 ? null : newest
}

function directly(subject: Subject): Platform {
  return {
    ...subject,
    accesses: ['encrypted'],
    async start(hosts) {
      const { daemons, ends: [from, to] } = await subject.raise(hosts)
      return {
        daemons,
        async serve(_, command) {
          await to.host.start(command, to.netns)
          return { host: from.host, netns: from.netns, address: to.address, backend: to.address }
        },
      }
    },
  }
}
