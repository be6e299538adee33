// Keys of leases are read as they were written, and nothing else is taken for one; what a new version
// of a service is, and when its tasks are to be replaced.
import test from 'ava'
import { type Holder, leaseKey, parseLeaseKey, serviceIdOf } from './rows.ts'
import { firstVersion, nextVersion } from './versions.ts'
import { specOf } from './services.test-kit.ts'

const SPEC = specOf('web', 2)

const holders: Holder[] = [
  { kind: 'vip', service: 's' }, { kind: 'slot', service: 's', slot: '1' },
  { kind: 'ask', node: 'n', request: 'r' }, { kind: 'node', node: 'n' },
]
for (const holder of holders) {
  test(`lease key of a ${holder.kind}`, t => {
    t.deepEqual(parseLeaseKey(leaseKey('net', holder)), { network: 'net', holder })
  })
}

const refused = ['', 'net', 'net/vip', 'net/vip/', '/vip/s', 'net/vip/s/1', 'net/slot/s',
  'net/slot/s/1/2', 'net/ask/n', 'net/other/s', 'net/node/n/m']
for (const key of refused) {
  test(`no lease key: "${key}"`, t => t.is(parseLeaseKey(key), null))
}

test('an id follows from the name, and from nothing else', t => {
  t.regex(serviceIdOf('web'), /^[0-9a-z]{25}$/)
  t.is(serviceIdOf('web'), serviceIdOf('web'))
  t.not(serviceIdOf('web'), serviceIdOf('Web'))
})

test('the first version', t => {
  t.deepEqual(firstVersion(SPEC, 7),
    { spec: SPEC, version: 1, generation: 1, createdAt: 7, updatedAt: 7 })
})

test('another number of tasks replaces none of them', t => {
  const next = nextVersion(firstVersion(SPEC, 7), { ...SPEC, replicas: 3 }, 9)
  t.like(next, { version: 2, generation: 1, createdAt: 7, updatedAt: 9 })
})

test('another template does, and so does the same one by force', t => {
  const first = firstVersion(SPEC, 7)
  for (const change of [{ command: ['other'] }, { force: 1 }, { env: ['A=b'] }]) {
    t.like(nextVersion(first, { ...SPEC, task: { ...SPEC.task, ...change } }, 9),
      { version: 2, generation: 2 })
  }
  t.is(nextVersion(first, structuredClone(SPEC), 9).generation, 1)
})
