import test from 'ava'
import { Agenda } from './agenda.ts'

test('a marked key is returned once', t => {
  const agenda = new Agenda()
  agenda.mark('a')
  agenda.mark('a')
  t.deepEqual([...agenda.take(0)], ['a'])
  t.is(agenda.take(0).size, 0)
  t.is(agenda.nextMs, Infinity)
})

test('keys become due in the order of their deadlines, each at its earliest', t => {
  const agenda = new Agenda()
  for (const [key, atMs] of [['a', 30], ['b', 10], ['c', 40], ['b', 50], ['c', 20]] as const) agenda.markAt(key, atMs)
  t.is(agenda.nextMs, 10)
  t.is(agenda.take(9).size, 0)
  t.deepEqual([...agenda.take(30)], ['b', 'c', 'a'])
  t.is(agenda.take(100).size, 0)
  t.is(agenda.nextMs, Infinity)
})
