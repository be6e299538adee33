// A stored health check distinguishes given values from defaults, and older releases can still read it.
import test from 'ava'
import { keptHealth } from '../../legacy/health.ts'
import { givenHealth, storedHealth } from './given-health.ts'
import { HEALTH_DEFAULTS, healthCheck } from '../rows.ts'

test('what was given is read back, even when it equals the default', t => {
  for (const parts of [{ intervalMs: 30_000 }, { retries: 5, startPeriodMs: 0 }, { command: ['x'], tcpPort: null }]) {
    t.deepEqual(givenHealth(storedHealth(parts, true)), parts)
  }
})

test('an older release reads a complete check', t => {
  t.deepEqual(healthCheck.parse(storedHealth({ retries: 5 }, true)), { ...HEALTH_DEFAULTS, retries: 5 })
})

test('a row of an older release has a complete check, or a start period', t => {
  const complete = { ...HEALTH_DEFAULTS, command: ['x'] }
  t.deepEqual(givenHealth(complete), complete)
  t.deepEqual(givenHealth({ ...HEALTH_DEFAULTS, startPeriodMs: 5 }), { startPeriodMs: 5 })
})

test('the same check as an older release wrote it is no change', t => {
  const complete = { ...HEALTH_DEFAULTS, command: ['x'] }
  t.is(keptHealth(complete, storedHealth({ command: ['x'] }, true)), complete)
  const late = { ...HEALTH_DEFAULTS, startPeriodMs: 5 }
  t.is(keptHealth(late, storedHealth({ startPeriodMs: 5 }, true)), late)
  const withRetries = storedHealth({ startPeriodMs: 5, retries: 3 }, true)
  t.is(keptHealth(late, withRetries), withRetries)
})
