// The network namespace of a task under its name in /run/netns.
//
// The name is only a mount: anybody with root can take it away while the namespace lives on, in the
// task's process and in the TAPs that we hold. So it is looked for there, and a new one is made only
// when there is none.
//
// A task can also live in a namespace that somebody else has made, such as a container engine. Our name
// keeps that one, too. Its inode tells it from all others while we do: what is the host's, or anything else,
// is never touched for such a task.
import { closeSync, constants, fstatSync, openSync } from 'node:fs'
import { AbsentError, ConflictError, KernelError, UsageError } from '../../../base/errors.ts'
import { closeDescriptor } from '../../../kernel/descriptor.ts'
import { openNetnsOfTap } from '../../../kernel/device/tap-device.ts'
import { createNetns, deleteNetns, nameNetns, netnsInode } from '../../../kernel/namespace/netns.ts'
import { NETNS_DIRECTORY } from '../../../kernel/namespace/netns-directory.ts'
import { isProcess, pidsInNetns } from '../../../kernel/process/processes.ts'
import { removeNameRules } from '../dns/sockets.ts'
import type { Needs } from '../parts.ts'
import type { TaskRecord } from '../../store/state.ts'
import { checkNoDevice, netnsOf } from '../endpoints/endpoints.ts'

type Parts = Needs<'log' | 'state'>

type GivenNetns = NonNullable<TaskRecord['givenNetns']>

/** If the task still has a namespace, its name leads there afterwards. @returns whether it has one */
type Restore = (parts: Parts, task: TaskRecord) => boolean

/** Namespaces of the host: our own, and that of its first process, where these are two. */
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
  for (const { portId } of task.endpoints) {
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
 * The namespace that a new task is to live in.
 * @param path where whoever made it has it
 * @throws UsageError or ConflictError when it is none, the host's, or that of another task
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
 * The namespace into which a container engine has moved the device of this task is the task's from now on.
 * @param fd   of the namespace
 * @param path where the engine shows it
 * @throws ConflictError when it is the host's, or that cannot be known
 */
export function adoptNetns(task: TaskRecord, fd: number, path: string): GivenNetns {
  const { ino: inode } = fstatSync(fd)
  checkNotHost(path, inode)
  const netns = netnsOf(task)
  // The name first: a daemon that is killed before it has written this down finds the device again.
  if (netnsInode(pathOf(netns)) !== inode) {
    deleteNetns(netns)
    nameNetns(netns, `/proc/thread-self/fd/${fd}`)
  }
  return { path, inode }
}

/** Nothing in it is ever a task's. */
export function isHostNetns(inode: number): boolean {
  return HOST_NETNS.some(path => inodeAt(path) === inode)
}

/** Whether nobody but us keeps the namespace that the task was given: then the task has ended. */
export function isAbandoned(parts: Parts, task: TaskRecord, restore: Restore): boolean {
  const { complete, givenNetns: given } = task
  if (given === null || !complete) return false
  const path = pathOf(netnsOf(task))
  if (!isNamed(task) && !restore(parts, task)) return true
  return inodeAt(given.path) !== given.inode && pidsInNetns(path).length === 0
}

/** Removes the resolver's rules from a namespace that outlives the task. @returns false: the task has none any more */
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
    // What is there is not ours. From its name on, a TAP that is called so is.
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

/** @throws ConflictError also where it cannot be known */
function checkNotHost(path: string, inode: number): void {
  const hosts = HOST_NETNS.map(inodeAt)
  if (hosts.every(host => host !== null && host !== inode)) return
  throw new ConflictError(hosts.includes(inode)
    ? `${path} is the host network namespace, which cannot join overlay networks; use --network host instead`
    : `cannot determine whether ${path} is the host network namespace; the daemon needs CAP_SYS_PTRACE`,
    { path })
}

/** null: there is none, or it cannot be seen. */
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
  if (inode === null) return false // it has ended this moment
  // Whoever made the namespace may have moved our device elsewhere, even to the host.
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
