import test from 'ava'
import { JoinError } from '../../cluster/identity/join-error.ts'
import { NodeLogs } from './log-node.ts'

const PART = { octets: new Uint8Array(), next: 0, isOver: false }

test('questions share a connection, and one for a task that is gone does not fail the others', async t => {
  let [opened, closed] = [0, 0]
  const node = new NodeLogs(async talk => {
    opened += 1
    await talk(async container => container === 'gone' ? Promise.reject(new JoinError('no-log', 'no such task')) : PART)
    closed += 1
  })
  t.deepEqual(await Promise.all(['a', 'b', 'gone', 'c'].map(name => node.read(name, null, null))),
    [PART, PART, null, PART])
  node.close()
  await new Promise(setImmediate)
  t.deepEqual([opened, closed], [2, 2])
})

test('a node that does not answer is called once for all waiting questions, and again for later ones', async t => {
  let calls = 0
  const node = new NodeLogs(async () => {
    calls += 1
    throw new JoinError('no-answer', 'no answer')
  })
  await Promise.all(['a', 'b'].map(name => t.throwsAsync(node.read(name, null, null), { message: 'no answer' })))
  t.is(calls, 1)
  await t.throwsAsync(node.read('a', null, null))
  t.is(calls, 2)
})
