// Which nodes are pinged for a claim, and when.
import test from 'ava'
import { Majority } from '../placement/majority.ts'
import { nodeOf } from '../services.test-kit.ts'
import { CALL_MS, REPLY_MS, RollCall } from './roll-call.ts'

/** Returns a function that runs one step with a request, and the times at which nodes have replied. */
function callerAmong(count: number) {
  const rollCall = new RollCall()
  const heardMs = new Map<string, number>()
  const step = (nowMs: number, sinceMs: number): string[] => {
    const nodes = Array.from({ length: count }, (_, n) => nodeOf(`n${n}`, { contact: {
      heardMs: heardMs.get(`n${n}`) ?? -Infinity,
      steadySinceMs: -Infinity,
      isNear: false,
      isDoubtful: false,
      hasLeft: false,
    } }))
    rollCall.request(new Majority(nodes, 'n0', nowMs), sinceMs)
    return rollCall.take(nowMs)
  }
  return { heardMs, rollCall, step }
}

test('a claim pings all nodes of a small cluster, and fewer than 100 of any other', t => {
  t.is(callerAmong(9).step(0, 0).length, 8)
  for (const count of [200, 500, 4000]) t.true(callerAmong(count).step(0, 0).length < 100)
})

test('if the sample is not enough, the nodes that have not replied are pinged once', t => {
  const { heardMs, step } = callerAmong(500)
  const sample = step(0, 0)
  for (const id of sample.slice(10)) heardMs.set(id, 1)
  t.deepEqual(step(REPLY_MS - 1, 0), [])
  t.is(step(REPLY_MS, 0).length, 499 - heardMs.size)
  t.deepEqual(step(CALL_MS - 1, 0), [])
  t.deepEqual(step(CALL_MS, 0), sample.slice(0, 10))
})

test('a claim that follows a call waits for the next call of the sample', t => {
  const { heardMs, rollCall, step } = callerAmong(500)
  const sample = step(0, 0)
  for (const id of sample) heardMs.set(id, 1)
  t.deepEqual(step(2 * REPLY_MS, REPLY_MS), [])
  t.deepEqual(step(CALL_MS, 0), sample)
  t.deepEqual(rollCall.take(3 * CALL_MS), [])
})
