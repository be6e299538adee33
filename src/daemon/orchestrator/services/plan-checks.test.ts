// What a manager accepts and refuses in a service, when it is created, updated or checked for a stack.
import test from 'ava'
import { bench, input } from './services.test-kit.ts'

const UNSUPPORTED = 'A={{if eq .Task.Slot "1"}}x{{end}}'

test('an unsupported placeholder is refused before anything is written', async t => {
  const { services, writes } = bench()
  await services.create(input())
  const count = writes.length
  const message = /environment variable A: unknown placeholder {{if eq /
  const bad = input({ name: 'bad', env: [UNSUPPORTED] })
  await t.throwsAsync(services.create(bad), { code: 'TM_USAGE', message })
  await t.throwsAsync(services.update('web', { envAdd: [UNSUPPORTED] }), { code: 'TM_USAGE', message })
  const [problem] = await services.check({ services: [bad], remove: [], networks: [], secrets: [], configs: [] })
  t.regex(problem!.message, message)
  t.is(writes.length, count)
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
