// Sensitive values are removed from a report wherever they appear.
import test from 'ava'
import { redact, redactLines } from './redact.ts'

const rows: [what: string, value: unknown, told: unknown][] = [
  ['an environment keeps its names', { env: ['PASSWORD=marker', 'A=b=c'] }, { env: ['PASSWORD=…', 'A=…'] }],
  ['a command keeps its program', { spec: { task: { command: ['redis', '--requirepass', 'marker'] } } },
    { spec: { task: { command: ['redis', '… (2 more)'] } } }],
  ['a command of one word', { command: ['whoami'] }, { command: ['whoami'] }],
  ['labels keep their names', { labels: { 'auth.users': 'marker' } }, { labels: { 'auth.users': '…' } }],
  ['what a health check has said', { health: { status: 'unhealthy', output: 'marker' }, error: 'unhealthy: marker' },
    { health: { status: 'unhealthy', output: '…' }, error: 'unhealthy: …' }],
  ['the reason of a template error', ['invalid template at line 2: marker', '/pass=: invalid template: a, marker'],
    ['invalid template at line 2: …', '/pass=********']],
  ['numbers, null and lists', [{ n: 1, none: null, all: [true, 'x'] }], [{ n: 1, none: null, all: [true, 'x'] }]],
]
for (const [what, value, told] of rows) test(`redacted: ${what}`, t => t.deepEqual(redact(value), told))

test('lines of the log, with and without what journald puts before them', t => {
  const line = '{"level":40,"said":"marker","msg":"task of a service unhealthy"}'
  const told = line.replace('marker', '…')
  t.is(redactLines(`${line}\nDec 22 node1 tapmesh[12]: ${line}\nError: at {"x\n`),
    `${told}\nDec 22 node1 tapmesh[12]: ${told}\nError: at {"x\n`)
})

test('the labels of tasks and the submitted form of a service keep only their keys', t => {
  t.deepEqual(redact({ containerLabels: { a: 'b' }, submitted: { Env: ['A=secret'] } }),
    { containerLabels: { a: '…' }, submitted: { Env: '…' } })
})
