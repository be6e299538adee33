// What a manager accepts and refuses in a service, when it is created, updated or checked for a stack.
import test from 'ava'
import { ServiceIndex } from '../../../cluster/services/service-index.ts'
import { legacySpec, legacySpecOf } from '../../../cluster/legacy/service-layout.ts'
import { capabilitiesOf } from '../../../cluster/legacy/template.ts'
import { changeService, planService } from './plan.ts'
import { bench, input } from './services.test-kit.ts'

const UNSUPPORTED = 'A={{if eq .Task.Slot "1"}}x'

test('an invalid template is refused before anything is written', async t => {
  const { services, writes } = bench()
  await services.create(input())
  const count = writes.length
  const message = /environment variable A: invalid template: missing "{{end}}"/
  const bad = input({ name: 'bad', env: [UNSUPPORTED] })
  await t.throwsAsync(services.create(bad), { code: 'TM_USAGE', message })
  await t.throwsAsync(services.update('web', { envAdd: [UNSUPPORTED] }), { code: 'TM_USAGE', message })
  const [problem] = await services.check({ services: [bad], remove: [], networks: [], secrets: [], configs: [] })
  t.regex(problem!.message, message)
  t.is(writes.length, count)
})

test('a check refuses an invalid image name, as a pull would', async t => {
  const services = [input({ name: 'bad', image: 'nginx:' })]
  const [problem] = await bench().services.check({ services, remove: [], networks: [], secrets: [], configs: [] })
  t.regex(problem!.message, /^invalid reference format/)
})

test('constraints are created, added and removed in any spelling that Docker accepts', async t => {
  const { services } = bench()
  const constraints = () => services.get('web').spec.task.constraints
  await services.create(input({ constraints: ['node.role==Manager'] }))
  t.deepEqual(constraints(), ['node.role==manager'])
  await services.update('web', { constraintsAdd: ['engine.labels.zone==a'] })
  t.deepEqual(constraints(), ['node.role==manager', 'node.labels.zone==a'])
  await services.update('web', { constraintsRemove: ['node.role==Manager', 'engine.labels.zone==a'] })
  t.deepEqual(constraints(), [])
})

test('volume options and new templates require new nodes, and outlast an update by an older manager', t => {
  const facts = { networks: [], services: new ServiceIndex(), contents: { secret: [], config: [] },
  reserved: [], maxLevel: 3 }
  const mount = { type: 'volume', source: 'v', target: '/v' } as const
  const driverOptions = { type: 'nfs', device: ':/a b', o: 'addr=nas' }
  const spec = planService('web', input({ mounts: [{ ...mount, driverOptions }], hostname: '{{.Node.Platform.OS}}' }), facts)
  t.deepEqual(capabilitiesOf(spec.task), ['volume-options', 'templates', 'task-parts'])
  t.deepEqual(spec.task.constraints, [])
  t.deepEqual(legacySpec.parse(JSON.parse(JSON.stringify({ ...legacySpecOf(spec), mounts: [mount] }))), spec)
  t.deepEqual(changeService(spec, { replicas: 5 }, facts).task, spec.task)
  t.deepEqual(capabilitiesOf(changeService(spec, { mountsRemove: ['/v'], hostname: '{{.Task.Slot}}' }, facts).task), [])
})

test('a service name that differs from another only in case is refused, also within one stack', async t => {
  const { services } = bench()
  const message = /^service "web" already exists, and DNS cannot distinguish "WEB" from it/
  const check = (names: string[], remove: string[] = []) =>
    services.check({ services: names.map(name => input({ name })), remove, networks: [], secrets: [], configs: [] })
  t.regex((await check(['web', 'WEB']))[0]?.message ?? '', message)
  await services.create(input())
  await t.throwsAsync(services.create(input({ name: 'WEB' })), { code: 'TM_CONFLICT', message })
  t.deepEqual(await check(['WEB'], ['web']), [])
})

test('existing services whose names differ only in case stay updatable', t => {
  const empty = { networks: [], services: new ServiceIndex(), contents: { secret: [], config: [] }, reserved: [] }
  const services = ['web', 'WEB'].map(id => ({ id, spec: planService(id, input(), empty) }))
  for (const { spec } of services) {
    t.is(changeService(spec, { replicas: 5 }, { ...empty, services: new ServiceIndex(services) }).replicas, 5)
    t.is(planService(spec.name, input({ replicas: 6 }), { ...empty, services: new ServiceIndex(services) }, spec).replicas, 6)
  }
})
