// The devices that are handed to a container engine. Each is a TAP that the daemon creates in the host's namespace,
// where it waits, down and without an address, until the engine moves it into a container's. The engine moves it back
// at the end.
import { closeSync, fstatSync, openSync, readdirSync } from 'node:fs'
import { readOrEmpty } from '../../../base/read-file.ts'
import { type TapKind, tapOffload } from '../../../kernel/device/features.ts'
import { closeTap, makeTap, type Tap } from '../../../kernel/device/tap-device.ts'
import { deleteLink, type Link, linkByName, links, setLink } from '../../../kernel/netlink/link.ts'
import { type Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import { namespaceOf, pidsInNetns } from '../../../kernel/process/processes.ts'
import { withRtnetlink } from '../../../overlay/interfaces.ts'
import type { EndpointRecord } from '../../store/state.ts'
import { isHostNetns } from '../../network/attachment/netns.ts'

/** With this many digits of the engine's ID, the name has the maximum length. */
const PREFIX = 'tmd'
const ID_DIGITS = 12
const NAME = new RegExp(`^${PREFIX}[0-9a-f]{${ID_DIGITS}}$`)

type Wanted = Pick<EndpointRecord, 'mac'> & Readonly<{ mtu: number }>

export const deviceOf = (engineId: string): string => `${PREFIX}${engineId.slice(0, ID_DIGITS)}`

/**
 * Those that are in the host's namespace now.
 * @param host a netlink socket in that namespace
 */
export async function waitingDevices(host: Rtnetlink): Promise<string[]> {
  return (await links(host)).filter(({ kind, name }) => kind === 'tun' && NAME.test(name)).map(({ name }) => name)
}

/** Creates the device, or opens the existing one. */
export async function openWaiting(host: Rtnetlink, device: string, { mac, mtu }: Wanted, kind: TapKind): Promise<Tap> {
  const tap = makeTap({ ...kind, name: device, offload: tapOffload(kind.offload) })
  try {
    await setLink(host, device, { mac, mtu })
    return tap
  } catch (error) {
    closeTap(tap)
    await deleteLink(host, device)
    throw error
  }
}

/**
 * Opens the device if it is still waiting. The engine may move it at any moment, and then the kernel creates a new one
 * of the same name, which is recognized by its index and removed.
 */
export async function reopenWaiting(host: Rtnetlink, device: string, wanted: Wanted, kind: TapKind): Promise<Tap | null> {
  const before = await linkByName(host, device)
  if (before?.mac !== wanted.mac) return null
  const tap = makeTap({ ...kind, name: device, offload: tapOffload(kind.offload) })
  const now = await linkByName(host, device)
  if (now === null || now.index === before.index) return tap
  closeTap(tap)
  await deleteLink(host, device)
  return null
}

/**
 * The TAP with this MAC, or null.
 * @param fd of a network namespace
 */
export async function tapIn(fd: number, mac: string): Promise<Link | null> {
  return withRtnetlink(fd, async rt => (await links(rt)).find(link => link.kind === 'tun' && link.mac === mac) ?? null)
}

/**
 * Searches the namespaces of all processes for a TAP, because the engine's own names for them may not be visible here.
 * @returns a descriptor of its namespace, which the caller closes; null if it is in none of them
 */
export async function findNetnsOf(mac: string): Promise<number | null> {
  const seen = new Set<string>()
  for (const name of readdirSync('/proc')) {
    const pid = Number(name)
    const netns = pid > 0 ? namespaceOf(pid, 'net') : null
    if (netns === null || seen.has(netns)) continue
    seen.add(netns)
    const fd = openElsewhere(`/proc/${pid}/ns/net`)
    if (fd === null) continue
    if (await tapIn(fd, mac) !== null) return fd
    closeSync(fd)
  }
  return null
}

/**
 * The ID of the container in a network namespace, taken from its cgroup, which engines name after it.
 * @param fd of the namespace
 */
export function containerIn(fd: number): string | undefined {
  for (const pid of pidsInNetns(`/proc/self/fd/${fd}`)) {
    const [id] = /[0-9a-f]{64}/.exec(readOrEmpty(`/proc/${pid}/cgroup`)) ?? [] // it may have just ended
    if (id !== undefined) return id
  }
  return undefined
}

/** Returns null if it is the host's namespace, or the process has just exited. */
function openElsewhere(path: string): number | null {
  let fd: number
  try {
    fd = openSync(path, 'r')
  } catch {
    return null
  }
  if (!isHostNetns(fstatSync(fd).ino)) return fd
  closeSync(fd)
  return null
}
