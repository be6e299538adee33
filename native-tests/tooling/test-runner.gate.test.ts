// What scripts/test counts: tests, not assertions, whatever the runners print around them. And that
// scripts/setup, which it calls first, does nothing when everything is installed.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import t from 'tap'
import { exec } from '../../src/base/exec.ts'
import { Hiding } from '../../scripts/test.d/hiding.ts'
import { failuresText, judgeSkip } from '../../scripts/test.d/report.ts'
import { TapReader } from '../../scripts/test.d/tap.ts'
import type { Result, Style } from '../../scripts/test.d/tap.ts'
import { DEADLINE_MS } from '../harness/wait.ts'

function read(style: Style, tap: string): Result[] {
  const results: Result[] = []
  const reader = new TapReader(style, result => results.push(result))
  for (const line of tap.split('\n')) reader.line(line)
  reader.end()
  return results
}

const FLAT = `TAP version 13
ok 1 - wire > reads
ok 2 - wire > later # SKIP
not ok 3 - wire > writes
  ---
    name: AssertionError
    details: |
      ok 9 - this is part of a message
  ...

1..3`

const NESTED = `TAP version 14
# Subtest: native-tests/a.test.ts
    # Subtest: two assertions
        ok 1 - one
        ok 2 - two
        1..2
    ok 1 - two assertions # time=3.99ms

    ok 2 - no device # SKIP no \\# tun
    # Subtest: outer
        # Subtest: inner
            not ok 1 - should be equal
              ---
              compare: ===
              ...
            1..1
        not ok 1 - inner # time=1ms
        1..1
    not ok 3 - outer # time=2ms
      ---
      at: here
      ...
    1..3
not ok 1 - native-tests/a.test.ts # time=9ms
# Subtest: native-tests/b.test.ts
    1..0 # needs root
ok 2 - native-tests/b.test.ts # SKIP needs root
# Subtest: native-tests/c.test.ts
    # Subtest: good
        ok 1 - yes
        1..1
    ok 1 - good # time=1ms
    not ok 2 - late error
      ---
      stack: somewhere
      ...
    1..2
not ok 3 - native-tests/c.test.ts # time=9ms
  ---
  exitCode: 1
  ...
1..3`

t.test('flat output: every point is a test', async t => {
  t.same(read('flat', FLAT), [
    { name: 'wire > reads', outcome: 'passed', text: '' },
    { name: 'wire > later', outcome: 'skipped', text: 'skip' },
    {
      name: 'wire > writes',
      outcome: 'failed',
      text: '  name: AssertionError\n  details: |\n    ok 9 - this is part of a message',
    },
  ])
})

t.test('nested output: innermost tests count, and a failure once', async t => {
  const [a, b, c] = ['a', 'b', 'c'].map(name => `native-tests/${name}.test.ts`)
  t.same(read('nested', NESTED), [
    { name: `${a} > two assertions`, outcome: 'passed', text: '' },
    { name: `${a} > no device`, outcome: 'skipped', text: 'no # tun' },
    {
      name: `${a} > outer > inner`,
      outcome: 'failed',
      text: 'not ok: should be equal\n  compare: ===',
    },
    { name: b, outcome: 'skipped', text: 'needs root' },
    { name: `${c} > good`, outcome: 'passed', text: '' },
    { name: c, outcome: 'failed', text: 'not ok: late error\n  stack: somewhere' },
  ])
})

t.test('output that ends within a test is a failure', async t => {
  const cut = NESTED.slice(0, NESTED.indexOf('ok 2 - two'))
  t.match(read('nested', cut), [{
    name: 'native-tests/a.test.ts > two assertions',
    outcome: 'failed',
    text: 'ends within',
  }])
})

t.test('a failure is reported before the next test starts', async t => {
  const names: string[] = []
  const reader = new TapReader('nested', ({ name }) => names.push(name))
  for (const line of ['# Subtest: a', '    not ok 1 - b', 'not ok 7 - a', '']) reader.line(line)
  t.same(names, ['a'])
})

t.test('unusual output hides no failure', async t => {
  const outputs = ['not ok 7 - no plan', '1..0\nnot ok 1 - after the plan', 'not ok 1 - a\u2028b', 'not ok 1 - a {',
    'not ok 1 - a # skips a line', 'not ok 1\n  ---\n  a: [\n  ...', 'not ok 1\n  ---\n  a: cut', '    Bail out!']
  for (const style of ['flat', 'nested'] as const) {
    for (const [n, output] of outputs.entries()) {
      t.same(read(style, output).map(({ outcome }) => outcome), ['failed'], `${style} ${n}`)
    }
  }
})

