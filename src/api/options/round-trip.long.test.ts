import test from 'ava'
import fc from '../../base/fast-check.test-kit.ts'
import { fullSpec, randomSpecs, roundTripLab } from './round-trip.test-kit.ts'

test('random specifications have the same effect in every format, and deploying them again replaces no task', async t => {
  t.timeout(600_000)
  const { check } = await roundTripLab(t)
  const numRuns = Number(process.env['FUZZ_INPUTS'] ?? 25)
  await fc.assert(fc.property(randomSpecs, spec => check(spec)), { numRuns, examples: [[fullSpec]],
    endOnFailure: true })
  t.pass()
})
