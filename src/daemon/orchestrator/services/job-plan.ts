// The part of planning a service that concerns jobs.
import { isDeepStrictEqual } from 'node:util'
import { UsageError } from '../../../base/errors.ts'
import { present } from '../../../base/present.ts'
import { JOB_POLICY_REFUSAL, type ServiceMode } from '../../../cluster/services/spec/modes.ts'
import { DEFAULT_POLICY } from '../../../cluster/services/spec/requests.ts'
import type { ServiceSpec, ServiceTemplate, UpdatePolicy } from '../../../cluster/services/rows.ts'

/**
 * The `job` of a template. A new iteration gets its start time when the row is written.
 * @param maxConcurrent 0 or undefined: unlimited
 */
export function plannedJob(mode: ServiceMode, maxConcurrent: number | undefined, before: ServiceSpec | undefined,
): Pick<ServiceTemplate, 'job'> {
  if (maxConcurrent !== undefined && mode !== 'replicated-job') {
    throw new UsageError('--max-concurrent can only be used with --mode replicated-job')
  }
  if (mode === 'replicated' || mode === 'global') return {}
  return { job: present({ startedAt: before?.task.job?.startedAt ?? 0, maxConcurrent: maxConcurrent || undefined }) }
}

/** A job never restarts a task that has completed. */
export function restartOf({ job, restart }: ServiceTemplate): ServiceTemplate['restart'] {
  return job !== undefined && restart.condition === 'any' ? { ...restart, condition: 'on-failure' } : restart
}

/** @throws UsageError if the spec is a job's and has an update policy */
export function checkJob({ name, rollback, task, update }: Omit<ServiceSpec, 'ports'>): void {
  if (task.job === undefined) return
  const isDefault = ({ maxFailureRatio = 0, ...policy }: UpdatePolicy): boolean =>
    maxFailureRatio === 0 && isDeepStrictEqual(policy, DEFAULT_POLICY)
  if (!isDefault(update) || !isDefault(rollback)) throw new UsageError(JOB_POLICY_REFUSAL, { name })
}
