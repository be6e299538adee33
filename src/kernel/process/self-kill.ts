// Ends this process without any cleanup.
import { alarm } from '../syscalls.ts'

/** process.exit() alone would wait for every worker thread, even one that is blocked in a system call. */
export function killSelf(): never {
  process.kill(process.pid, 'SIGKILL')
  process.exit(1) // the init process of a PID namespace is immune to its own signals
}

/** The kernel sends SIGALRM, so this also ends a process whose main thread hangs. */
export function killSelfAfter(seconds: number): void {
  alarm(Math.ceil(seconds))
}
