// Descriptors that are plain numbers, because no part of Node owns them.
import { writeSync } from 'node:fs'
import { EINVAL, F_DUPFD_CLOEXEC, F_SETFD, FD_CLOEXEC, MFD_CLOEXEC, MFD_NOEXEC_SEAL, O_CLOEXEC } from './constants.ts'
import { checkResult } from './node-error.ts'
import { close, fcntl, memfdCreate, mkfifo, pidfdGetfd, pidfdOpen, pipe2 } from './syscalls.ts'

/** Descriptors below are for stdin, stdout, stderr and the like. */
const LOWEST_COPY = 10

/** Close a descriptor that no port and no worker has taken over. */
export function closeDescriptor(fd: number): void {
  close(fd)
}

/**
 * A file that is in memory alone and has no path, to be read from its beginning.
 * @returns its descriptor, which the caller closes
 */
export function openMemory(content: Uint8Array): number {
  const sealed = memfdCreate('tapmesh', MFD_CLOEXEC | MFD_NOEXEC_SEAL)
  const fd = checkResult('memfd_create', sealed === -EINVAL ? memfdCreate('tapmesh', MFD_CLOEXEC) : sealed, {})
  try {
    // At positions, so that whoever is handed the descriptor begins at zero.
    for (let at = 0; at < content.length;) at += writeSync(fd, content, at, content.length - at, at)
    return fd
  } catch (error) {
    close(fd)
    throw error
  }
}

export function setCloseOnExec(fd: number): void {
  fcntl(fd, F_SETFD, FD_CLOEXEC)
}

/** Another descriptor of the same thing, for a second owner. */
export function copyDescriptor(fd: number): number {
  return checkResult('fcntl F_DUPFD_CLOEXEC', fcntl(fd, F_DUPFD_CLOEXEC, LOWEST_COPY), {})
}

/**
 * A copy of what another process has open.
 * @throws KernelError ESRCH: it has ended; EBADF; EPERM: CAP_SYS_PTRACE is missing; ENOSYS before
 * Linux 5.6
 */
export function copyDescriptorOf(pid: number, fd: number): number {
  const process = checkResult('pidfd_open', pidfdOpen(pid), { pid })
  try {
    return checkResult('pidfd_getfd', pidfdGetfd(process, fd), { pid })
  } finally {
    close(process)
  }
}

export type Pipe = Readonly<{ from: number; to: number }>

/** A pipe(7), by the ends to read from and to write to. */
export function openPipe(): Pipe {
  const ends = new Int32Array(2)
  checkResult('pipe2', pipe2(ends, O_CLOEXEC), {})
  const [from = -1, to = -1] = ends
  return { from, to }
}

export function makeFifo(path: string | Buffer, mode: number): void {
  checkResult('mkfifo', mkfifo(Buffer.concat([Buffer.from(path), Buffer.of(0)]), mode), { path: String(path) })
}
