// Only the last lines of the log are kept, and never more than the limit.
import test from 'ava'
import { LogTail } from './log-tail.ts'

test('the oldest lines go first, whole', t => {
  const tail = new LogTail(10)
  for (const line of ['one\n', 'two\n']) tail.add(line)
  t.is(tail.text(), 'one\ntwo\n')
  tail.add('three\n')
  t.is(tail.text(), 'two\nthree\n')
  tail.add('longer than all of it\n')
  t.is(tail.text(), '')
  tail.add('four\n')
  t.is(tail.text(), 'four\n')
})
