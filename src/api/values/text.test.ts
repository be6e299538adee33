// The words of listings, which need no daemon.
import test from 'ava'
import type { TaskView } from '../client.ts'
import { clockText } from '../cli/host/capture-output.ts'
import { tableText } from '../cli/table.ts'
import { enter, execWords, processOf } from '../../daemon/runtime/tasks/exec-words.ts'
import { HELPER_PATH } from '../../kernel/process/launch.ts'
import { statusText } from './task-status.ts'
import { durationText } from './text.ts'
import { duration, environmentOf, labelsOf, momentMs } from './words.ts'

const S = 1000
const durations: [ms: number, text: string][] = [
  [0, 'Less than a second'], [999, 'Less than a second'], [S, '1 second'], [59 * S, '59 seconds'],
  [60 * S, 'About a minute'], [120 * S, '2 minutes'], [3599 * S, '59 minutes'],
  [3600 * S, 'About an hour'], [5400 * S, '2 hours'], [47 * 3600 * S, '47 hours'],
  [48 * 3600 * S, '2 days'], [14 * 86_400 * S, '2 weeks'], [60 * 86_400 * S, '2 months'],
  [730 * 86_400 * S, '2 years'],
]
for (const [ms, text] of durations) {
  test(`${ms} ms is "${text}"`, t => t.is(durationText(ms), text))
}

const times: [text: string, ms: number][] = [
  ['500ms', 500], ['10s', 10_000], ['1m30s', 90_000], ['1.5s', 1500], ['1h', 3_600_000], ['0', 0],
]
for (const [text, ms] of times) {
  test(`--delay ${text} is ${ms} ms`, t => t.is(duration('--delay', 3_600_000)(text), ms))
}
for (const text of ['', '10', 's', '1.s', '-1s', '1d', '61m', '1s ', '1e3s']) {
  test(`--delay "${text}" is refused`, t => {
    t.throws(() => duration('--delay', 3_600_000)(text), { code: 'TM_USAGE', message: /--delay/ })
  })
}

const at = Date.parse('2026-01-02T03:04:05Z')
const task: TaskView = {
  id: 'ab'.repeat(32), name: 'web', state: 'running', error: null, pid: 7, exitCode: null,
  hostname: 'abababababab', netns: 'tm-abab', command: ['x'], createdAt: '2026-01-02T03:04:00Z',
  directory: '/var/lib/tapmesh/tasks/abab', user: null, runtime: 'process', rootfs: null,
  stopGraceMs: 10_000, health: null, resources: null, oomKilled: false, cgroups: [], labels: {}, service: null,
  ports: [],
  startedAt: '2026-01-02T03:04:00Z', finishedAt: null, promiscuous: false, remove: false,
  endpoints: [], wayOut: null,
}
const ended = { state: 'exited', pid: null, finishedAt: '2026-01-02T03:01:00Z' } as const
const states: [change: Partial<TaskView>, text: string][] = [
  [{}, 'Up 5 seconds'],
  [{ state: 'created', startedAt: null }, 'Created'],
  [{ state: 'created', command: [] }, 'Up 5 seconds (no process)'],
  [{ state: 'stopping' }, 'Up 5 seconds (stopping)'],
  [{ ...ended, exitCode: 0 }, 'Exited (0) 3 minutes ago'],
  [{ ...ended, exitCode: null }, 'Exited (?) 3 minutes ago'],
  [{ ...ended, exitCode: 0, error: 'it went to the background; run it in the foreground' },
    'Exited (0) 3 minutes ago: it went to the background; run it…'],
  [{ state: 'failed', error: 'no such file: x' }, 'Failed: no such file: x'],
]
for (const [change, text] of states) {
  test(`status "${text}"`, t => t.is(statusText({ ...task, ...change }, at), text))
}

test('a clock behind that of the daemon shows no negative time', t => {
  t.is(statusText(task, at - 60_000), 'Up Less than a second')
})

test('a cell cannot break the table', t => {
  t.is(tableText(['A', 'B'], [['x\ny\u001b[31m', 'z'], ['', 'w']]), [
    'A          B', 'x y [31m   z', '           w',
  ].join('\n'))
})

