// The `filters` query parameter of the Docker Engine API.
import { UsageError } from '../../base/errors.ts'
import { hasLabel } from '../../base/labels.ts'

export { hasLabel }

/** For the objects of Swarm, "KEY=" matches any value. */
export const hasSwarmLabel: typeof hasLabel = (labels, wanted) => hasLabel(labels, wanted.replace(/^([^=]*)=$/, '$1'))

export type Filters = ReadonlyMap<string, readonly string[]>
export type FilterTests<T> = Readonly<Record<string, (item: T, value: string) => boolean>>

/**
 * Accepts both encodings: {"name":{"web":true}} and {"name":["web"]}.
 * @throws UsageError if it is malformed, or has a filter that is not in `known`
 */
export function parseFilters(query: URLSearchParams, known: readonly string[], others: 'refuse' | 'skip' = 'refuse'): Filters {
  const filters = new Map<string, string[]>()
  for (const [name, encoded] of Object.entries(parseObject(query.get('filters') || '{}'))) {
    if (!known.includes(name)) {
      if (others === 'skip') continue
      throw new UsageError(`invalid filter '${name}'; supported filters: ${known.join(', ') || 'none'}`)
    }
    const values = valuesOf(name, encoded)
    if (values.length > 0) filters.set(name, [...new Set(values)])
  }
  return filters
}

function parseObject(text: string): object {
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch {
    // Reported below.
  }
  if (typeof value === 'object' && !Array.isArray(value)) return value ?? {}
  throw new UsageError('invalid filter: "filters" must be a JSON object, such as {"name":["web"]}')
}

function valuesOf(name: string, encoded: unknown): string[] {
  if (encoded === null) return []
  if (Array.isArray(encoded)) {
    if (encoded.every(value => typeof value === 'string')) return encoded
  } else if (typeof encoded === 'object' && Object.values(encoded).every(value => typeof value === 'boolean')) {
    return Object.keys(encoded)
  }
  throw new UsageError(`invalid filter '${name}': its value must be a list of strings, such as ["web"]`)
}

/** An item must pass every filter: with all values of a label filter, and with one value of any other. */
export function matches<T>(item: T, filters: Filters, tests: FilterTests<T>): boolean {
  for (const [name, values] of filters) {
    const passes = (value: string): boolean => tests[name]!(item, value)
    if (!(/(?:^|\.)label!?$/.test(name) ? values.every(passes) : values.some(passes))) return false
  }
  return true
}

/** The items that pass the filters of a request. @throws UsageError */
export function filtered<T>(items: readonly T[], query: URLSearchParams, tests: FilterTests<T>): T[] {
  const filters = parseFilters(query, Object.keys(tests))
  return items.filter(item => matches(item, filters, tests))
}

/** For a filter with a fixed set of values, in any case. @throws UsageError */
export function checkFilterValues(filters: Filters, name: string, allowed: readonly string[]): void {
  const invalid = filters.get(name)?.find(value => !allowed.includes(value.toLowerCase()))
  if (invalid === undefined) return
  throw new UsageError(`invalid filter '${name}=${invalid}': must be one of ${allowed.join(', ')}`)
}

/** The value of a filter such as `dangling`. @throws UsageError */
export function booleanFilter(name: string, value: string): boolean {
  if (['true', '1', 'false', '0'].includes(value)) return value === 'true' || value === '1'
  throw new UsageError(`invalid filter '${name}=${value}': must be true or false`)
}
