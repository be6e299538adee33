// A message about a subject is logged once, until the condition ends.
import test from 'ava'
import { LOG_ONCE_MAX, LogOnce } from './log-once.ts'

test('the last message about a subject is not repeated', t => {
  const once = new LogOnce()
  const said = [['disk', 'full'], ['disk', 'full'], ['net', 'full'], ['disk', 'gone'], ['disk', 'full']]
    .filter(([about, text]) => once.isNew(about!, text))
  t.deepEqual(said.map(words => words.join()), ['disk,full', 'net,full', 'disk,gone', 'disk,full'])
  t.true(once.forget('disk'))
  t.false(once.forget('disk'))
  t.true(once.isNew('disk', 'full'))
  t.false(once.isNew('net', 'full'))
})

test('with too many subjects, the least recently logged one is forgotten', t => {
  const once = new LogOnce()
  for (let n = 0; n <= LOG_ONCE_MAX; n += 1) once.isNew(String(n))
  t.false(once.isNew('1'))
  t.true(once.isNew('0'))
})
