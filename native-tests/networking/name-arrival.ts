// Observes when each node first resolves the name of a new task.
import { join } from 'node:path'
import type { Lab } from '../harness/lab.ts'
import { until, within } from '../harness/wait.ts'

/**
 * Creates a task on node1 while the task "util" of every node asks for its name every 2 ms.
 * @returns for each node, the time of the first address record in milliseconds since 1970; 0 if there was none
 */
export async function firstAnswerTimes(lab: Lab, name: string): Promise<number[]> {
  const asking = lab.nodes.map(node =>
    lab.start(`${node}/util`, 'python3', join(import.meta.dirname, 'await-name.py'), name))
  await until('all ask', () => asking.every(one => one.stdout.includes('asking')))
  await lab.bareTask('node1', name, 'demo')
  await Promise.all(asking.map(one => within('an answer', one.ended)))
  return asking.map(one => Number(one.stdout.split('\n')[1]))
}
