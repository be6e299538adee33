// Mounts in the mount namespaces of other processes. A thread that enters one needs its own working directory and root,
// which the threads of a process normally share. So all of this is synchronous, and is for a thread that does nothing
// else; the other threads stay where they are.
import { statSync } from 'node:fs'
import {
  CLONE_FS, CLONE_NEWNS, MOVE_MOUNT_F_EMPTY_PATH, MOVE_MOUNT_T_SYMLINKS, O_CLOEXEC, O_RDONLY,
  OPEN_TREE_CLONE,
} from '../constants.ts'
import { checkResult } from '../node-error.ts'
import * as sys from '../syscalls.ts'

export type Cover = Readonly<{
  /** File or directory, as the calling thread sees it. */
  source: string
  /** The mount point, as the other process sees it; links are resolved there. */
  target: string
  /** The fileIdentity() that `target` must have now. Anything else there is left alone. */
  instead: string
}>

/** A string that identifies a file uniquely; null if there is none at `path`. */
export function fileIdentity(path: string): string | null {
  const found = statSync(path, { bigint: true, throwIfNoEntry: false })
  return found === undefined ? null : `${found.dev}:${found.ino}`
}

/**
 * Permanently gives the calling thread its own working directory and root.
 * @returns a descriptor of its mount namespace, through which coverIn() returns
 */
export function leaveSharedFolder(): number {
  checkResult('unshare', sys.unshare(CLONE_FS), {})
  return openNamespace('/proc/thread-self/ns/mnt')
}

/**
 * In a process's mount namespace, mounts each `source` on its `target`, if the underlying file is exposed there. Needs
 * Linux 5.2.
 * @param home from leaveSharedFolder()
 * @returns how many were mounted
 * @throws KernelError ENOENT if the process is gone
 */
export function coverIn(home: number, pid: number, covers: readonly Cover[]): number {
  const there = openNamespace(`/proc/${pid}/ns/mnt`)
  const mounts: number[] = []
  try {
    for (const { source } of covers) {
      mounts.push(checkResult('open_tree', sys.openTree(source, OPEN_TREE_CLONE | O_CLOEXEC),
        { source }))
    }
    checkResult('setns', sys.setns(there, CLONE_NEWNS), { pid })
    try {
      return covers.filter((cover, n) => coverHere(cover, mounts[n]!)).length
    } finally {
      checkResult('setns', sys.setns(home, CLONE_NEWNS), { namespace: 'home' })
    }
  } finally {
    for (const fd of [there, ...mounts]) sys.close(fd)
  }
}

function coverHere({ target, instead }: Cover, mount: number): boolean {
  if (fileIdentity(target) !== instead) return false
  const flags = MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_SYMLINKS
  checkResult('move_mount', sys.moveMount(mount, target, flags), { target })
  return true
}

function openNamespace(path: string): number {
  return checkResult('open', sys.open(path, O_RDONLY | O_CLOEXEC), { path })
}
