// Detects the exit of processes that are not children of this one, and so cause no SIGCHLD. Each has a pidfd, and one
// poll(2) checks them all, so hundreds cost no more system calls than one.
import { POLLIN } from '../constants.ts'
import { close, pidfdOpen, poll } from '../syscalls.ts'
import { isProcess } from './processes.ts'

const LOOK_MS = 250

/** `fd` is negative without a pidfd (before Linux 5.3, or with no descriptor left); /proc is read then. */
type Adopted = Readonly<{ pid: number; start: string; fd: number; onEnd: () => void }>

const adopted = new Set<Adopted>()
let timer: NodeJS.Timeout | undefined

/**
 * Resolves when the process has exited, even if it has not been reaped. It does not keep the event loop alive.
 * @param start see processStart()
 */
export function untilEnded(pid: number, start: string, open = pidfdOpen): Promise<void> {
  const fd = open(pid)
  // Check after opening, because the PID may have been reused just before.
  if (!isProcess(pid, start)) {
    if (fd >= 0) close(fd)
    return Promise.resolve()
  }
  timer ??= setInterval(look, LOOK_MS).unref()
  return new Promise(onEnd => adopted.add({ pid, start, fd, onEnd }))
}

function look(): void {
  const all = [...adopted]
  // One struct pollfd each: the descriptor, then the requested and the returned events in 16 bits each.
  const fds = new Int32Array(all.length * 2)
  all.forEach(({ fd }, n) => fds.set([fd, POLLIN], n * 2))
  const isPolled = poll(fds, 0) >= 0
  all.forEach((one, n) => {
    const lives = isPolled && one.fd >= 0 ? fds[n * 2 + 1] === POLLIN : isProcess(one.pid, one.start)
    if (lives) return
    adopted.delete(one)
    if (one.fd >= 0) close(one.fd)
    one.onEnd()
  })
  if (adopted.size > 0) return
  clearInterval(timer)
  timer = undefined
}
