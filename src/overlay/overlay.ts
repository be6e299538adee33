// `tapmesh/overlay`: an overlay network inside another program, without a daemon. docs/reference/library.md describes it.
// Whatever this file exports must keep working in later releases.
import { AbsentError, TapmeshError as BaseError } from '../base/errors.ts'
import type { Overlay, OverlayError, OverlayOptions } from './library/types.ts'

export type { AttachOptions, Endpoint, EndpointFilter, ErrorCode, Overlay, OverlayEvent, OverlayOptions, Peer, Vip,
  VipOptions, WaitOptions } from './library/types.ts'

export type TapmeshError = OverlayError
/** The class of all errors of tapmesh, with only the codes that the library uses. */
export const TapmeshError = BaseError as {
  new(code: string, message: string, facts?: TapmeshError['facts'], cause?: unknown): TapmeshError
  readonly prototype: TapmeshError
}

const NODE_MAJOR_MIN = 26

/**
 * Starts this host's part of an overlay network: one thread for VXLAN, and one for gossip. It first deletes the
 * namespaces that killed processes have left behind. It requires root, and a thread can have one overlay open.
 * @throws TapmeshError; nothing stays open
 */
export async function openOverlay(options: OverlayOptions): Promise<Overlay> {
  if (Number.parseInt(process.versions.node) < NODE_MAJOR_MIN) {
    throw new AbsentError(
      `the overlay requires Node.js ${NODE_MAJOR_MIN} or later, but this is ${process.version}; upgrade Node.js`,
    )
  }
  // Loaded after the check, because an older Node.js may fail to load it.
  const { OverlayProxy } = await import('./library/proxy.ts')
  return OverlayProxy.open(options)
}
