// Ends this process without any cleanup.
import { alarm, exit } from '../syscalls.ts'

/** process.exit() would wait for every worker thread, even one that is blocked in a system call. */
export function exitAtOnce(code: number): never {
  exit(code)
}

/** The kernel sends SIGALRM, so this also ends a process whose main thread hangs. */
export function killSelfAfter(seconds: number): void {
  alarm(Math.ceil(seconds))
}
