// What a join costs. Larger clusters are in the release set.
import test from 'ava'
import { COST_MS } from '../../simulation/processor.test-kit.ts'
import { joinCost } from './node-cost.test-kit.ts'

const ROWS = 8000

test('a node that joins receives the tables once, and sends little', t => {
  const { receivedBytes, seconds, sent, tableBytes } = joinCost(3, ROWS)
  t.true(seconds < 1 + ROWS * COST_MS.newRow / 1000, `${seconds} s`)
  t.true(receivedBytes < 1.25 * tableBytes, `${receivedBytes} bytes for ${tableBytes}`)
  t.true(sent.bytes < 0.05 * tableBytes, `${sent.bytes} bytes sent`)
})
