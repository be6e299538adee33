// An exclusive lock on a file, by flock(2). The kernel releases it when its process ends, however that happens.
import { EAGAIN, LOCK_EX, LOCK_NB, O_CLOEXEC, O_CREAT, O_RDONLY } from './constants.ts'
import { checkResult } from './node-error.ts'
import { close, flock, open } from './syscalls.ts'

/**
 * Creates the file if it is missing.
 * @returns a descriptor, whose closing releases the lock; null if the lock is held
 */
export function tryLock(path: string): number | null {
  return lock(path, O_CREAT)
}

/** The same for an existing directory. */
export function tryLockDirectory(path: string): number | null {
  return lock(path, 0)
}

function lock(path: string, flags: number): number | null {
  const fd = checkResult('open', open(path, O_RDONLY | O_CLOEXEC | flags, 0o600), { path })
  const result = flock(fd, LOCK_EX | LOCK_NB)
  if (result >= 0) return fd
  close(fd)
  if (result !== -EAGAIN) checkResult('flock', result, { path })
  return null
}
