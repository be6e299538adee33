// Who asks a node every second has one connection for some of the questions, and never waits for long.
import test from 'ava'
import { systemClock } from '../../base/clock.ts'
import { runFileInVirtualTime } from '../../base/virtual-time.test-kit.ts'
import type { ClusterLink } from '../records/link.ts'
import { ANSWER_MS, NodeLines } from './node-lines.ts'

runFileInVirtualTime()

const LINK = {} as ClusterLink

/** Nodes that answer with what they are asked, or as `answer` has it; `open` are their connections now. */
function nodes(answer = async (nodeId: string, subject: string, body: unknown): Promise<unknown> =>
  [nodeId, subject, body]) {
  const seen = { opened: 0, open: 0 }
  const lines = new NodeLines(systemClock, '0', async (_, nodeId, talk, signal) => {
    seen.opened += 1
    seen.open += 1
    let isBusy = false
    try {
      await talk(async (subject, body) => {
        if (isBusy) throw new Error('two questions at once')
        isBusy = true
        const cut = new Promise((_resolve, reject) => signal.addEventListener('abort', () => reject(new Error('cut'))))
        const said = await Promise.race([answer(nodeId, subject, body), cut])
        isBusy = false
        return said
      })
    } finally {
      seen.open -= 1
    }
  })
  return { lines, seen }
}

test('questions to a node share a connection, in turn', async t => {
  const { lines, seen } = nodes()
  const answers = await Promise.all([1, 2, 3].map(body => lines.ask(LINK, 'a', 'traffic', body)))
  t.deepEqual(answers, [1, 2, 3].map(body => ['a', 'traffic', body]))
  t.deepEqual(await lines.ask(LINK, 'b', 'traffic', 4), ['b', 'traffic', 4])
  t.deepEqual(seen, { opened: 2, open: 2 })
  lines.close()
  await new Promise(setImmediate)
  t.is(seen.open, 0)
})

test('after a failure the next question begins anew', async t => {
  let fails = true
  const { lines, seen } = nodes(async () => {
    if (fails) throw new Error('no such subject')
    return 'well'
  })
  t.teardown(() => lines.close())
  await t.throwsAsync(lines.ask(LINK, 'a', 'traffic', {}), { message: 'no such subject' })
  fails = false
  t.is(await lines.ask(LINK, 'a', 'traffic', {}), 'well')
  t.is(seen.opened, 2)
})

test('a silent node is given up on', async t => {
  const { lines, seen } = nodes(() => new Promise(() => {}))
  const beganMs = performance.now()
  await t.throwsAsync(lines.ask(LINK, 'a', 'traffic', {}), { message: 'no response within 3 s' })
  t.true(performance.now() - beganMs >= ANSWER_MS - 5)
  await new Promise(setImmediate)
  t.is(seen.open, 0)
})

test('a node that cannot be called says why to all who ask', async t => {
  const lines = new NodeLines(systemClock, '0', async () => {
    throw new Error('nobody answers there')
  })
  const asked = [1, 2].map(body => lines.ask(LINK, 'a', 'traffic', body))
  for (const one of asked) await t.throwsAsync(one, { message: 'nobody answers there' })
})
