// Rewrites services in the layout of feature level 3, so that nodes can return to that release. No task is replaced.
import { ConflictError } from '../../base/errors.ts'
import { DOWNGRADE_LEVEL } from '../features/level.ts'
import { type OuterNeeds, withIdentity } from '../services/identity.ts'
import { existingRow, serviceOfKey } from '../services/removals.ts'
import { previousKey, type ServiceRow, type ServiceSpec } from '../services/rows.ts'
import { hasSameTasks } from '../services/spec/effect.ts'
import { templateOf } from '../services/templates.ts'
import { isLegacy, newerOptions } from './template.ts'

/**
 * @param rows the service table
 * @returns the rows to write, by key; null for a previous specification that level 3 cannot hold
 * @throws ConflictError that names the services that level 3 cannot hold
 */
export function downgradedRows(rows: ReadonlyMap<string, ServiceRow>,
  needsOf: (spec: ServiceSpec) => OuterNeeds): Map<string, ServiceRow | null> {
  // The progress of a job is recorded under its template ID, so with another ID it would run again.
  const obstaclesOf = (
    { spec: { task } }: ServiceRow,
  ): string[] => [...newerOptions(task), ...(task.job ? ['job'] : [])]
  const converted = (row: ServiceRow): ServiceRow => {
    const { task } = row.spec
    return { ...row, spec: { ...row.spec, task: withIdentity(task, task, needsOf(row.spec), DOWNGRADE_LEVEL) } }
  }
  const own = [...rows].filter(([, row]) => !isLegacy(row.spec.task))
  const refused = own.filter(([key, row]) =>
    existingRow(rows, key) && key === serviceOfKey(key) && obstaclesOf(row).length > 0
  )
  if (refused.length > 0) {
    const names = refused.map(([, row]) => `${row.spec.name} (${obstaclesOf(row).join(', ')})`).sort()
    throw new ConflictError(`these services cannot return to feature level ${DOWNGRADE_LEVEL}: ${names.join(', ')}; `
      + 'remove those options or services first')
  }
  const changed = new Map(own.map(([key, row]) => [key, obstaclesOf(row).length > 0 ? null : converted(row)]))
  for (const id of new Set([...changed.keys()].map(serviceOfKey))) {
    const [current, previous] = [id, previousKey(id)].map(key => (changed.has(key) ? changed : rows).get(key))
    if (!current || !previous || templateOf(current) !== templateOf(previous)) continue
    // The hash leaves out fields in which the two may differ, and a rollback must still replace the tasks.
    const { task } = previous.spec
    if (hasSameTasks(current.spec.task, task)) continue
    changed.set(previousKey(id), { ...previous, spec: { ...previous.spec, task: { ...task, force: task.force + 1 } } })
  }
  return changed
}
