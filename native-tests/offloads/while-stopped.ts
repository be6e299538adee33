// Lets frames accumulate in front of a daemon.
import { readdirSync, readFileSync } from 'node:fs'
import type { Lab } from '../harness/lab.ts'
import { until } from '../harness/wait.ts'

/** Runs `action` while every thread of the node's daemon is stopped. */
export async function whileStopped(lab: Lab, node: string, action: () => Promise<unknown>): Promise<void> {
  const { pid } = await lab.status(node)
  const threads = lab.path(node, `/proc/${pid}/task`)
  await lab.out(node, 'kill', '-STOP', String(pid))
  try {
    await until('all threads are stopped', () => readdirSync(threads).every(id => !isRunning(`${threads}/${id}`)))
    await action()
  } finally {
    await lab.out(node, 'kill', '-CONT', String(pid))
  }
}

function isRunning(thread: string): boolean {
  try {
    return !/^State:\s+T/m.test(readFileSync(`${thread}/status`, 'utf8'))
  } catch {
    return false // the thread has ended
  }
}
