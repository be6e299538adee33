// The directory /run/netns: how it comes to be, and what lies in it.
import { lstatSync, mkdirSync, readdirSync, statfsSync, unlinkSync } from 'node:fs'
import { ConflictError } from '../../base/errors.ts'
import { unlessMissing } from '../../base/read-file.ts'
import {
  EAGAIN, EINVAL, LOCK_EX, LOCK_NB, MS_BIND, MS_REC, MS_SHARED, NSFS_MAGIC, O_CLOEXEC, O_RDONLY,
} from '../constants.ts'
import { checkResult, kernelErrorOf } from '../node-error.ts'
import * as sys from '../syscalls.ts'

export const NETNS_DIRECTORY = '/run/netns'
export const ROOT_HINT = 'requires root (CAP_SYS_ADMIN)'

const LOCK_TRIES_MAX = 40
const LOCK_PAUSE_MS = 25

/**
 * Make /run/netns a shared mount, so that deleting a name shows in every mount namespace that
 * copied it. Under a lock, as iproute2 does it: two processes that do it at once would mount it on
 * itself twice, and the mounts double from then on (https://bugs.debian.org/949235).
 */
export function shareNetnsDirectory(): void {
  const path = NETNS_DIRECTORY
  try {
    mkdirSync(path, { recursive: true, mode: 0o755 })
  } catch (error) {
    throw kernelErrorOf(error, ROOT_HINT)
  }
  // Not recursively: that would visit every name.
  if (sys.mount('', path, 'none', MS_SHARED) >= 0) return
  const fd = checkResult('open', sys.open(path, O_RDONLY | O_CLOEXEC), { path }, ROOT_HINT)
  try {
    lockBriefly(fd)
    const result = share()
    if (result >= 0) return
    // EINVAL: it is not a mount point yet.
    if (result !== -EINVAL) checkResult('mount', result, { path }, ROOT_HINT)
    checkResult('mount', sys.mount(path, path, 'none', MS_BIND | MS_REC), { path }, ROOT_HINT)
    checkResult('mount', share(), { path }, ROOT_HINT)
  } finally {
    sys.close(fd)
  }
}

function share(): number {
  return sys.mount('', NETNS_DIRECTORY, 'none', MS_SHARED | MS_REC)
}

/** A holder is done in microseconds; one that is not within a second does something else. */
function lockBriefly(fd: number): void {
  const never = new Int32Array(new SharedArrayBuffer(4))
  for (let tries = 0; tries < LOCK_TRIES_MAX; tries += 1) {
    if (sys.flock(fd, LOCK_EX | LOCK_NB) !== -EAGAIN) return
    Atomics.wait(never, 0, 0, LOCK_PAUSE_MS)
  }
}

export function namesInNetnsDirectory(): string[] {
  return unlessMissing(() => readdirSync(NETNS_DIRECTORY), kernelErrorOf)?.sort() ?? []
}

export function isNamespace(path: string): boolean {
  return unlessMissing(() => statfsSync(path), kernelErrorOf)?.type === NSFS_MAGIC
}

/**
 * A process that dies between making the file and mounting on it leaves an empty file: remove it.
 * @throws ConflictError when something else lies there
 */
export function removeLeftover(path: string): void {
  const stat = lstatSync(path, { throwIfNoEntry: false })
  if (stat === undefined) return
  if (!stat.isFile() || stat.size > 0) {
    throw new ConflictError(`${path} exists but is not a network namespace; remove it`)
  }
  unlinkIfThere(path)
}

export function unlinkIfThere(path: string): void {
  unlessMissing(() => unlinkSync(path), error => kernelErrorOf(error, ROOT_HINT))
}
