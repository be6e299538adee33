import test from 'ava'
import { failureLines } from './summary.ts'

const linesOf = (text: string) =>
  failureLines([{ logDirectory: '/logs', results: [{ name: 'a', outcome: 'failed', text }] }]).slice(1, -1)

test('the summary of a unit test shows the difference and its place', t => {
  t.deepEqual(linesOf(`  name: AssertionError\n  assertion: t.is()\n  details:
    'Difference (- actual, + expected):': |-\n      - 1\n      + 2\n  message: ''\n  at: >-\n    src/a.test.ts:3`),
    ['  - 1', '  + 2', '  src/a.test.ts:3'])
})

test('the summary of a native test shows the assertion, and no daemon log', t => {
  t.deepEqual(
    linesOf(
      '# node1: log\nnot ok: equal\n  diff: |\n    --- expected\n    +++ actual\n    @@ -1 +1 @@\n    -1\n    +2',
    ),
    ['  not ok: equal', '  -1', '  +2'],
  )
})
