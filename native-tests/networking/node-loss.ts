// Kills a daemon, and waits until the other nodes have stopped using its tasks.
import { peersOf } from '../harness/cluster.ts'
import type { Lab } from '../harness/lab.ts'
import { until } from '../harness/wait.ts'

/** Grows with `failureDetectionMultiplier`. */
const DEAD_DEADLINE_MS = 120_000

export async function killUntilDead(lab: Lab, victim: string): Promise<void> {
  await lab.daemon(victim, 'kill')
  for (const node of lab.nodes.filter(one => one !== victim)) {
    await until(`${node} sees ${victim} dead`, async () =>
      (await peersOf(lab, node)).some(({ name, state }) => name === victim && state === 'dead'), DEAD_DEADLINE_MS)
    await until(`${node} has no backend on ${victim}`, async () =>
      (await lab.client(node).balanced()).every(({ backends }) => backends.every(one => one.node !== victim)))
  }
}
