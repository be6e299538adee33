// Opens a TAP on the host for the packet workers. The reconciler configures it.
import { type TapKind, tapOffload } from '../../../kernel/device/features.ts'
import { switchIpv6Off } from '../../../kernel/device/sysctl.ts'
import { makeTap, type Tap } from '../../../kernel/device/tap-device.ts'
import { linkByName } from '../../../kernel/netlink/link.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'

/** All clients of the published ports share one queue, and a lost SYN costs its client a second. */
export const HOST_QUEUE_FRAMES = 4096

/** The device outlives the process, with its routes. Otherwise the host would reset open connections in a restart. */
export async function openHostTap(host: Rtnetlink, name: string, kind: TapKind): Promise<Tap> {
  const isUp = (await linkByName(host, name))?.up === true
  const tap = makeTap({ ...kind, name, offload: tapOffload(kind.offload), hasBackpressure: false,
    queueFrames: HOST_QUEUE_FRAMES })
  // Otherwise it would give itself a link-local address when it comes up, and accept router advertisements.
  if (!isUp) switchIpv6Off(name)
  return tap
}
