// Jobs: services whose tasks run until they exit with code 0. A job is a replicated or global service with `task.job`.
// That field is stored like a task option, so older nodes never get its tasks, and each iteration has its own template.
import type { ServiceFact, TaskFact } from './facts.ts'
import type { ServiceMode } from './spec/modes.ts'
import type { RolloutRow, ServiceSpec } from './rows.ts'
import { templateOf } from './templates.ts'

/** Final results of slots. "failed": the restart policy allows no further attempt. */
export type Outcome = 'complete' | 'failed'
/** By slot. */
export type Outcomes = ReadonlyMap<string, Outcome>

/** Exited tasks of one job whose logs a node keeps. They count toward its limit of tasks. */
export const JOB_LOGS_MAX = 128

export const isJob = ({ spec }: Pick<ServiceFact, 'spec'>): boolean => spec.task.job !== undefined

/** Counts from 0, as in Docker. Every update of a job changes its template, and so its generation. */
export const iterationOf = ({ generation }: Pick<TaskFact, 'generation'>): number => generation - 1

/** The mode as users specify it. */
export function shownMode({ mode, task }: ServiceSpec): ServiceMode {
  return task.job === undefined ? mode : `${mode}-job`
}

/** The outcomes that the managers have recorded for the current iteration. */
export function recordedOutcomes(service: Pick<ServiceFact, 'spec'>, rollout: RolloutRow | undefined): Outcomes {
  if (rollout?.job?.template !== templateOf(service)) return new Map()
  const slotsIn = (bitmap: string): string[] => [...BigInt(`0x${bitmap}`).toString(2)].reverse()
    .flatMap((bit, n) => bit === '1' ? String(n + 1) : [])
  const { job } = rollout
  return new Map((['failed', 'complete'] as const)
    .flatMap(outcome => slotsIn(job[outcome]).map(slot => [slot, outcome] as const)))
}

/** The inverse of recordedOutcomes(). To an older node the row is an update that has completed. */
export function outcomesRow(service: Pick<ServiceFact, 'generation' | 'spec'>, outcomes: Outcomes): RolloutRow {
  const bits = { complete: 0n, failed: 0n }
  for (const [slot, outcome] of outcomes) bits[outcome] |= 1n << BigInt(Number(slot) - 1)
  const { startedAt } = service.spec.task.job!
  return { generation: service.generation, state: 'completed', slots: [], startedAt, finishedAt: startedAt, message: '',
    job: { template: templateOf(service), complete: bits.complete.toString(16), failed: bits.failed.toString(16) } }
}
