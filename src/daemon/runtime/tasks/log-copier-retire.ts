// Ends a log copier, so that another one may write its logs.
import { setTimeout as delay } from 'node:timers/promises'
import { isProcess, signalProcess } from '../../../kernel/process/processes.ts'

const RETIRE_MS_MAX = 10_000
const RETIRE_POLL_MS = 5

export type CopierProcess = Readonly<{ pid: number; start: string }>

/** Settles when it has written everything that it read, and has exited. */
export async function retire({ pid, start }: CopierProcess): Promise<void> {
  const deadline = performance.now() + RETIRE_MS_MAX
  while (isProcess(pid, start)) {
    if (performance.now() > deadline) return signalProcess(pid, 'SIGKILL')
    // Repeated, because a copier that is still starting ignores it.
    signalProcess(pid, 'SIGURG')
    await delay(RETIRE_POLL_MS)
  }
}
