// Making the TAP device of an endpoint. Its frames go through tap.ts.
import { fstatSync, statSync } from 'node:fs'
import { KernelError } from '../../base/errors.ts'
import {
  AF_INET, EBUSY, EINVAL, ENOENT, EPERM, F_DUPFD_CLOEXEC, IFF_MULTI_QUEUE, IFF_NO_PI, IFF_PERSIST, IFF_TAP, IFF_VNET_HDR,
  O_CLOEXEC, O_NONBLOCK, O_RDWR, SOCK_CLOEXEC, SOCK_DGRAM, TUNGETDEVNETNS, TUNGETIFF, TUNSETIFF, TUNSETOFFLOAD, TUNSETPERSIST,
  TUNSETSTEERINGEBPF,
} from '../constants.ts'
import { close, fcntl, ioctl, ioctlValue, open, socket } from '../syscalls.ts'

const TUN_DEVICE = '/dev/net/tun'
const IFNAME_OCTETS = 16
const IFREQ_OCTETS = 40
const NO_PROGRAM = -1
/** Linux 7.3. Older kernels ignore it. */
const IFF_BACKPRESSURE = 0x80
const SIOCGIFTXQLEN = 0x8942
const SIOCSIFTXQLEN = 0x8943

export type TapSpec = Readonly<{
  /** 1 to 15 octets, no slash. */
  name: string
  /** What the kernel may leave to us, from tapOffload(): checksums, segmentation. */
  offload: number
  /** Descriptors that are asked for, one for each who reads or writes. */
  count: number
  /** Program that chooses among that many queues, or -1: a device is to have one queue. */
  steering: number
  /** A full queue makes the sending sockets wait, as that of a NIC does, and no longer drops their packets. */
  hasBackpressure?: boolean
  /** The least `txqueuelen`. */
  queueFrames?: number
  /** The device is not made persistent, so the kernel deletes it when its last descriptor is closed. */
  isTemporary?: boolean
}>

export type Tap = Readonly<{
  /** Non-blocking; one read is a virtio_net_hdr and one Ethernet frame. */
  fds: readonly number[]
  /** Whether each descriptor is a queue of its own; else all of them are the same queue. */
  isMultiQueue: boolean
}>

/** TAPs of which makeTap() returns duplicates, by the inode of their namespace and their name. */
const shared = new Map<string, Tap>()
let hasSeenBackpressure = false

/** Whether a TAP that makeTap() has returned has backpressure. */
export const kernelHasBackpressure = (): boolean => hasSeenBackpressure

/**
 * Create or attach to a TAP in the calling thread's network namespace. Unless `isTemporary` is set, it
 * outlives this process with its addresses and routes, so that a restart of the daemon costs a task nothing.
 *
 * Whether a device has one queue or many is fixed when it is created. An existing device of the other
 * kind stays, because replacing it would remove the task's addresses and routes; all descriptors then
 * share one queue.
 * @throws KernelError ENOENT (no tun driver), EPERM (no CAP_NET_ADMIN), EBUSY (held by another
 *                     process)
 * @source Linux Documentation/networking/tuntap.rst 3.1 and 3.3, linux/if_tun.h
 */
export function makeTap(spec: TapSpec): Tap {
  const { name, offload, count, steering, hasBackpressure = false, queueFrames } = spec
  const isWanted = count > 1 && steering >= 0
  const fds: number[] = []
  try {
    const isMultiQueue = duplicateShared(name, fds) ?? attachAny(name, isWanted, hasBackpressure, fds)
    const first = fds[0]!
    hasSeenBackpressure ||= ((describe(first)?.flags ?? 0) & IFF_BACKPRESSURE) !== 0
    if (spec.isTemporary !== true) check('TUNSETPERSIST', ioctlValue(first, TUNSETPERSIST, 1), name)
    check('TUNSETOFFLOAD', ioctlValue(first, TUNSETOFFLOAD, offload), name)
    if (queueFrames !== undefined) lengthenQueue(name, queueFrames)
    if (isMultiQueue) steer(first, isWanted ? steering : NO_PROGRAM, name)
    while (fds.length < count) {
      if (isMultiQueue && isWanted) attach(name, true, hasBackpressure, fds)
      else fds.push(duplicate(first, name))
    }
    return { fds, isMultiQueue: isMultiQueue && isWanted }
  } catch (error) {
    closeTap({ fds })
    throw error
  }
}

/**
 * Attaches to a persistent TAP in the calling thread's network namespace, and leaves its settings as they are.
 * @param isMultiQueue as it was last opened
 * @returns null if there is no such device
 */
export function reopenTap(name: string, count: number, isMultiQueue: boolean, hasBackpressure = false): Tap | null {
  const fds: number[] = []
  try {
    attachAny(name, isMultiQueue, hasBackpressure, fds)
    // If it is not persistent, it has just been created, and disappears with its descriptor.
    if (((describe(fds[0]!)?.flags ?? 0) & IFF_PERSIST) === 0) {
      closeTap({ fds })
      return null
    }
    while (fds.length < count) {
      if (isMultiQueue) attach(name, true, hasBackpressure, fds)
      else fds.push(duplicate(fds[0]!, name))
    }
    return { fds, isMultiQueue }
  } catch (error) {
    closeTap({ fds })
    throw error
  }
}

