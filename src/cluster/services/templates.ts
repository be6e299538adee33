// The identity of task templates. A task's row names the template that it was started with, because generations are
// counted on each side of a partition, so two tasks of one generation may differ.
import { createHash } from 'node:crypto'
import { isLegacy, legacyIds } from '../legacy/template.ts'
import type { ServiceFact, TaskFact } from './facts.ts'
import type { RolloutRow, ServiceTemplate } from './rows.ts'
import { effectOf } from './spec/effect.ts'

/** The ID of a template whose tasks differ from those before. Two managers that make the same change agree on it. */
export function newTemplateId(task: ServiceTemplate): string {
  return createHash('sha256').update(effectOf(task)).digest('hex').slice(0, 16)
}

/** The ID of a template, followed by others that its tasks may still have. */
export function idsOf(task: ServiceTemplate): string[] {
  return [...isLegacy(task) ? legacyIds(task) : [task.identity!.id!], ...task.identity?.formerIds ?? []]
}

export function templateOf({ spec: { task } }: Pick<ServiceFact, 'spec'>): string {
  return task.identity?.id ?? legacyIds(task)[0]!
}

type Started = Pick<TaskFact, 'template'> & Partial<Pick<TaskFact, 'slot'>>
type Version = Pick<ServiceFact, 'kept' | 'spec'>

export function isCurrent(task: Started, service: Version): boolean {
  return task.template === templateOf(service) || idsOf(service.spec.task).includes(task.template)
    || isKept(task, service)
}

/** Whether a task was started before a change of placement that it satisfies. */
export function isKept({ slot = '', template }: Started, { kept }: Version): boolean {
  return kept !== undefined && kept.templates.includes(template) && !kept.misplaced.includes(slot)
}

/** Whether a task belongs to the latest update: one that was rolled back may have had the same template. */
export function isOfGeneration(task: Started & Pick<TaskFact, 'generation'>,
  service: Version & Pick<ServiceFact, 'generation'>): boolean {
  return task.generation === service.generation && isCurrent(task, service)
}

/** Whether a task is to be replaced: it has another template, or a rebalance moves it. */
export function isOutdated(task: Started & Pick<TaskFact, 'id'>, service: Version,
  rollout: RolloutRow | undefined): boolean {
  return !isCurrent(task, service) || rollout?.moving?.includes(task.id) === true
}
