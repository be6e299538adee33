// The network namespace of a task, and its name in /run/netns.
//
// The name is only a mount: root can remove it while the namespace lives on, held by the task's process and by the TAPs
// that the daemon has open. So the namespace is recovered from those, and a new one is created only if none exists.
//
// A task can also use an externally created ("given") namespace, such as a container engine's. The task's name keeps
// that one alive too, and meanwhile its inode identifies it. For such a task, neither the host's namespace nor any
// other is ever touched.
import { closeSync, constants, fstatSync, openSync } from 'node:fs'
import { AbsentError, ConflictError, KernelError, UsageError } from '../../../base/errors.ts'
import { closeDescriptor } from '../../../kernel/descriptor.ts'
import { openNetnsOfTap } from '../../../kernel/device/tap-device.ts'
import { createNetns, deleteNetns, nameNetns, netnsInode } from '../../../kernel/namespace/netns.ts'
import { NETNS_DIRECTORY } from '../../../kernel/namespace/netns-directory.ts'
import { isProcess, pidsInNetns } from '../../../kernel/process/processes.ts'
import { checkNoDevice } from '../../../overlay/interfaces.ts'
import { removeNameRules } from '../dns/sockets.ts'
import type { Needs } from '../parts.ts'
import type { TaskRecord } from '../../store/state.ts'
import { hasTapOnHost } from '../../store/task-record.ts'
import { netnsOf } from '../endpoints/endpoints.ts'

type Parts = Needs<'log' | 'state'>

type GivenNetns = NonNullable<TaskRecord['givenNetns']>

/**
 * Restores the name of the task's namespace, if that still exists.
 * @returns whether it exists
 */
type Restore = (parts: Parts, task: TaskRecord) => boolean

/** The host's namespaces: the daemon's own, and that of PID 1, which may differ. */
const HOST_NETNS = ['/proc/self/ns/net', '/proc/1/ns/net']

/** Creates a namespace for the task unless it has one. @returns whether it is a new one */
export function ensureOwn(parts: Parts, task: TaskRecord): boolean {
  if (restoreOwn(parts, task)) return false
  parts.state.tasks.update(task, { appliedSettings: undefined, guests: undefined })
  createNetns(netnsOf(task))
  return true
}

/** Gives a guest its own name for the namespace of `target`. @throws AbsentError if that is gone */
export function shareNetns(parts: Parts, guest: TaskRecord, target: TaskRecord): void {
  if (!restoreOwn(parts, target)) {
    throw new AbsentError(`the network namespace of task "${target.name}" no longer exists; start that task again`,
      { task: target.name })
  }
  deleteNetns(netnsOf(guest))
  nameNetns(netnsOf(guest), pathOf(netnsOf(target)))
}

/** A Restore for a namespace that tapmesh has created, which may have nothing left but its name. */
export function restoreOwn(parts: Parts, task: TaskRecord): boolean {
  return restoreFromTaps(parts, task) || netnsInode(pathOf(netnsOf(task))) !== null
}

/** A Restore for a task whose TAP is on the host. */
export function restoreFromPath(parts: Parts, task: TaskRecord): boolean {
  const path = task.givenNetns?.path ?? ''
  return task.complete && task.endpoints.length > 0 && inodeAt(path) !== null && nameAgain(parts, task, path)
}

/** A Restore that finds the namespace through the task's process, or else through a TAP that the daemon holds. */
export function restoreFromTaps(parts: Parts, task: TaskRecord): boolean {
  const { pid, pidStart } = task
  if (pid !== null && pidStart !== null && isProcess(pid, pidStart)) {
    return nameAgain(parts, task, `/proc/${pid}/ns/net`)
  }
  for (const { portId } of task.endpoints.filter(one => !hasTapOnHost(task, one))) {
    const queue = parts.state.taps.get(portId)?.fds[0]
    const fd = queue === undefined ? null : openNetnsOfTap(queue)
    if (fd === null) continue
    try {
      return nameAgain(parts, task, `/proc/thread-self/fd/${fd}`)
    } finally {
      closeDescriptor(fd)
    }
  }
  return false
}

/**
 * Validates the given namespace of a new task.
 * @param path where its creator has mounted it
 * @throws UsageError or ConflictError if it is not a network namespace, or is the host's or another task's
 */
export function findGivenNetns(parts: Parts, path: string): GivenNetns {
  const inode = inodeAt(path)
  if (inode === null) {
    throw new UsageError(`${path} is not a network namespace; run \`ip netns add NAME\` to create one`, { path })
  }
  checkNotHost(path, inode)
  const other = parts.state.tasks.list().find(task => netnsInode(pathOf(netnsOf(task))) === inode)
  if (other === undefined) return { path, inode }
  throw new ConflictError(`${path} is already the network namespace of task "${other.name}"; to add a network, `
    + `run \`tapmesh network connect NETWORK ${other.name}\``, { path, task: other.name })
}

