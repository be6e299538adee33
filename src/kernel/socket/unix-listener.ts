// A listening Unix socket as a plain descriptor, which can be passed to another process. Node would remove the file of
// its own socket on close.
import { chmodSync, closeSync, openSync } from 'node:fs'
import { basename, dirname } from 'node:path'
import { AF_UNIX, SOCK_CLOEXEC, SOCK_NONBLOCK, SOCK_STREAM } from '../constants.ts'
import { copyDescriptorOf, openPipe } from '../descriptor.ts'
import { checkResult } from '../node-error.ts'
import { LISTENER_DESCRIPTOR, spawnProgram } from '../process/spawn.ts'
import { bind, close, listen, socket } from '../syscalls.ts'

/** Node's default. */
const BACKLOG = 511

/**
 * @param path its directory may be longer than sun_path allows
 * @returns a descriptor; the caller closes it
 * @throws KernelError EADDRINUSE: the file exists
 */
export function openUnixListener(path: string, mode: number): number {
  const directory = openSync(dirname(path), 'r')
  let fd = -1
  try {
    fd = checkResult('socket', socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), { path })
    const name = Buffer.from(`/proc/self/fd/${directory}/${basename(path)}\0`)
    checkResult('bind', bind(fd, Buffer.concat([Buffer.from(new Uint16Array([AF_UNIX]).buffer), name])), { path })
    checkResult('listen', listen(fd, BACKLOG), { path })
    chmodSync(path, mode)
    return fd
  } catch (error) {
    if (fd >= 0) close(fd)
    throw error
  } finally {
    closeSync(directory)
  }
}

/** A copy of the socket that spawnProgram() passed to a process. @throws KernelError as copyDescriptorOf() */
export function copyListenerOf(pid: number): number {
  return copyDescriptorOf(pid, LISTENER_DESCRIPTOR)
}

/**
 * Whether copyListenerOf() works: it needs Linux 5.6 and permission to trace the process. Security modules such as Yama
 * always let a process trace itself, so this tries a child.
 */
export function canCopyListeners(): boolean {
  const { from, to } = openPipe()
  try {
    // The child exits when the pipe is closed.
    const { pid } = spawnProgram({ argv: ['/bin/sh', '-c', 'read _'], env: {}, cwd: '/', input: from, output: from })
    try {
      close(copyDescriptorOf(pid, 0))
      return true
    } catch {
      return false
    }
  } finally {
    close(from)
    close(to)
  }
}
