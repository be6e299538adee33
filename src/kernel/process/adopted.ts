// The ends of processes that are not our children, so that no signal tells of them. Each has a pidfd, and
// one poll(2) asks for all: hundreds of them cost no more system calls than one.
import { POLLIN } from '../constants.ts'
import { close, pidfdOpen, poll } from '../syscalls.ts'
import { isProcess } from './processes.ts'

const LOOK_MS = 250

/** `fd` is below 0 where there is no pidfd, before Linux 5.3 or with no descriptor left: /proc is read then. */
type Adopted = Readonly<{ pid: number; start: string; fd: number; onEnd: () => void }>

const adopted = new Set<Adopted>()
let timer: NodeJS.Timeout | undefined

/**
 * Settles when the process has ended, also while nobody has reaped it. It keeps no event loop alive.
 * @param start see processStart()
 */
export function untilEnded(pid: number, start: string, open = pidfdOpen): Promise<void> {
  const fd = open(pid)
  // Afterwards: the pid may have become another's just before.
  if (!isProcess(pid, start)) {
    if (fd >= 0) close(fd)
    return Promise.resolve()
  }
  timer ??= setInterval(look, LOOK_MS).unref()
  return new Promise(onEnd => adopted.add({ pid, start, fd, onEnd }))
}

function look(): void {
  const all = [...adopted]
  // Of each a struct pollfd: the descriptor, then what is asked and what is answered in a half each.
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