test('a table without rows is its heading', t => t.is(tableText(['A', 'BC'], []), 'A   BC'))

test('words with values', t => {
  t.deepEqual(labelsOf(['a=b=c', 'd']), { a: 'b=c', d: '' })
  t.deepEqual(environmentOf(['A=1', 'NO_SUCH_VARIABLE_1']), ['A=1'])
  t.deepEqual(environmentOf(['PATH']), [`PATH=${process.env['PATH']}`])
})

test('a day begins at midnight here, and an age ends now', t => {
  process.env['TZ'] = 'Asia/Tokyo'
  const now = Date.parse('2026-12-18T12:00:00Z')
  t.is(momentMs('2026-12-17', now), Date.parse('2026-12-16T15:00:00Z'))
  t.is(momentMs('2026-12-17T08:00:00', now), Date.parse('2026-12-16T23:00:00Z'))
  t.is(momentMs('2026-12-17T08:00:00Z', now), Date.parse('2026-12-17T08:00:00Z'))
  t.is(momentMs('24h', now), Date.parse('2026-12-17T12:00:00Z'))
})

const place = { env: ['PATH=/usr/bin:/bin', 'HOME=/root', 'A=task'], workdir: '/srv',
  user: { uid: 0, gid: 0, groups: [0] } }
const how = { place, env: ['A=1 2', 'B='], isTerminal: false, window: null }
const www = { uid: 33, gid: 34, groups: [34, 35] }

test('exec enters the process, or the namespace when there is none', t => {
  t.is(enter(task, ['ip', 'a']).join(' '), 'nsenter -t 7 -n -u -m -- ip a')
  const bare = enter({ ...task, pid: null }, ['ip', 'a'])
  t.deepEqual(bare.slice(0, 4), ['nsenter', '--net=/run/netns/tm-abab', '--', '/usr/bin/unshare'])
  t.is(bare.slice(-4).join(' '), `abababababab ${task.directory} ip a`)
})

test('exec in a root file system has the rights of its user, and the limits of the task', t => {
  const own = { capabilities: { bounding: ['CAP_KILL'], effective: [], inheritable: [] }, rlimits: [1], cwd: '/x' }
  const root = processOf(own, ['ip', 'a'], { ...how, isTerminal: true, window: { columns: 80, rows: 24 } })
  t.like(root, { args: ['ip', 'a'], cwd: '/srv', terminal: true, consoleSize: { width: 80, height: 24 }, rlimits: [1],
    env: ['PATH=/usr/bin:/bin', 'HOME=/root', 'A=1 2', 'B='] })
  t.like(root['capabilities'] as object, { effective: ['CAP_KILL'], permitted: ['CAP_KILL'], inheritable: [] })
  const other = processOf(own, ['id'], { ...how, place: { ...place, user: www } })
  t.deepEqual(other['user'], { uid: 33, gid: 34, additionalGids: [34, 35] })
  t.like(other['capabilities'] as object, { bounding: ['CAP_KILL'], effective: [], permitted: [] })
})

test('exec has the environment of the task, and finds programs of the host that the task does not', t => {
  const { argv, env } = execWords(task, ['sh', '-l'], { ...how, place: { ...place, user: www } }, '/usr/bin:/bin')
  t.deepEqual(env, { PATH: HELPER_PATH,
    TM_ENV_0: 'PATH=/usr/bin:/bin', TM_ENV_1: 'HOME=/root', TM_ENV_2: 'A=1 2', TM_ENV_3: 'B=' })
  t.regex(argv.join(' '), /^nsenter -t 7 .*setpriv --reuid=33 --regid=34 --groups=34,35 -- .*env -S .* sh -l$/s)
  const narrow = { ...place, env: ['PATH=/no/such'] }
  t.is(execWords(task, ['sh'], { ...how, place: narrow }, '/no/such:/bin').argv.at(-1), '/bin/sh')
  t.is(execWords(task, ['no-such'], { ...how, place: narrow }, '/bin').argv.at(-1), 'no-such')
})

test('a packet has a time with microseconds', t => {
  const midnight = new Date(2026, 0, 2).getTime() * 1000
  t.is(clockText(midnight), '00:00:00.000000')
  t.is(clockText(midnight + 61_000_042), '00:01:01.000042')
})
