// Runs the simulated histories of a range of seeds in a test, and prints how to repeat one that fails.
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { ExecutionContext } from 'ava'

export type Histories = Readonly<{
  run: (seed: number) => Readonly<{ fault: string | null; story: readonly string[] }>
  /** The command that runs the same kind of history. */
  command: string
}>

export async function checkSeeds(t: ExecutionContext, { command, run }: Histories, first: number,
  count: number): Promise<void> {
  for (let seed = first; seed < first + count; seed += 1) {
    const { fault, story } = run(seed)
    if (fault !== null) {
      for (const line of story) t.log(line)
      t.fail(`${fault}; repeat it with: ${command} --seeds 1 --first ${seed}`)
    }
    // Lets ava send the results of earlier tests.
    await nextTurn()
  }
  t.pass()
}
