// The rules by which the differential test keeps the list of differences, and so its page, complete and current.
import test from 'ava'
import { DIFFERENCES } from '../../native-tests/differential/differences.ts'
import { normalized, problemsOf } from '../../native-tests/differential/results.ts'

const listed = { a: { swarm: '1', tapmesh: '2' } }

test('equal results and listed differences pass', t => {
  t.deepEqual(problemsOf({ a: '1', b: 'x' }, { a: '2', b: 'x' }, listed), [])
})

test('an unlisted, changed or vanished difference fails', t => {
  t.regex(problemsOf({ a: '1' }, { a: '2' }, {}).join(), /^a: differs; fix it/)
  t.regex(problemsOf({ a: '1' }, {}, {}).join(), /^a: differs; fix it/)
  t.regex(problemsOf({ a: '1' }, { a: '3' }, listed).join(), /^a: differs in another way/)
  t.regex(problemsOf({ a: '1' }, { a: '1' }, listed).join(), /^a: no longer differs/)
  t.regex(problemsOf({}, {}, listed).join(), /^a: no longer differs/)
})

test('results lose their IDs, layout and empty fields, and nothing else', t => {
  t.is(normalized('web.1.3wwwy98i2vofawio84gt0r4m7   16ac6524e080\n\n00000000a80425fb\n'),
    'web.1.ID ID; 00000000a80425fb')
  t.is(normalized({ b: [2, 1], a: { c: 'x', d: {}, e: null } }), '{"a":{"c":"x"},"b":[2,1]}')
  t.deepEqual([false, 0].map(normalized), ['false', '0'])
})

test('no check is listed twice', t => {
  const names = Object.values(DIFFERENCES).flat().flatMap(({ checks = {} }) => Object.keys(checks))
  t.deepEqual(names, [...new Set(names)])
})