t.test('the logs of all failed tests come before their assertions', async t => {
  const failed = [['a', 'not ok: one\n# node1: log'], ['b', 'not ok: two'], ['c', '# node2: log']]
    .map(([name, text]) => ({ name, outcome: 'failed', text }))
  t.same(failuresText(failed).trim().split('\n\n'),
    ['LOG OF a\n  # node1: log', 'LOG OF c\n  # node2: log', 'FAILED a\n  not ok: one', 'FAILED b\n  not ok: two', 'FAILED c'])
})

t.test('a bail out is a failure', async t => {
  t.match(read('flat', 'ok 1 - fine\nBail out! no more'), [
    { outcome: 'passed' }, { outcome: 'failed', text: 'Bail out! no more' },
  ])
})

t.test('in CI the tests of orchestrators may be skipped only for lack of micromamba', async t => {
  const judge = (name: string, text: string) => judgeSkip({ name, outcome: 'skipped', text }).outcome
  const reason = 'needs micromamba, to install Kubernetes and Nomad'
  t.equal(judge('orchestrators/a.test.ts > b', reason), 'skipped')
  t.equal(judge('orchestrators/a.test.ts > b', 'needs root'), 'failed')
  t.equal(judge('tasks/a.test.ts > b', reason), 'failed')
})

const SCRIPTS = join(import.meta.dirname, '..', '..', 'scripts')
const TIMEOUT_MS = 10 * DEADLINE_MS

t.test('setup has nothing to do a second time, from any folder', async t => {
  const command = ['sh', '-c', `cd / && exec ${join(SCRIPTS, 'setup')}`]
  t.equal((await exec(command, TIMEOUT_MS)).code, 0)
  const { code, stdout } = await exec(command, TIMEOUT_MS)
  t.equal(code, 0)
  t.match(stdout, 'ready: node v26.')
  t.notMatch(stdout, /installing|compiling/)
})

t.test('wrong words are answered with usage and exit code 2', async t => {
  const rows: [command: string, words: string[], says: string][] = [
    ['setup', ['--fast'], 'unknown option "--fast"'],
    ['test', ['--native', '--fast'], 'unknown option "--fast"'],
    ['test', ['--full', '--full-only'], 'cannot be combined'],
    ['test', ['--native', 'wire/vxlan'], '--native excludes every test file that matches "wire/vxlan"'],
    ['test', ['no-such-file'], 'no test file\'s path contains "no-such-file"'],
  ]
  for (const [command, words, says] of rows) {
    t.match(await exec([join(SCRIPTS, command), ...words], TIMEOUT_MS), { code: 2, stderr: says }, command)
  }
})

t.test('a job can read exactly the files that its recorded pass depends on', async t => {
  const directory = t.testdir({
    views: {},
    tree: { 'README.md': 'a', 'LICENSE': 'b', 'bin': { run: 'c' }, 'src': { 'a.ts': 'd', 'in': { 'a b.test.ts': 'e' } } },
  })
  const [root, views] = [join(directory, 'tree'), join(directory, 'views')]
  const paths = ['LICENSE', 'README.md', 'bin/run', 'src/a.ts', 'src/in/a b.test.ts']
  const hiding = Hiding.open(root, paths, views)!
  const script = 'for path; do [ -e "$path" ] || echo "lost $path"; cat "$path" 2>/dev/null; done'
  const readWith = async (prefix: readonly string[]) =>
    (await exec(['env', '-C', root, ...prefix, 'bash', '-c', script, 'bash', ...paths], DEADLINE_MS)).stdout
  for (const [readable, expected] of [[['LICENSE', 'bin/run', 'src/a.ts'], 'bcd'], [[], ''], [paths, 'bacde']]) {
    using view = hiding.viewOf(readable)
    t.equal(await readWith(view.prefix), expected)
    t.equal(await readWith([]), 'bacde', 'other processes still see all files')
    t.equal(statSync(join(root, 'src/a.ts')).nlink, 1, 'the files of the tree are untouched')
  }
  t.same(readdirSync(views).filter(name => name.startsWith('view-')), [])
  t.equal(Hiding.open(root, paths, '/proc/self'), null, 'nothing is hidden where no device file can be made')
})

t.test('a process that outlives its job can still run the scripts that remove a lab', async t => {
  const directory = t.testdir({ views: {}, tree: { scripts: { 'lab': 'down', 'a.test.ts': 'hidden' } } })
  const root = join(directory, 'tree')
  const hiding = Hiding.open(root, ['scripts/a.test.ts', 'scripts/lab'], join(directory, 'views'))!
  const view = hiding.viewOf(['scripts/lab'])
  const [program, ...words] = [...view.prefix, 'sh', '-c', 'echo; read -r _; cat scripts/a.test.ts scripts/lab']
  const guard = spawn(program, words, { cwd: root })
  await once(guard.stdout, 'readable')
  view[Symbol.dispose]()
  guard.stdin.end()
  t.equal(await text(guard.stdout), '\ndown')
})
