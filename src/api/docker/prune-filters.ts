// The filters that the prune routes share.
import { UsageError } from '../../base/errors.ts'
import type { PruneSpec } from '../../daemon/network/networks/views.ts'
import { momentMs } from '../values/words.ts'
import { booleanFilter, type Filters } from './filters.ts'

function single(filters: Filters, name: string): string | undefined {
  const [value, ...more] = filters.get(name) ?? []
  if (more.length > 0) throw new UsageError(`invalid filter '${name}': specify it only once`)
  return value
}

/** From `until`, `label` and `label!`. @throws UsageError */
export function pruneSpecOf(filters: Filters): PruneSpec {
  const until = single(filters, 'until')
  return {
    untilMs: until === undefined ? undefined : momentMs(until, Date.now()),
    labels: [...filters.get('label') ?? []],
    labelsNot: [...filters.get('label!') ?? []],
  }
}

/** @throws UsageError */
export function flagOf(filters: Filters, name: string): boolean | undefined {
  const value = single(filters, name)
  return value === undefined ? undefined : booleanFilter(name, value)
}
