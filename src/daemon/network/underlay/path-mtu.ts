// What the narrowest path to another member carries becomes the MTU of tasks.
import { takeOverPathMtu } from '../../../kernel/io/underlay.ts'
import type { Needs } from '../parts.ts'
import { applyMtus } from './task-mtus.ts'

type Parts = Needs<'log' | 'state' | 'plane'>

/**
 * Let every task use what the paths carry now. The same number once more changes nothing; a device
 * that cannot be changed now is left to the reconciler, which sets all of them again and again.
 * The number outlives a restart, so say null when nobody will measure. Call it in the queue of
 * changes.
 * @param octets smallest path MTU of all members, or null when nobody knows it: from then on what
 *               the kernel was told of a path counts for what the tunnel sends
 */
export async function setPathMtu(parts: Parts, octets: number | null): Promise<void> {
  takeOverPathMtu(parts.plane.tunnel.sockets, octets !== null)
  if (octets === parts.state.pathMtu) return
  parts.log.info({ pathMtu: octets, before: parts.state.pathMtu }, 'smallest path MTU changed')
  // The image first: what a device lets through for a moment more is answered with ICMP errors.
  parts.state.set({ pathMtu: octets })
  await applyMtus(parts)
}