/**
 * Adopts, as the task's namespace, the one into which a container engine has moved the task's device.
 * @param fd of the namespace
 * @param path the engine's path for it
 * @throws ConflictError if it is the host's, or that cannot be determined
 */
export function adoptNetns(task: TaskRecord, fd: number, path: string): GivenNetns {
  const { ino: inode } = fstatSync(fd)
  checkNotHost(path, inode)
  const netns = netnsOf(task)
  // Create the name first: a daemon that is killed before it has stored the result can then find the device again.
  if (netnsInode(pathOf(netns)) !== inode) {
    deleteNetns(netns)
    nameNetns(netns, `/proc/thread-self/fd/${fd}`)
  }
  return { path, inode }
}

/** Nothing in the host's namespace ever belongs to a task. */
export function isHostNetns(inode: number): boolean {
  return HOST_NETNS.some(path => inodeAt(path) === inode)
}

/** Whether only tapmesh still holds the task's given namespace, which means that the task has ended. */
export function isAbandoned(parts: Parts, task: TaskRecord, restore: Restore): boolean {
  const { complete, givenNetns: given } = task
  if (given === null || !complete) return false
  const path = pathOf(netnsOf(task))
  if (!isNamed(task) && !restore(parts, task)) return true
  return inodeAt(given.path) !== given.inode && pidsInNetns(path).length === 0
}

/**
 * Removes the resolver's rules from a namespace that outlives the task.
 * @returns false if the task no longer has one
 */
export function leaveGiven(parts: Parts, task: TaskRecord, restore: Restore): boolean {
  if (task.complete) restore(parts, task)
  if (!isNamed(task)) return false
  removeNameRules(netnsOf(task))
  return true
}

/** Gives the task's name to its given namespace. @throws if that is gone, is the host's, or has the task's interfaces */
export async function ensureGiven(parts: Parts, task: TaskRecord, restore: Restore): Promise<void> {
  const given = task.givenNetns!
  checkNotHost(given.path, given.inode)
  if (isNamed(task) || restore(parts, task)) return
  if (task.complete) throw goneError(given)
  // The path may be a FIFO by now.
  const fd = openSync(given.path, constants.O_RDONLY | constants.O_NONBLOCK)
  try {
    if (fstatSync(fd).ino !== given.inode) throw goneError(given)
    // Existing devices do not belong to tapmesh. Once the namespace has its name, a TAP with such a name does.
    await checkNoDevice(fd, [...task.endpoints, ...task.wayOut === null ? [] : [task.wayOut]]
      .map(one => one.interface))
    nameNetns(netnsOf(task), `/proc/thread-self/fd/${fd}`)
  } finally {
    closeSync(fd)
  }
}

function isNamed(task: TaskRecord): boolean {
  return netnsInode(pathOf(netnsOf(task))) === task.givenNetns?.inode
}

/** @throws ConflictError if it is the host's namespace, or that cannot be determined */
function checkNotHost(path: string, inode: number): void {
  const hosts = HOST_NETNS.map(inodeAt)
  if (hosts.every(host => host !== null && host !== inode)) return
  throw new ConflictError(hosts.includes(inode)
    ? `${path} is the host network namespace, which cannot join overlay networks; use --network host instead`
    : `cannot determine whether ${path} is the host network namespace; the daemon needs CAP_SYS_PTRACE`,
    { path })
}

/** Returns null if there is no namespace at the path, or it is not accessible. */
function inodeAt(path: string): number | null {
  try {
    return netnsInode(path)
  } catch (error) {
    if (error instanceof KernelError) return null
    throw error
  }
}

const goneError = ({ path }: GivenNetns): AbsentError =>
  new AbsentError(`network namespace ${path} no longer exists`, { path })

function nameAgain(parts: Parts, task: TaskRecord, living: string): boolean {
  const netns = netnsOf(task)
  const inode = netnsInode(living)
  if (inode === null) return false // the process has just exited
  // The namespace's creator may have moved the task's device elsewhere, even to the host.
  if (task.givenNetns !== null && inode !== task.givenNetns.inode) return false
  if (isHostNetns(inode)) return false
  if (inode === netnsInode(pathOf(netns))) return true
  deleteNetns(netns)
  nameNetns(netns, living)
  parts.log.warn({ task: task.name, netns }, 'restored missing network namespace name')
  return true
}

function pathOf(netns: string): string {
  return `${NETNS_DIRECTORY}/${netns}`
}