/**
 * Lets makeTap() return duplicates of an open TAP, to which it could not attach. Before Linux 5.2, call it in the
 * device's namespace. Call stopSharingTaps() before closing the TAP.
 */
export function shareTap(tap: Tap): void {
  const device = describe(tap.fds[0]!)
  if (device === null) return
  const netns = openNetnsOfTap(tap.fds[0]!)
  shared.set(`${netns === null ? currentNetns() : fstatSync(netns).ino} ${device.name}`, tap)
  if (netns !== null) close(netns)
}

export function stopSharingTaps(): void {
  shared.clear()
}

/** The device will disappear with its last descriptor. It is no error if it is already gone. */
export function endPersistence({ fds }: Tap): void {
  ioctlValue(fds[0]!, TUNSETPERSIST, 0)
}

/** Close what no worker has taken over. */
export function closeTap({ fds }: Pick<Tap, 'fds'>): void {
  for (const fd of fds) close(fd)
}

/**
 * The network namespace in which the device of an open TAP stands, wherever else it still shows.
 * @returns a descriptor that the caller closes; null when the device is gone, or the kernel does
 *          not tell
 */
export function openNetnsOfTap(fd: number): number | null {
  const netns = ioctlValue(fd, TUNGETDEVNETNS, 0)
  return netns < 0 ? null : netns
}

/** @returns whether the device has many queues; null if it is not shared */
function duplicateShared(name: string, fds: number[]): boolean | null {
  const tap = shared.size === 0 ? undefined : shared.get(`${currentNetns()} ${name}`)
  const device = tap && describe(tap.fds[0]!)
  if (device?.name !== name) return null
  for (const fd of tap!.fds) fds.push(duplicate(fd, name))
  return (device.flags & IFF_MULTI_QUEUE) !== 0
}

/** @returns null if the device is gone */
function describe(fd: number): { name: string; flags: number } | null {
  const request = Buffer.alloc(IFREQ_OCTETS)
  if (ioctl(fd, TUNGETIFF, request) < 0) return null
  return { name: request.toString('utf8', 0, request.indexOf(0)), flags: request.readUInt16LE(IFNAME_OCTETS) }
}

const currentNetns = (): number => statSync('/proc/thread-self/ns/net').ino
const duplicate = (fd: number, name: string): number => check('F_DUPFD_CLOEXEC', fcntl(fd, F_DUPFD_CLOEXEC, 0), name)

/** Attach to the device as it is, or make it as wanted. @returns whether it has many queues */
function attachAny(name: string, isWanted: boolean, hasBackpressure: boolean, fds: number[]): boolean {
  try {
    attach(name, isWanted, hasBackpressure, fds)
    return isWanted
  } catch (error) {
    if (!(error instanceof KernelError && error.errno === EINVAL)) throw error
  }
  attach(name, !isWanted, hasBackpressure, fds)
  return !isWanted
}

/** One more queue of the device, at the end of `fds`. */
function attach(name: string, isMultiQueue: boolean, hasBackpressure: boolean, fds: number[]): void {
  const fd = check('open', open(TUN_DEVICE, O_RDWR | O_NONBLOCK | O_CLOEXEC), name)
  const request = new Uint8Array(IFREQ_OCTETS)
  request.set(new TextEncoder().encode(name).subarray(0, IFNAME_OCTETS - 1))
  const flags = IFF_TAP | IFF_NO_PI | IFF_VNET_HDR | (isMultiQueue ? IFF_MULTI_QUEUE : 0)
    | (hasBackpressure ? IFF_BACKPRESSURE : 0)
  new DataView(request.buffer).setUint16(IFNAME_OCTETS, flags, true)
  const made = ioctl(fd, TUNSETIFF, request)
  if (made < 0) close(fd)
  check('TUNSETIFF', made, name)
  fds.push(fd)
}

/** A refusal, as in a user namespace, only leaves the queue shorter. */
function lengthenQueue(name: string, frames: number): void {
  const fd = check('socket', socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0), name)
  const request = Buffer.alloc(IFREQ_OCTETS)
  request.write(name)
  if (ioctl(fd, SIOCGIFTXQLEN, request) >= 0 && request.readInt32LE(IFNAME_OCTETS) < frames) {
    request.writeInt32LE(frames, IFNAME_OCTETS)
    ioctl(fd, SIOCSIFTXQLEN, request)
  }
  close(fd)
}

function steer(fd: number, program: number, name: string): void {
  const argument = new Uint8Array(Int32Array.of(program).buffer)
  check('TUNSETSTEERINGEBPF', ioctl(fd, TUNSETSTEERINGEBPF, argument), name)
}

function check(call: string, result: number, device: string): number {
  if (result >= 0) return result
  const errno = -result
  const hint = errno === ENOENT ? `${TUN_DEVICE} is missing; run \`modprobe tun\` to load the driver`
    : errno === EPERM ? 'creating a TAP device requires root or CAP_NET_ADMIN'
      : errno === EBUSY ? 'the TAP device is in use by another process; check for a second daemon'
        : errno === EINVAL && call === 'TUNSETIFF' ? 'an incompatible device with this name already exists' : ''
  throw new KernelError(call, errno, { device }, hint)
}
