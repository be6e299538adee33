// Commands that overlap on one manager.
import test from 'ava'
import { encodeService } from '../../../cluster/services/service-codec.ts'
import { VALUE_OCTETS_MAX } from '../../../cluster/tables/rows.ts'
import { bench, input, port, WEB } from './services.test-kit.ts'
import { Services } from './services.ts'

const pinned = name => ({ name, reference: `registry/${name}@sha256:${'1'.repeat(64)}`, fault: null })

/** The service "web" runs app:1. The pull of an image named "slow…" lasts until `finish()`. */
async function manager() {
  const base = bench()
  const gate = Promise.withResolvers()
  const registry = { isDown: false }
  const pinImage = async name => {
    if (name.startsWith('slow')) await gate.promise
    return registry.isDown ? { name, reference: name, fault: 'connection refused' } : pinned(name)
  }
  const services = new Services({ ...base.parts, pinImage })
  await services.create(input({ image: 'app:1', command: [] }))
  return { ...base, services, registry, finish: gate.resolve }
}

test('an image update keeps the changes that were made during its pull', async t => {
  const { services, finish } = await manager()
  const slow = services.update('web', { image: 'slow:2', envAdd: ['NEW=1'] })
  await services.update('web', { replicas: 2 })
  await services.update('web', { envAdd: ['HOTFIX=1'] })
  finish()
  t.like((await slow).service, { version: 4, spec: { replicas: 2, task: { command: ['slow:2'], env: ['HOTFIX=1', 'NEW=1'] } } })
})

for (const [what, slowCommand, change, field] of [
  ['image', services => services.update('web', { image: 'slow:2' }), { image: 'app:3' }, 'image'],
  ['replicas', services => services.update('web', { image: 'slow:2', replicas: 5 }), { replicas: 2 }, 'replicas'],
  ['variable', services => services.replace('web', input({ image: 'slow:2', command: [] })), { envAdd: ['A=1'] }, 'env.A'],
]) {
  test(`an earlier command does not undo a later change of the ${what}`, async t => {
    const { services, finish } = await manager()
    const slow = slowCommand(services)
    const { service } = await services.update('web', change)
    finish()
    await t.throwsAsync(slow, { code: 'TM_CONFLICT', message: new RegExp(`another command changed ${field} while`) })
    t.deepEqual(services.get('web'), service)
  })
}

test('a service that is removed during a pull stays removed', async t => {
  const { services, finish } = await manager()
  const slow = services.update('web', { image: 'slow:2' })
  await services.remove('web')
  finish()
  await t.throwsAsync(slow, { code: 'TM_CONFLICT', message: /was removed while this update was pending/ })
  t.deepEqual(services.list(), [])
})

test('a write with a stale version is refused, also when it became stale during the pull', async t => {
  const { services, finish } = await manager()
  const slow = services.update('web', { image: 'slow:2' }, 1)
  await services.update('web', { replicas: 2 }, 1)
  finish()
  for (const stale of [() => slow, () => services.update('web', { replicas: 3 }, 1),
    () => services.replace('web', input(), 1), () => services.rollback('web', 1), () => services.remove('web', 1)]) {
    const error = await t.throwsAsync(stale, { code: 'TM_CONFLICT', message: /is at version 2, not 1/ })
    t.is(error.facts.version, 2)
  }
  t.like(services.get('web'), { version: 2, spec: { replicas: 2 } })
})

test('an unreachable registry changes no digest', async t => {
  const { services, registry } = await manager()
  registry.isDown = true
  for (const again of [services.replace('web', input({ image: 'app:1', command: [] })), services.update('web', { image: 'app:1' })]) {
    const { pending, service } = await again
    t.like(service, { version: 1, spec: { image: { reference: pinned('app:1').reference } } })
    t.regex(pending[0], /\(connection refused\)\. The service keeps its recorded digest/)
  }
  t.is((await services.update('web', { image: 'app:2' })).service.spec.image.reference, 'app:2')
})

test('the lineage never makes a service too long', async t => {
  const { records, services } = await manager()
  await services.update('web', { labelsAdd: { pad: '' } })
  const room = VALUE_OCTETS_MAX - encodeService({ ...records.services.get(WEB), lineage: undefined }).length
  t.is((await services.update('web', { labelsAdd: { pad: 'x'.repeat(room) } })).service.version, 3)
})

test('a dry run plans services in order, with the objects that will exist, and writes nothing', async t => {
  const { services, writes } = await manager()
  await services.create(input({ name: 'old', ports: [port(9000, 80)] }))
  const count = writes.length
  const problems = await services.check({
    remove: ['old'], networks: [{ name: 'new' }], secrets: ['pw'], configs: [],
    services: [
      input({ name: 'a', ports: [port(9000, 80)], networks: [{ network: 'new', aliases: [] }], secrets: [{ name: 'pw' }] }),
      input({ name: 'b', ports: [port(9000, 80)] }),
      input({ name: 'c', ports: [port(22, 22)] }),
      input({ name: 'd', env: [`A=${'x'.repeat(131_000)}`, `B=${'x'.repeat(131_000)}`] }),
      input({ name: 'web', mode: 'global', replicas: null }),
    ],
  })
  t.deepEqual(problems.map(({ service }) => service), ['b', 'c', 'd', 'web'])
  const reasons = [/published by service "a"/, /in use on node1 by sshd/, /is too large/, /cannot change mode from replicated/]
  for (const [n, reason] of reasons.entries()) t.regex(problems[n].message, reason)
  t.is(writes.length, count)
})

test('an image that an earlier response has pinned is not resolved again', async t => {
  const { registry, services } = await manager()
  const first = await services.create(input({ name: 'a', image: 'app:2', command: [] }))
  registry.isDown = true
  const created = await services.create(input({ name: 'b', image: 'app:2', command: [] }), first.pinned)
  const replaced = await services.replace('web', input({ image: 'app:2', command: [] }), undefined, first.pinned)
  for (const { pending, service } of [created, replaced]) {
    t.deepEqual([pending, service.spec.image.reference], [[], pinned('app:2').reference])
  }
  await t.throwsAsync(services.create(input({ name: 'c', image: 'app:3', command: [] }), first.pinned),
    { code: 'TM_USAGE', message: /describes image app:2/ })
})
