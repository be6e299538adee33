// How one version of a service follows from another.
import type { ServiceRow, ServiceSpec } from './rows.ts'
import { hasSameTasks } from './spec/effect.ts'

/** @param wallMs when it is created, milliseconds since 1970 */
export function firstVersion(spec: ServiceSpec, wallMs: number, version = 1): ServiceRow {
  return { spec, version, generation: 1, createdAt: wallMs, updatedAt: wallMs }
}

/**
 * The row after `before`: every change is a new version, and one that touches what tasks are started with is a new
 * generation, too. `before` becomes the previous one: see previousKey().
 */
export function nextVersion(before: ServiceRow, spec: ServiceSpec, wallMs: number): ServiceRow {
  const isSame = hasSameTasks(spec.task, before.spec.task)
  return {
    spec,
    version: before.version + 1,
    generation: before.generation + (isSame ? 0 : 1),
    createdAt: before.createdAt,
    updatedAt: wallMs,
    lineage: [markOf(before), ...before.lineage ?? []].slice(0, LINEAGE_LENGTH),
  }
}

const LINEAGE_LENGTH = 8
const MARKS = 1_000_000

/** Distinguishes rows that have the same version. */
function markOf({ updatedAt }: ServiceRow): number {
  return Math.floor(updatedAt) % MARKS
}

/** Whether `row` is `earlier` or was derived from it; null: its lineage does not reach back that far. */
export function descendsFrom(row: ServiceRow, earlier: ServiceRow): boolean | null {
  if (row.version < earlier.version) return false
  const mark = [markOf(row), ...row.lineage ?? []][row.version - earlier.version]
  return mark === undefined ? null : mark === markOf(earlier)
}
