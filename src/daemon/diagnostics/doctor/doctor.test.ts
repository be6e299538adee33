// Doctor checks run concurrently, and none keeps the others from being reported.
import test from 'ava'
import { pino } from 'pino'
import type { Check, CheckResult, DoctorParts } from './check.ts'
import { runChecks } from './doctor.ts'

const parts = { config: { node: { name: 'node1' } }, log: pino({ enabled: false }) } as unknown as DoctorParts

function check(name: string, run: (signal: AbortSignal) => Promise<CheckResult>): Check {
  return { name, about: name, run: (_, signal) => run(signal) }
}

test('a check that hangs, fails or does not apply is reported as not tested, with the reason', async t => {
  const finding = { check: 'b', node: 'node1', text: 'it is broken', mend: 'fix it', severity: 'error' } as const
  let isTold = false
  const checks = await runChecks([
    check('a', signal => new Promise(() => signal.addEventListener('abort', () => (isTold = true)))),
    check('b', async () => [finding]),
    check('c', () => { throw new Error('no nft') }),
    check('d', async () => ({ notTested: 'it is alone' })),
    check('e', async () => []),
  ], parts, new AbortController().signal, 20)
  t.deepEqual(checks.map(one => [one.name, one.findings, one.notTested.map(({ reason }) => reason)]), [
    ['a', [], ['timed out after 0.02 s']], ['b', [finding], []], ['c', [], ['no nft']],
    ['d', [], ['it is alone']], ['e', [], []],
  ])
  t.true(isTold)
})
