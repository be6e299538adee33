// The kernel objects of one attached namespace. Its TAP is not persistent, so the kernel deletes it when this process
// ends, however that happens. Only a namespace that was created here needs cleaning up, which OwnedNamespaces does.
import { closeSync, existsSync, fstatSync, openSync } from 'node:fs'
import { ConflictError, KernelError, NotFoundError, UsageError } from '../../base/errors.ts'
import { macOf } from '../../base/ip.ts'
import { closeDescriptor, copyDescriptor } from '../../kernel/descriptor.ts'
import { type TapFeatures, tapOffload } from '../../kernel/device/features.ts'
import { closeTap, makeTap, type Tap } from '../../kernel/device/tap-device.ts'
import { netnsInode, openNetns, withNetns } from '../../kernel/namespace/netns.ts'
import { isNamespace, NETNS_DIRECTORY } from '../../kernel/namespace/netns-directory.ts'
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
  /** Of an existing namespace that is not found by its name. */
  path: string | undefined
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
  const { address, device, isExisting, mtu, namespace, offload, path, prefixLength } = spec
  checkNamespace(spec)
  if (!isExisting) owned.create(namespace)
  let netns: number | undefined
  let netlink: Rtnetlink | undefined
  let tap: Tap | undefined
  const release = (): void => {
    netlink?.close()
    if (!isExisting) owned.delete(namespace)
  }
  try {
    // One descriptor for all steps, because a process ID or a name can come to mean another namespace.
    netns = path === undefined ? openNetns(namespace) : openNetnsAt(path)
    const rt = netlink = withNetns(netns, openRtnetlink)
    if (isExisting) await checkNoDevice(netns, [device])
    await setLoopbackUp(netns)
    tap = withNetns(netns,
      () =>
        makeTap({ name: device, offload: tapOffload(offload), count: 1, steering: -1, hasBackpressure: true,
          isTemporary: true }))
    withNetns(netns, () => prepareIpv6(device))
    await setLink(rt, device, { mac: macOf(address), mtu, up: true })
    const { index } = (await linkByName(rt, device))!
    await setAddress(rt, index, `${address}/${prefixLength}`)
    return { tap, remove: () => deleteInterface(rt, index).finally(release) }
  } catch (error) {
    if (tap !== undefined) closeTap(tap)
    release()
    throw error
  } finally {
    if (netns !== undefined) closeDescriptor(netns)
  }
}

/** As openNetns(), for a path. */
function openNetnsAt(path: string): number {
  if (!existsSync(path) || !isNamespace(path)) {
    throw new NotFoundError(`no network namespace at ${path}; check the path, or that the process is running`, { path })
  }
  const fd = openSync(path, 'r')
  try {
    if (fstatSync(fd).ino === netnsInode('/proc/thread-self/ns/net')) {
      throw new UsageError(
        `cannot attach ${path}: it is the host's network namespace; wait until the process has its own`,
      )
    }
    return withNetns(fd, () => copyDescriptor(fd))
  } catch (error) {
    if (!(error instanceof KernelError && error.errnoName === 'EINVAL')) throw error
    throw new UsageError(`cannot attach ${path}: it is another kind of namespace; use a path such as /proc/1234/ns/net`)
  } finally {
    closeSync(fd)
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
