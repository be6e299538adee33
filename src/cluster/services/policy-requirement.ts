// The constraint that keeps the tasks of a service that a policy selects away from older nodes. It is the only part of a
// template that comes and goes without replacing tasks. Older releases hash it like any other constraint, so each node
// gives its tasks the new hash. It is always the first constraint, so that each of the two hashes follows from the other.
import { requirementOf } from '../legacy/capabilities.ts'
import type { ServiceSpec, ServiceTemplate } from './rows.ts'

const REQUIREMENT = requirementOf('policy')

export const requiresPolicy = ({ constraints }: ServiceTemplate): boolean => constraints.includes(REQUIREMENT)

export function withPolicyRequirement(task: ServiceTemplate, isRequired: boolean): ServiceTemplate {
  if (requiresPolicy(task) === isRequired) return task
  const constraints = isRequired ? [REQUIREMENT, ...task.constraints] : task.constraints.filter(one => one !== REQUIREMENT)
  return { ...task, constraints }
}

/** No older release runs jobs, and the progress of a job is recorded under its hash. */
export function specRequiringPolicy(spec: ServiceSpec, isRequired: boolean): ServiceSpec {
  const task = withPolicyRequirement(spec.task, isRequired && spec.task.job === undefined)
  return task === spec.task ? spec : { ...spec, task }
}
