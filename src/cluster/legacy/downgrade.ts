// Rewrites services in the layout of a lower feature level, so that nodes can return to that release. No task is replaced.
import { isDeepStrictEqual } from 'node:util'
import { ConflictError } from '../../base/errors.ts'
import { FEATURES, type HoldLevel } from '../features/level.ts'
import { type OuterNeeds, withIdentity } from '../services/identity.ts'
import { completedElsewhere } from '../services/placement/origins.ts'
import { existingRow, serviceOfKey } from '../services/removals.ts'
import { previousKey, type ServiceRow, type ServiceSpec, type ServiceTemplate } from '../services/rows.ts'
import { partsOf } from '../services/shown-spec.ts'
import { hasGaps } from '../services/slots.ts'
import { hasSameTasks } from '../services/spec/effect.ts'
import { laterFeatures } from '../services/spec/levels.ts'
import { newerOptions } from './template.ts'

/**
 * @param rows the service table
 * @returns the rows to write, by key; null for a previous specification that the level cannot hold
 * @throws ConflictError that names the services that the level cannot hold
 */
export function downgradedRows(rows: ReadonlyMap<string, ServiceRow>, level: HoldLevel,
  needsOf: (spec: ServiceSpec) => OuterNeeds): Map<string, ServiceRow | null> {
  if (level < FEATURES.completedSlots) refuseCompletedSlots(rows, level)
  const unlisted = level < FEATURES.slotGaps ? withoutSlotLists(rows, level) : []
  return new Map([...unlisted, ...withTemplatesOf(new Map([...rows, ...unlisted]), level, needsOf)])
}

function refuseCompletedSlots(rows: ReadonlyMap<string, ServiceRow>, level: HoldLevel): void {
  const names = [...rows].filter(([key, row]) => existingRow(rows, key) && completedElsewhere(row).length > 0)
    .map(([, { spec }]) => spec.name).sort()
  if (names.length === 0) return
  throw new ConflictError(`feature level ${level} would run the slots of these services that completed in Swarm: `
    + `${names.join(', ')}; scale them to 0, or remove them`)
}

/** Closing a gap would replace a task, and with it the volume that the service uses, so that is left to the user. */
function withoutSlotLists(rows: ReadonlyMap<string, ServiceRow>, level: HoldLevel): Map<string, ServiceRow> {
  const listed = [...rows].filter(([, row]) => row.slots !== undefined)
  const scales = listed.filter(([key, row]) =>
    existingRow(rows, key) && (hasGaps(row.slots) || row.spec.replicas === 0)
  )
    .map(([, { slots, spec }]) => `${spec.name}=${Math.max(...slots!)}`).sort()
  if (scales.length > 0) {
    throw new ConflictError(`feature level ${level} requires that services have the slots 1 to N; close the gaps with `
      + `\`tapmesh service scale ${
        scales.join(' ')
      }\`, and hold the level. Scaling down then removes the highest slots, `
      + 'also if their volumes have the latest data')
  }
  return new Map(listed.map(([key, row]) => [key, { ...row, slots: undefined }]))
}

function withTemplatesOf(rows: ReadonlyMap<string, ServiceRow>, level: HoldLevel,
  needsOf: (spec: ServiceSpec) => OuterNeeds): Map<string, ServiceRow | null> {
  const hasFields = level >= FEATURES.serviceFields
  // The progress of a job is recorded under its template ID, so with another ID it would run again.
  const obstaclesOf = ({ spec: { task } }: ServiceRow): string[] =>
    hasFields
      ? [...laterFeatures(task)].flatMap(([name, needed]) => needed > level ? name : [])
      : [...newerOptions(task), ...(task.job ? ['a job'] : [])]
  const converted = (row: ServiceRow): ServiceRow => {
    const { task } = row.spec
    return { ...row, spec: { ...row.spec, task: withIdentity(task, task, needsOf(row.spec), level) } }
  }
  const own = [...rows].filter(([, row]) => (row.spec.task.identity?.level ?? 1) > level)
  const refused = own.filter(([key, row]) =>
    existingRow(rows, key) && key === serviceOfKey(key) && obstaclesOf(row).length > 0
  )
  if (refused.length > 0) {
    const names = refused.map(([, row]) => `${row.spec.name} (${obstaclesOf(row).join(', ')})`).sort()
    throw new ConflictError(`these services cannot return to feature level ${level}: ${names.join(', ')}; `
      + 'remove the options or the services first')
  }
  const changed = new Map(own.map(([key, row]) => [key, obstaclesOf(row).length > 0 ? null : converted(row)]))
  if (hasFields) return changed
  for (const id of new Set([...changed.keys()].map(serviceOfKey))) {
    const [current, previous] = [id, previousKey(id)].map(key => (changed.has(key) ? changed : rows).get(key))
    if (!current || !previous || !hasUncountedChange(current.spec.task, previous.spec.task)) continue
    // Preferably the current version changes: tasks of the previous one may already have its hash.
    if (changed.has(id)) changed.set(id, withOtherHash(current))
    else changed.set(previousKey(id), withOtherHash(previous))
  }
  return changed
}

/** The hash leaves out the parts, so level 3 relies on `force` to distinguish versions in which they differ. */
function hasUncountedChange(a: ServiceTemplate, b: ServiceTemplate): boolean {
  return a.force === b.force && !isDeepStrictEqual(partsOf(a), partsOf(b)) && !hasSameTasks(a, b)
}

function withOtherHash({ spec, ...row }: ServiceRow): ServiceRow {
  return { ...row, spec: { ...spec, task: { ...spec.task, force: spec.task.force + 1 } } }
}
