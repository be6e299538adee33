import test from 'ava'
import { cpuLines, failureLines } from './summary.ts'

const linesOf = (text: string) =>
  failureLines([{ logDirectory: '/logs', results: [{ name: 'a', outcome: 'failed', text }] }]).slice(1, -1)

test('CPU minutes are summed by group, unless a job was not measured', t => {
  const report = (set: string, file: string, cpuSeconds: number | null) => ({
    job: { set, kind: 'native', files: [`native-tests/${file}.test.ts`] },
    cpuSeconds,
  })
  const reports = [report('ci', 'x/a', 30), report('release', 'guests/a', 60), report('release', 'guests/b', 120)]
  t.deepEqual(cpuLines(reports),
    ['CPU minutes:', '     3.0  guests (2 jobs)', '     0.5  native, CI (1 job)', '     3.5  total (3 jobs)'])
  t.deepEqual(cpuLines([...reports, report('ci', 'x/b', null)]), [])
})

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
