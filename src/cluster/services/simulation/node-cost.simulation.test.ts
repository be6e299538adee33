// What a join costs. Larger clusters are in the release set.
import test from 'ava'
import { joinCost } from './node-cost.test-kit.ts'

test('a node that joins receives the tables once, and sends little', t => {
  const { receivedBytes, seconds, sent, tableBytes } = joinCost(3, 8000)
  t.true(seconds < 5, `${seconds} s`)
  t.true(receivedBytes < 1.25 * tableBytes, `${receivedBytes} bytes for ${tableBytes}`)
  t.true(sent.bytes < 0.05 * tableBytes, `${sent.bytes} bytes sent`)
})
