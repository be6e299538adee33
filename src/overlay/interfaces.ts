// Steps in the setup of a namespace's interfaces that the daemon and the library share.
import { ConflictError } from '../base/errors.ts'
import { unlessMissing } from '../kernel/device/ipv6-settings.ts'
import { writeSysctl } from '../kernel/device/sysctl.ts'
import { withNetns } from '../kernel/namespace/netns.ts'
import { links, setLink } from '../kernel/netlink/link.ts'
import { openRtnetlink, type Rtnetlink } from '../kernel/netlink/rtnetlink.ts'

export async function setLoopbackUp(netns: string | number): Promise<void> {
  await withRtnetlink(netns, rt => setLink(rt, 'lo', { up: true }))
}

/** The kernel must not generate a link-local address, and an overlay has no router to solicit. */
export function prepareIpv6(device: string): void {
  unlessMissing(() => {
    writeSysctl(['ipv6', 'conf', device, 'addr_gen_mode'], 1)
    writeSysctl(['ipv6', 'conf', device, 'accept_ra'], 0)
    writeSysctl(['ipv6', 'conf', device, 'router_solicitations'], 0)
  })
}

/**
 * @param netns its name, or a descriptor of it
 * @throws ConflictError when the namespace has a device of one of these names
 */
export async function checkNoDevice(netns: string | number, names: readonly string[]): Promise<void> {
  await withRtnetlink(netns, async rt => {
    const there = (await links(rt)).find(({ name }) => names.includes(name))
    if (there === undefined) return
    throw new ConflictError(`interface "${there.name}" already exists in the network namespace; specify another name`,
      { device: there.name })
  })
}

export async function withRtnetlink<T>(netns: string | number, fn: (rt: Rtnetlink) => Promise<T>): Promise<T> {
  const rt = withNetns(netns, openRtnetlink)
  try {
    return await fn(rt)
  } finally {
    rt.close()
  }
}
