import test from 'ava'
import { violationsOf } from './linearizability.test-kit.ts'

/** Each line is "START END KIND LABEL OUTCOME LABELS…". */
function check(...lines) {
  return violationsOf(lines.map(line => {
    const [start, end, kind, label, outcome, ...labels] = line.split(' ')
    return { object: 'x', startMs: Number(start), endMs: Number(end), kind, label, outcome, labels }
  })).length === 0
}

const CREATED = '0 1 create a ok a'

test('concurrent operations may take effect in either order, and others may not', t => {
  t.true(check(CREATED, '2 9 add b ok a b c', '3 4 add c ok a c'))
  t.false(check(CREATED, '2 3 add b ok a b c', '4 5 add c ok a c'))
})

test('a lost change, two creations, a stale refusal and an undone removal are found', t => {
  t.false(check(CREATED, '2 5 add b ok a b', '2 5 add c ok a c'))
  t.false(check(CREATED, '0 1 create b ok b'))
  t.false(check(CREATED, '2 3 add b refused'))
  t.false(check(CREATED, '2 3 remove - ok', '4 5 read - ok a'))
})

test('an unknown outcome takes effect later or never, and a failure never does', t => {
  t.true(check(CREATED, '2 3 add b unknown', '4 5 read - ok a', '6 7 read - ok a b'))
  t.true(check(CREATED, '2 3 remove - unknown', '4 5 read - ok a'))
  t.false(check(CREATED, '2 3 add b unknown', '4 5 read - ok a b', '6 7 read - ok a'))
  t.false(check(CREATED, '2 3 add b unchanged', '4 5 read - ok a b'))
})
