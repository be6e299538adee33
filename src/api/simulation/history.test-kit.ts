// Runs a history of steps on a new cluster, checks it after every step, and shortens one that fails.
import { Cluster, type Outcome, PATIENCE_MS } from './cluster.test-kit.ts'
import { seedRandomness, simulateTime } from './time.test-kit.ts'
import { VolumeChecker } from './volume-checker.test-kit.ts'

export interface Checker {
  /**
   * It may let time pass. `note` adds a line to the transcript.
   * @returns violations, each as "KIND: DETAILS"
   */
  check(outcome: Outcome, note: (line: string) => void): Promise<string[]>
  close(): void
}

const CHECKERS: readonly (new(cluster: Cluster) => Checker)[] = [VolumeChecker]

/** In simulated time. */
const STEP_MS_MAX = 4 * PATIENCE_MS

export type History = Readonly<{
  seed: number
  /** Those that were taken. */
  steps: readonly string[]
  /** The steps, with their output and effects as comments. It can be replayed. */
  transcript: readonly string[]
  /** The one that ended the history. */
  violation: string | null
}>

function unlessStuck<T>(work: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error('the last step does not end')), STEP_MS_MAX)
    work.then(resolve, reject).finally(() => clearTimeout(timer))
  })
}

/** @param ignored violations that only appear in the transcript */
export async function runHistory(seed: number, script: (cluster: Cluster) => Iterable<string>,
  ignored?: RegExp): Promise<History> {
  const restorers = [simulateTime(), seedRandomness(seed)]
  const cluster = new Cluster()
  const checkers = CHECKERS.map(Kind => new Kind(cluster))
  const [steps, transcript]: [string[], string[]] = [[], []]
  const note = (line: string): void => void transcript.push(`  # ${line}`)
  const ended = (violation: string | null): History => ({ seed, steps, transcript, violation })
  try {
    await unlessStuck(cluster.open())
    for (const step of script(cluster)) {
      steps.push(step)
      transcript.push(step)
      const outcome = await unlessStuck(cluster.take(step))
      if (outcome === null) {
        steps.pop()
        transcript.pop()
        continue
      }
      for (const line of outcome.output.split('\n')) if (line !== '') note(`> ${line}`)
      if (outcome.code !== 0) note(`exit code ${outcome.code}`)
      const violations: string[] = []
      for (const checker of checkers) violations.push(...await unlessStuck(checker.check(outcome, note)))
      for (const violation of violations) note(`VIOLATION ${violation}`)
      const violation = violations.find(one => ignored?.test(one) !== true)
      if (violation !== undefined) return ended(violation)
    }
    return ended(null)
  } catch (error) {
    return ended(`exception: ${(error as Error).stack}`)
  } finally {
    for (const checker of checkers) checker.close()
    await cluster.close()
    for (const restore of restorers) restore()
  }
}

/** The steps of a transcript. */
export const stepsIn = (text: string): string[] =>
  text.split('\n').map(line => line.trim()).filter(line => /^node\d+: /.test(line))

/** Drops ever shorter runs of steps, as long as the same kind of violation remains. */
export async function shrink(failed: History, ignored?: RegExp): Promise<History> {
  const kindOf = ({ violation }: History): string | undefined => violation?.split(':')[0]
  let best = failed
  for (let length = Math.ceil(best.steps.length / 4); length >= 1; length = Math.floor(length / 2)) {
    for (let end = best.steps.length - 1; end > 0; end = Math.min(end - length, best.steps.length - 1)) {
      const from = Math.max(0, end - length)
      const steps = best.steps.toSpliced(from, end - from)
      const tried = await runHistory(best.seed, () => steps, ignored)
      if (kindOf(tried) === kindOf(failed)) best = tried
    }
  }
  return best
}
