// The kernel objects of one attached namespace. Its TAP is not persistent, so the kernel deletes it when this process
// ends, however that happens. Only a namespace that was created here needs cleaning up, which OwnedNamespaces does.
import { ConflictError, UsageError } from '../../base/errors.ts'
import { macOf } from '../../base/ip.ts'
import { type TapFeatures, tapOffload } from '../../kernel/device/features.ts'
import { closeTap, makeTap, type Tap } from '../../kernel/device/tap-device.ts'
import { netnsInode, withNetns } from '../../kernel/namespace/netns.ts'
import { NETNS_DIRECTORY } from '../../kernel/namespace/netns-directory.ts'
import type { OwnedNamespaces } from '../../kernel/namespace/owned-netns.ts'
import { setAddress } from '../../kernel/netlink/address.ts'
import { deleteLink, linkByIndex, linkByName, setLink } from '../../kernel/netlink/link.ts'
import { openRtnetlink, type Rtnetlink } from '../../kernel/netlink/rtnetlink.ts'
import { checkNoDevice, prepareIpv6, setLoopbackUp } from '../interfaces.ts'

/** The daemon repairs and deletes namespaces with such names. */
const DAEMON_PREFIX = 'tm-'

export type AttachmentSpec = Readonly<{
  namespace: string
  isExisting: boolean
  device: string
  address: string
  prefixLength: number
  mtu: number
  offload: TapFeatures
}>

export type Attachment = Readonly<{
  /** The caller closes it. */
  tap: Tap
  /** Deletes the interface if it is still there, and the namespace if it was created for it. */
  remove(): Promise<void>
}>

/** @throws TapmeshError; nothing stays behind */
export async function makeAttachment(owned: OwnedNamespaces, spec: AttachmentSpec): Promise<Attachment> {
  const { address, device, isExisting, mtu, namespace, offload, prefixLength } = spec
  checkNamespace(spec)
  if (!isExisting) owned.create(namespace)
  let netlink: Rtnetlink | undefined
  let tap: Tap | undefined
  const release = (): void => {
    netlink?.close()
    if (!isExisting) owned.delete(namespace)
  }
  try {
    const rt = netlink = withNetns(namespace, openRtnetlink)
    await (isExisting ? checkNoDevice(namespace, [device]) : setLoopbackUp(namespace))
    tap = withNetns(namespace,
      () =>
        makeTap({ name: device, offload: tapOffload(offload), count: 1, steering: -1, hasBackpressure: true,
          isTemporary: true }))
    withNetns(namespace, () => prepareIpv6(device))
    await setLink(rt, device, { mac: macOf(address), mtu, up: true })
    const { index } = (await linkByName(rt, device))!
    await setAddress(rt, index, `${address}/${prefixLength}`)
    return { tap, remove: () => deleteInterface(rt, index).finally(release) }
  } catch (error) {
    if (tap !== undefined) closeTap(tap)
    release()
    throw error
  }
}

function checkNamespace({ isExisting, namespace }: AttachmentSpec): void {
  if (namespace.startsWith(DAEMON_PREFIX)) {
    throw new UsageError(
      `cannot attach namespace "${namespace}": the prefix "${DAEMON_PREFIX}" is reserved for the daemon; use another name`,
    )
  }
  if (isExisting || netnsInode(`${NETNS_DIRECTORY}/${namespace}`) === null) return
  throw new ConflictError(
    `cannot create namespace "${namespace}": it already exists; use another name, or attach it with "existing: true"`,
    { namespace },
  )
}

/** Closing the TAP has normally deleted it already, but a packet worker that has failed closes nothing. */
async function deleteInterface(netlink: Rtnetlink, index: number): Promise<void> {
  const link = await linkByIndex(netlink, index)
  if (link?.kind === 'tun') await deleteLink(netlink, link.name)
}
