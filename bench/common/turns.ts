// The method of comparison: subjects alternate, so that a change in the machine's speed affects all of them alike.
import { makeRandom, pick, type Random32 } from '../../src/base/prng.ts'

/**
 * Measures every subject once in each turn, in a new random order. A fixed order would let one subject always follow
 * the same other one, and could coincide with a periodic disturbance.
 * @returns each subject's results, in the order of the turns
 */
export async function takeTurns<Subject, Result>(
  subjects: readonly Subject[],
  turns: number,
  measure: (subject: Subject, turn: number) => Promise<Result>,
  random: Random32 = makeRandom(Date.now()),
): Promise<Result[][]> {
  const results = subjects.map((): Result[] => [])
  for (let turn = 0; turn < turns; turn++) {
    const waiting = [...subjects.keys()]
    while (waiting.length > 0) {
      const index = waiting.splice(pick(random, waiting.length), 1)[0]!
      results[index]!.push(await measure(subjects[index]!, turn))
    }
  }
  return results
}
