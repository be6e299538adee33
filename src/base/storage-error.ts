// Explains each errno of a storage error and gives its remedy, so that a full disk is never mistaken for a damaged
// file.
import { statSync } from 'node:fs'
import { dirname } from 'node:path'
import { KernelError, TapmeshError } from './errors.ts'

/** The cause and the remedy; `PLACE` is replaced by the directory. */
const FAULTS: Readonly<Record<string, readonly [what: string, remedy: string]>> = {
  ENOSPC: ['disk full', 'free up space in PLACE (check with: df -h PLACE, df -i PLACE)'],
  EDQUOT: ['disk quota exceeded', 'free up space in PLACE, or raise the quota'],
  EROFS: ['read-only file system', 'remount PLACE read-write'],
  EACCES: ['permission denied', 'check the owner and mode of PLACE, and which user runs tapmesh'],
  EPERM: ['operation not permitted', 'check the attributes of PLACE (lsattr), and which user runs tapmesh'],
  EIO: ['input/output error', 'check the kernel log: dmesg'],
  EMFILE: ['too many open files', 'raise the open file limit (LimitNOFILE in the systemd unit)'],
  ENFILE: ['too many open files in system', 'raise sysctl fs.file-max'],
  ENOMEM: ['out of memory', 'check memory usage: free -m'],
}

/** The state could not be stored. The API reports it as status 500. */
export class StorageError extends TapmeshError {
  constructor(message: string, path: string, errno: string | null, cause?: unknown) {
    super('TM_STORE', message, { path, errno }, cause)
  }
}

/** A change has taken effect in memory, but the disk has refused it so far. */
export class UnsavedChangeError extends TapmeshError {
  constructor(cause: StorageError) {
    super(cause.code, `${cause.message}; the change is in effect, but may be lost if the daemon stops before it is saved`,
      cause.facts, cause)
  }
}

/**
 * Wraps an error from writing the file or directory `path`.
 * @param errno for example "ENOSPC", if `error` does not carry it
 */
export function unwritable(path: string, error: unknown, errno = errnoName(error)): StorageError {
  return new StorageError(storageText('cannot write', path, errno), path, errno, error)
}

/**
 * Whether `path` exists.
 * @throws StorageError if that cannot be determined, because it may exist
 */
export function isThere(path: string): boolean {
  try {
    return statSync(path, { throwIfNoEntry: false }) !== undefined
  } catch (error) {
    const errno = errnoName(error)
    throw new StorageError(storageText('cannot stat', path, errno), path, errno, error)
  }
}

/**
 * "disk full: cannot write /a/b; free up space in /a …".
 * @param doing for example "cannot read"
 * @param errno for example "ENOSPC"; null if the system gave none
 */
export function storageText(doing: string, path: string, errno: string | null): string {
  const fault = errno === null ? undefined : FAULTS[errno]
  if (fault === undefined) return `${doing} ${path}${errno === null ? '' : `: ${errno}`}`
  const [what, remedy] = fault
  return `${what}: ${doing} ${path}; ${remedy.replaceAll('PLACE', dirname(path))}`
}

/** The errno name of a system error, such as "ENOSPC"; null for any other error. */
export function errnoName(error: unknown): string | null {
  if (error instanceof KernelError) return error.errnoName
  if (!(error instanceof Error) || !('code' in error)) return null
  return typeof error.code === 'string' && /^E[A-Z0-9]+$/.test(error.code) ? error.code : null
}
