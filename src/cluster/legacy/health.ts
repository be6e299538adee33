// A manager below feature level 3 stores a health check without `given`.
import { isDeepStrictEqual } from 'node:util'
import type { ServiceHealth } from '../services/rows.ts'
import { givenHealth } from '../services/spec/given-health.ts'

/** `before` if it is the same check without `given`, so that deploying it again replaces no task. */
export function keptHealth(before: ServiceHealth | undefined, next: ServiceHealth): ServiceHealth {
  const { given = [], ...values } = next
  const isSame = before !== undefined && isDeepStrictEqual(values, before)
  return isSame && given.every(key => key in givenHealth(before)) ? before : next
}
