import test from 'ava'
import { Damper, penaltyOf } from './fitness.ts'

const task = { key: 'task', loss: 'ownPort' }

/** @returns for how long the impediment counts after it has lasted from `atMs` for a second */
function countsForMs(damper, atMs, impediment = task, others = () => []) {
  damper.offer(atMs, [impediment])
  let ms = 0
  while (damper.offer(atMs + 1000 + ms, others(ms)) >= penaltyOf([impediment])) ms += 1000
  return ms
}

test('each loss outweighs any number of smaller ones, and the sum fits into a message', t => {
  const smaller = []
  for (const loss of ['overlay', 'singleTask', 'sharedPort', 'ownPort', 'nodes', 'lan']) {
    t.true(penaltyOf([{ loss }]) > penaltyOf(smaller), loss)
    smaller.push(...Array(500).fill({ loss }))
  }
  t.true(penaltyOf([...smaller, { loss: 'isolated' }]) < 0x8000)
})

test('a recovery counts later with each repeated failure, up to a minute, and a quiet time resets that', t => {
  const damper = new Damper()
  t.deepEqual([0, 100, 200, 300, 400, 500, 600, 1000].map(seconds => countsForMs(damper, 1000 * seconds) / 1000),
    [3, 6, 12, 24, 48, 60, 60, 3])
})

test('planned stops are no failures', t => {
  const damper = new Damper()
  t.deepEqual([0, 10_000, 20_000].map(ms => countsForMs(damper, ms, { ...task, isPlanned: true })), [3000, 3000, 3000])
})

test('a flapping service does not delay the recovery of another', t => {
  t.is(countsForMs(new Damper(), 0, task, ms => ms % 2000 === 0 ? [{ key: 'other', loss: 'sharedPort' }] : []), 3000)
})
