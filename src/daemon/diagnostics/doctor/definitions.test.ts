// The definitions of the doctor's checks match the checks that run, and give findings their default severity.
import test from 'ava'
import { type DoctorParts, findingsOf } from './check.ts'
import { CHECKS } from './checks.ts'
import { DOCTOR_CHECKS } from './definitions.ts'

test('the daemon runs every defined check once, in order, under its title', t => {
  t.deepEqual(CHECKS.map(({ about, isOfCluster, name }) => [name, about, isOfCluster]),
    DOCTOR_CHECKS.filter(({ scope }) => scope !== 'cli')
      .map(({ id, scope, title }) => [id, title, scope === 'cluster']))
  t.is(new Set(DOCTOR_CHECKS.map(({ id }) => id)).size, DOCTOR_CHECKS.length)
})

test('every description is one sentence', t => {
  for (const { description, id } of DOCTOR_CHECKS) t.regex(description, /^[A-Z](?:(?!\. ).)+\.$/, id)
})

test('a finding has the severity of its check unless it overrides it', t => {
  const parts = { config: { node: { name: 'node1' } } } as unknown as DoctorParts
  const problem = { text: 'broken', mend: 'fix it' }
  t.deepEqual(findingsOf('certificate', parts, [problem, { ...problem, severity: 'warning' }]),
    ['error', 'warning'].map(severity => ({ check: 'certificate', node: 'node1', ...problem, severity })))
  t.is(findingsOf('leftovers', parts, [problem])[0]!.severity, 'warning')
})
