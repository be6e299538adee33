// The IDs of tasks.
import test from 'ava'
import { makeTaskId } from './ids.ts'

test('the hostname that a task gets from its ID is never a number', t => {
  const ids = ['120490587840'.padEnd(64, 'a'), '12049058784a'.padEnd(64, '0')]
  t.is(makeTaskId(() => Buffer.from(ids.shift()!, 'hex')), '12049058784a'.padEnd(64, '0'))
})
