// Runs a history of steps on a new cluster, checks it after every step, and shortens one that fails. These variables
// apply to every kind of history:
//   SIMULATION_SEED, SIMULATION_SEEDS   the first seed, and their number
//   SIMULATION_MOVES                    the length of a history; a move has one or more steps
//   SIMULATION_REPLAY=FILE              takes the steps of a printed history instead, with the first seed
//   SIMULATION_SHRINK=1                 shortens a history that fails
//   SIMULATION_IGNORE=REGEXP            continues after these violations
//   SIMULATION_PRINT=1                  prints the histories that pass too
//   SIMULATION_LOG=LEVEL                prints the logs of the daemons
import type { ExecutionContext } from 'ava'
import { type Cluster, type Outcome, PATIENCE_MS, type Step } from './cluster.test-kit.ts'
import { seedRandomness, simulateTime } from './time.test-kit.ts'

export interface Checker {
  /** Takes a step that the cluster does not know. False for any other step. */
  take?(step: Step): boolean
  /**
   * It may let time pass. `note` adds a line to the transcript.
   * @returns violations, each as "KIND: DETAILS"
   */
  check(outcome: Outcome, note: (line: string) => void): Promise<string[]>
  close(): void
}

/** A kind of history. */
export type Kind<C extends Cluster> = Readonly<
  { Cluster: new() => C; checkers: readonly (new(cluster: C) => Checker)[] }
>
type Script<C> = (cluster: C) => Iterable<string>

const { env } = process
export const FIRST_SEED = Number(env['SIMULATION_SEED'] ?? 1)
export const REPLAY = env['SIMULATION_REPLAY']
const IGNORED = env['SIMULATION_IGNORE'] === undefined ? undefined : new RegExp(env['SIMULATION_IGNORE'])

/** In simulated time, without what skipTime() skips. */
const STEP_MS_MAX = 4 * PATIENCE_MS
const TICK_MS = 1000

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
    let leftMs = STEP_MS_MAX
    const timer = setInterval(() => {
      leftMs -= TICK_MS
      if (leftMs <= 0) reject(new Error('the last step does not end'))
    }, TICK_MS)
    work.then(resolve, reject).finally(() => clearInterval(timer))
  })
}

/** @param ignored violations that only appear in the transcript */
export async function runHistory<C extends Cluster>(kind: Kind<C>, seed: number, script: Script<C>,
  ignored = IGNORED): Promise<History> {
  const restorers = [simulateTime(), seedRandomness(seed)]
  const cluster = new kind.Cluster()
  const checkers = kind.checkers.map(Class => new Class(cluster))
  const [steps, transcript]: [string[], string[]] = [[], []]
  const note = (line: string): void => void transcript.push(`  # ${line}`)
  const ended = (violation: string | null): History => ({ seed, steps, transcript, violation })
  try {
    await unlessStuck(cluster.open())
    for (const step of script(cluster)) {
      steps.push(step)
      transcript.push(step)
      const outcome = checkers.some(checker => checker.take?.(cluster.parse(step)))
        ? { ...cluster.parse(step), code: 0, output: '', before: cluster.view }
        : await unlessStuck(cluster.take(step))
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
    await unlessStuck(cluster.close()).catch((cause: unknown) => {
      throw new Error(`the cluster of seed ${seed} did not close after:\n${transcript.join('\n')}`, { cause })
    }).finally(() => restorers.forEach(restore => restore()))
  }
}

/** The steps of a transcript. */
export const stepsIn = (text: string): string[] =>
  text.split('\n').map(line => line.trim()).filter(line => /^node\d+: /.test(line))

/** Drops ever shorter runs of steps, as long as the same kind of violation remains. */
export async function shrink<C extends Cluster>(kind: Kind<C>, failed: History): Promise<History> {
  const kindOf = ({ violation }: History): string | undefined => violation?.split(':')[0]
  let best = failed
  for (let length = Math.ceil(best.steps.length / 4); length >= 1; length = Math.floor(length / 2)) {
    for (let end = best.steps.length - 1; end > 0; end = Math.min(end - length, best.steps.length - 1)) {
      const from = Math.max(0, end - length)
      const steps = best.steps.toSpliced(from, end - from)
      const tried = await runHistory(kind, best.seed, () => steps)
      if (kindOf(tried) === kindOf(failed)) best = tried
    }
  }
  return best
}

export async function checkHistory<C extends Cluster>(t: ExecutionContext, kind: Kind<C>, seed: number,
  script: Script<C>): Promise<void> {
  let history = await runHistory(kind, seed, script)
  if (history.violation !== null && env['SIMULATION_SHRINK'] === '1') history = await shrink(kind, history)
  if (history.violation !== null || env['SIMULATION_PRINT'] === '1') t.log(history.transcript.join('\n'))
  if (history.violation === null) t.pass()
  else t.fail(`${history.violation}; repeat it with SIMULATION_SEED=${seed} SIMULATION_SEEDS=1`)
}
