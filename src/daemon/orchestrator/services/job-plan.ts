// The part of planning a service that concerns jobs.
import { isDeepStrictEqual } from 'node:util'
import { ConflictError, UsageError } from '../../../base/errors.ts'
import { present } from '../../../base/present.ts'
import { levelOf } from '../../../cluster/features/level.ts'
import { meetsAll } from '../../../cluster/services/spec/constraints.ts'
import type { NodeFact } from '../../../cluster/services/facts.ts'
import { JOB_POLICY_REFUSAL, type ServiceMode } from '../../../cluster/services/spec/modes.ts'
import { DEFAULT_POLICY } from '../../../cluster/services/spec/requests.ts'
import type { ServiceSpec, ServiceTemplate, UpdatePolicy } from '../../../cluster/services/rows.ts'
import { ownConstraints } from '../../../cluster/services/service-codec.ts'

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

/** @throws TapmeshError if the spec is a job's, and it has an update policy or the cluster cannot run it */
export function checkJob({ name, rollback, task, update }: Omit<ServiceSpec, 'ports'>, nodes: readonly NodeFact[],
): void {
  if (task.job === undefined) return
  const isDefault = ({ maxFailureRatio = 0, ...policy }: UpdatePolicy): boolean =>
    maxFailureRatio === 0 && isDeepStrictEqual(policy, DEFAULT_POLICY)
  if (!isDefault(update) || !isDefault(rollback)) throw new UsageError(JOB_POLICY_REFUSAL, { name })
  // An older manager would lease addresses to finished slots, and could replace the job with an ordinary service.
  const older = nodes.filter(node => node.role === 'manager' && levelOf(node) < 3)
  if (older.length === 0) return
  throw new ConflictError(`service "${name}" is a job, and jobs are not supported by these managers: `
    + `${older.map(node => node.name).sort().join(', ')}; upgrade all managers first`, { name })
}

/** A warning for each node that a global job leaves out because of its release. */
export function olderNodeWarnings({ mode, name, task }: ServiceSpec, nodes: readonly NodeFact[]): string[] {
  if (task.job === undefined || mode !== 'global') return []
  return nodes.filter(node => meetsAll(ownConstraints(task), node) && levelOf(node) < 3)
    .map(node => `${node.name} runs an older release: its ${name} task will start when the node is upgraded`).sort()
}
