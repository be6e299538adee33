// Whether a task is what its service is to have now. Generations are counted on each side of a
// split, so two tasks of one generation may differ: what they were started with tells.
import { createHash } from 'node:crypto'
import type { ServiceFact, TaskFact } from './facts.ts'
import { requiresPolicy, withPolicyRequirement } from './policy-requirement.ts'
import { ENDED_STATES, type RolloutRow, type ServiceTemplate } from './rows.ts'
import { hashedTaskOf } from './service-codec.ts'

const DIGITS = 16
const hashes = new WeakMap<ServiceTemplate, string>()
/** The hash of a template with the opposite policy requirement. */
const counterparts = new WeakMap<ServiceTemplate, string>()

/** 16 hex digits that are the same for the same template. */
export function templateOf({ spec }: Pick<ServiceFact, 'spec'>): string {
  if (!hashes.has(spec.task)) hashes.set(spec.task, hashOf(spec.task))
  return hashes.get(spec.task)!
}

function counterpartOf({ spec: { task } }: Pick<ServiceFact, 'spec'>): string {
  if (!counterparts.has(task)) counterparts.set(task, hashOf(withPolicyRequirement(task, !requiresPolicy(task))))
  return counterparts.get(task)!
}

function hashOf(task: ServiceTemplate): string {
  return createHash('sha256').update(JSON.stringify(hashedTaskOf(task))).digest('hex').slice(0, DIGITS)
}

/**
 * On how many ports tasks of a service listen, null when nothing is known: those tell it that are what is
 * wanted now, and first of them those that live. Not all may do the same: the fewest count.
 */
export function listensBefore(service: Pick<ServiceFact, 'id' | 'spec'>, tasks: readonly TaskFact[],
): number | null {
  const known = tasks.filter(task => task.service === service.id && task.listens !== undefined)
  const current = known.filter(task => isCurrent(task, service))
  const live = current.filter(task => !ENDED_STATES.includes(task.state))
  const told = [live, current, known].find(tasks => tasks.length > 0)
  return told === undefined ? null : Math.min(...told.map(task => task.listens!))
}

export function isCurrent(task: Pick<TaskFact, 'template'>,
  service: Pick<ServiceFact, 'spec'>): boolean {
  return task.template === templateOf(service) || task.template === counterpartOf(service)
}

/** Whether a task belongs to the latest update: one that was rolled back may have had the same template. */
export function isOfGeneration(task: Pick<TaskFact, 'generation' | 'template'>,
  service: Pick<ServiceFact, 'generation' | 'spec'>): boolean {
  return task.generation === service.generation && isCurrent(task, service)
}

/** Whether a task is to be replaced: it has another template, or a rebalance moves it. */
export function isOutdated(task: Pick<TaskFact, 'id' | 'template'>, service: Pick<ServiceFact, 'spec'>,
  rollout: RolloutRow | undefined): boolean {
  return !isCurrent(task, service) || rollout?.moving?.includes(task.id) === true
}
