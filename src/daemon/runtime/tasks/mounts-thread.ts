// A thread that checks whether tasks still see their own mounted files, restores lost mounts, and exits.
// kernel/namespace/mount.ts explains why it is a thread.
import { readdirSync, readFileSync } from 'node:fs'
import { parentPort, workerData } from 'node:worker_threads'
import { messageOf } from '../../../base/errors.ts'
import { coverIn, type Cover, fileIdentity, leaveSharedFolder } from '../../../kernel/namespace/mount.ts'
import { namespaceOf } from '../../../kernel/process/processes.ts'
import type { MountedTask, MountsHealed } from './mounts.ts'
import { HOST_ROOT, inRoot } from './rootfs.ts'
import { makeTaskFinder } from './task-finder.ts'

const home = leaveSharedFolder()
const ours = namespaceOf(process.pid, 'mnt')
const { onHost = [], apart = [] } = Object.groupBy(workerData as MountedTask[], ({ netnsInode }) =>
  netnsInode === null ? 'onHost' : 'apart')
const byNetns = new Map(apart.map(task => [`net:[${task.netnsInode}]`, task]))
const byId = new Map(onHost.map(task => [task.id, task]))
const taskIdOf = makeTaskFinder()
const healed: MountsHealed = { tasks: [], faults: [] }
const visited = new Set([ours])

// Check all processes, not only a task's first: `exec` into a task without a process, and programs that sandbox
// themselves, have their own mount namespaces, with copies of the mounts.
for (const name of readdirSync('/proc')) {
  const pid = Number(name)
  const task = Number.isInteger(pid) ? taskOf(pid) : undefined
  const namespace = task === undefined ? null : namespaceOf(pid, 'mnt')
  if (task === undefined || namespace === null || visited.has(namespace)) continue
  try {
    if (!hasTaskFiles(task, pid, namespace)) continue
    visited.add(namespace)
    if (coverIn(home, pid, coversOf(task)) > 0) healed.tasks.push(task.name)
  } catch (error) {
    if (namespaceOf(pid, 'mnt') === null) continue // it has exited meanwhile
    healed.faults.push(`${task.name}: ${messageOf(error)}`)
  }
}
parentPort!.postMessage(healed)

function taskOf(pid: number): MountedTask | undefined {
  return byNetns.get(namespaceOf(pid, 'net') ?? '') ?? (byId.size === 0 ? undefined : byId.get(taskIdOf(pid) ?? ''))
}

/** A mount is lost if the task sees the underlying file of its file system instead of its own. */
function coversOf({ files, root }: MountedTask): Cover[] {
  return files.flatMap(({ source, target }) => {
    const covered = inRoot(root, target)
    const instead = covered === null ? null : fileIdentity(covered)
    return instead === null ? [] : [{ source, target, instead }]
  })
}

/**
 * A host process that only enters the task's network namespace (nsenter, ip netns exec) has the host's files, and so
 * does the shim of a task with its own root.
 */
function hasTaskFiles({ pid: first, root }: MountedTask, pid: number, namespace: string): boolean {
  if (root !== HOST_ROOT) return fileIdentity(`/proc/${pid}/root/`) === fileIdentity(root)
  return first !== null && namespace === namespaceOf(first, 'mnt')
    || / \/sys .* - sysfs task /.test(readFileSync(`/proc/${pid}/mountinfo`, 'utf8'))
}
