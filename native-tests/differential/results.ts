// Normalizes what a scenario observed, and compares the results of the two sides with the listed differences.
import type { Difference } from './differences.ts'

export type Results = Readonly<Record<string, string>>

/** Sorts keys, and omits the empty values that Go's JSON encoder writes for some fields and not for others. */
function canonical(value: unknown): unknown {
  if (Array.isArray(value)) return value.length === 0 ? undefined : value.map(canonical)
  if (value === null || typeof value !== 'object') return value || undefined
  const entries = Object.entries(value).map(([key, inner]) => [key, canonical(inner)] as const)
    .filter(([, inner]) => inner !== undefined).sort(([a], [b]) => a < b ? -1 : 1)
  return entries.length === 0 ? undefined : Object.fromEntries(entries)
}

/** One line without IDs and times. */
export function normalized(value: unknown): string {
  const text = typeof value === 'object' ? JSON.stringify(canonical(value) ?? null) : String(value)
  return text.replaceAll(/(?<![0-9a-z])(?:[0-9a-f]{64}|[0-9a-z]{25}|[0-9a-f]{12})(?![0-9a-z])/g, 'ID')
    .replaceAll(/\d{4}-\d\d-\d\dT[\d:.]+Z/g, 'TIME')
    .split('\n').map(line => line.trim().replaceAll(/\s+/g, ' ')).filter(line => line !== '').join('; ')
}

/** @returns a sentence for each unlisted difference, and for each listed one that does not occur as it is listed */
export function problemsOf(swarm: Results, tapmesh: Results, listed: NonNullable<Difference['checks']>): string[] {
  return [...new Set([swarm, tapmesh, listed].flatMap(Object.keys))].flatMap(name => {
    const seen = `Swarm: ${swarm[name]}\n  tapmesh: ${tapmesh[name]}`
    const expected = listed[name]
    if (swarm[name] === tapmesh[name]) {
      return expected === undefined ? [] : `${name}: no longer differs; remove it from differences.ts`
    }
    if (expected === undefined) return `${name}: differs; fix it, or list it in differences.ts\n  ${seen}`
    if (expected.swarm === swarm[name] && expected.tapmesh === tapmesh[name]) return []
    return `${name}: differs in another way than differences.ts lists\n  ${seen}`
  })
}
