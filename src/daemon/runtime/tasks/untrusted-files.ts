// Access to files that a task or an image controls, without blocking the main thread. Such a file may be a FIFO
// or a device, have any size, or be under a lease (fcntl(2)) that makes a normal open wait.
import { closeSync, constants, fstatSync, ftruncateSync, openSync, readSync, statSync } from 'node:fs'
import { overwriteFile } from '../../../base/atomic-files.ts'

const NO_WAIT = constants.O_NONBLOCK | constants.O_NOCTTY

/** The text of a regular file of at most `bytesMax`; null for anything else, and if it cannot be read now. */
export function readUntrusted(path: string, bytesMax: number): string | null {
  try {
    // Opening a device can have effects of its own.
    if (!statSync(path).isFile()) return null
    const fd = openSync(path, constants.O_RDONLY | NO_WAIT)
    try {
      const found = fstatSync(fd)
      if (!found.isFile() || found.size > bytesMax) return null
      const bytes = Buffer.alloc(found.size)
      return bytes.toString('utf8', 0, readSync(fd, bytes))
    } finally {
      closeSync(fd)
    }
  } catch {
    return null
  }
}

/** overwriteFile() for a file that a task can write to. @throws EAGAIN while the task holds a lease on it */
export function overwriteUntrusted(path: string, text: string, mode: number): void {
  // No process can take a lease on a file that is open for writing.
  const fd = openSync(path, constants.O_RDWR | constants.O_CREAT | NO_WAIT, mode)
  try {
    // overwriteFile() writes as many bytes as the file has.
    const length = Buffer.byteLength(text)
    if (fstatSync(fd).size > length) ftruncateSync(fd, length)
    overwriteFile(path, text, mode)
  } finally {
    closeSync(fd)
  }
}
