import test from 'ava'
import { type Component, Components } from './components.ts'

function recorder(failing: string) {
  const calls: string[] = []
  const step = (call: string) => async () => {
    calls.push(call)
    if (call === failing) throw new Error(call)
  }
  const named = (name: string): Component => ({ start: step(`start ${name}`), stop: step(`stop ${name}`) })
  return { calls, components: new Components(), named, step }
}

test('components stop in reverse order, once, also after one of them fails to stop', async t => {
  const { calls, components, named } = recorder('stop b')
  await components.start(named('a'))
  await components.start(named('b'), named('c'))
  await t.throwsAsync(components.stop(), { message: 'stop b' })
  await components.stop()
  t.deepEqual(calls, ['start a', 'start b', 'start c', 'stop c', 'stop b', 'stop a'])
})

test('after a failed start, those that are active are stopped', async t => {
  const { calls, components, named, step } = recorder('start b')
  await t.throwsAsync(components.start(named('a'), named('b'), named('c'), { stop: step('stop d') }))
  await components.stop()
  t.deepEqual(calls, ['start a', 'start b', 'stop d', 'stop a'])
})
