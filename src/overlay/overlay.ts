// `tapmesh/overlay`: an overlay network inside another program, without a daemon. docs/reference/library.md describes it.
// Whatever this file exports must keep working in later releases.
import { OverlayHost } from './library/host.ts'
import { parseSettings } from './library/options.ts'
import type { Overlay, OverlayOptions } from './library/types.ts'

export { TapmeshError } from '../base/errors.ts'
export type { AttachOptions, Endpoint, Overlay, OverlayEvent, OverlayOptions, Peer, Vip,
  VipOptions } from './library/types.ts'

/**
 * Starts this host's part of an overlay network: a packet worker for VXLAN, and gossip. It first deletes the
 * namespaces that killed processes have left behind. It requires root, and a process can have one overlay open.
 * @throws TapmeshError; nothing stays open
 */
export async function openOverlay(options: OverlayOptions): Promise<Overlay> {
  return OverlayHost.open(parseSettings(options))
}
