// Words of the service commands, and how far a service has come.
import test from 'ava'
import type { ServiceTaskView, ServiceView } from '../../client.ts'
import { clusterLab } from '../cli.test-kit.ts'
import { commandOf, timeText } from '../../values/words.ts'
import { portsOf, targetOf, weightsOf } from '../../values/ports.ts'
import { BARS_MAX, progressOf } from './progress.ts'
import { scaleOf } from './scale.ts'
import { portsText, replicasText } from './text.ts'
import { taskOf } from './views.test-kit.ts'
import { barText } from './wait.ts'

const tcp = (published: number | undefined, target: number, mode = 'ingress') =>
  ({ mode, published, target, protocol: 'tcp' })
const publish: [words: string, ports: object[]][] = [
  ['8080:80', [tcp(8080, 80)]],
  ['80', [tcp(undefined, 80)]],
  ['host,8080:80', [tcp(8080, 80, 'host')]],
  ['ingress,53:53/udp', [{ ...tcp(53, 53), protocol: 'udp' }]],
  ['8000-8001:80-81', [tcp(8000, 80), tcp(8001, 81)]],
  ['published=8080,target=80,mode=host,protocol=udp,source=preserve',
    [{ ...tcp(8080, 80, 'host'), protocol: 'udp', source: 'preserve' }]],
]
for (const [words, ports] of publish) {
  test(`publish ${words}`, t => t.like(portsOf(words), ports))
}

const refused: [words: string, line: RegExp][] = [
  ['8080:', /has no target port/], ['', /has no target port/], ['published=8080', /no target port/],
  ['0:80', /"0" is not a port/], ['65536:80', /"65536" is not a port/], ['80-90:80', /different lengths/],
  ['90-80', /is not a range/], ['1-1025', /is not a range of 1 to 1024 ports/], ['80/sctp', /invalid protocol/],
  ['both,80:80', /invalid mode "both"/], ['target=80,colour=red', /invalid field "colour=red"/],
  ['a:b:c', /has no target port/], ['target=80,source=moon', /source must be/],
]
for (const [words, line] of refused) {
  test(`no port to publish: "${words}"`, t => t.throws(() => portsOf(words), { message: line }))
}

test('words with values', t => {
  t.deepEqual(targetOf('80/udp'), { target: 80, protocol: 'udp' })
  t.deepEqual(targetOf('8080:80'), { target: 80, protocol: 'tcp' })
  t.deepEqual(weightsOf(['1=5', '2=0']), { 1: 5, 2: 0 })
  t.throws(() => weightsOf(['1=65536']), { message: /0 to 65535/ })
  t.deepEqual(scaleOf('web=3'), ['web', 3])
  t.throws(() => scaleOf('web=x'), { message: /invalid scale/ })
})

const commands: [text: string, words: string[]][] = [
  ['', []], ['ping  8.8.8.8', ['ping', '8.8.8.8']], ['sh -c "a b"', ['sh', '-c', 'a b']],
  [`sh -c 'a "b"'`, ['sh', '-c', 'a "b"']], ['a\\ b c"d e"f', ['a b', 'cd ef']],
  ['"a\\"b"', ['a"b']], ["''", ['']],
]
for (const [text, words] of commands) {
  test(`words of ${JSON.stringify(text)}`, t => t.deepEqual(commandOf(text), words))
}

const times: [ms: number, text: string][] = [
  [0, '0s'], [500, '500ms'], [5000, '5s'], [1500, '1.5s'], [90_000, '1m30s'],
  [3_600_000, '1h0m0s'],
]
for (const [ms, text] of times) test(`${ms} ms is ${text}`, t => t.is(timeText(ms), text))

test('neighbouring ports are one range, others are not', t => {
  const ports = [[80, 80], [81, 81], [82, 90], [84, 92]].map(([published, target]) =>
    ({ ...tcp(published, target!), source: 'node', family: 'both' })) as Parameters<typeof portsText>[0]
  t.is(portsText(ports), '*:80-81->80-81/tcp, *:82->90/tcp, *:84->92/tcp')
})

const CHANGES = { web: {}, one: { replicas: 1 }, job: { replicas: 1, restart: { condition: 'none' } },
  util: { mode: 'global', replicas: null }, big: { replicas: BARS_MAX + 1 } } as const
const views = {} as Record<keyof typeof CHANGES, ServiceView>

test.serial('a new service wants its replicas', async t => {
  const { client } = await clusterLab(t)
  await client.updateNode('self', { availability: 'pause' })
  for (const [name, change] of Object.entries(CHANGES)) {
    const { service } = await client.createService({ name, command: ['app'], replicas: 2, ...change })
    views[name as keyof typeof CHANGES] = { ...service, name: 'web' }
  }
  t.is(replicasText(views.web), '0/2')
})

const NONE = new Set<string>()
const progress = (view: ServiceView, tasks: ServiceTaskView[], known = NONE) =>
  progressOf(view, tasks, known, view.generation)

test('a bar has its full length on a wide terminal alone', t => {
  const bar = { label: '1/2', text: 'running  ', step: 9 }
  t.is(barText(bar, 120), `1/2: running   [${'='.repeat(50)}>]`)
  t.is(barText({ ...bar, text: 'pending  ', step: 3 }, 80),
    `1/2: pending   [${'='.repeat(6)}>${' '.repeat(14)}]`)
  t.is(barText({ ...bar, step: null }, 120), '1/2: running  ')
})

test('all tasks run: it is there', t => {
  const { web } = views
  const tasks = [taskOf(web, '1'), taskOf(web, '2')]
  t.like(progress(web, tasks), { overall: '2 out of 2 tasks', isThere: true, failure: null })
  t.false(progress({ ...web, generation: 2 }, tasks).isThere, 'of an older generation')
  const [first, second] = tasks as [ServiceTaskView, ServiceTaskView]
  t.false(progress(web, [{ ...first, isAway: true, desired: 'shutdown' }, second]).isThere)
})

test('while an update goes on it is not there, and a pause is a failure', t => {
  const { web } = views
  const tasks = [taskOf(web, '1'), taskOf(web, '2')]
  const update = { generation: 1, state: 'updating' as const, startedAt: '', finishedAt: null,
    message: 'why' }
  t.false(progress({ ...web, update }, tasks).isThere)
  t.is(progress({ ...web, update: { ...update, state: 'paused' } }, tasks).failure,
    'service update paused: why')
  t.true(progress({ ...web, update: { ...update, state: 'completed' } }, tasks).isThere)
  const back = { ...web, generation: 2, update: { ...update, generation: 2,
    state: 'rollback_completed' as const } }
  t.is(progressOf(back, tasks, NONE, 1).failure, 'service rolled back: why')
  t.is(progressOf(back, tasks, NONE, 2).failure, null, 'that was asked for')
  const failedTask = taskOf(web, '3', { state: 'failed', exitCode: 3 })
  t.like(progressOf(back, [...tasks, failedTask], NONE, 1),
    { failure: 'service rolled back: why (web.3: exit code 3)', failedTask })
  t.is(progressOf(back, [...tasks, failedTask], new Set([failedTask.id]), 1).failedTask, undefined, 'an earlier failure')
})

test('a slot that goes on failing is given up after the third time', t => {
  const web = views.one
  const failed = (n: number) => taskOf(web, '1', { id: `f${n}`, state: 'failed', error: 'boom' })
  const waiting = taskOf(web, '1', { id: '', state: 'pending' })
  t.is(progress(web, [waiting, failed(1), failed(2)]).failure, null)
  t.is(progress(web, [waiting, failed(1), failed(2), failed(3)]).failure,
    'web.1 failed 3 times: boom')
  t.is(progress(web, [failed(1)]).failure, 'web.1 failed: boom', 'and is not begun again')
  t.is(progress(web, [failed(1)], new Set(['f1'])).failure, null, 'it had failed before')
  t.deepEqual(progress(web, [waiting, failed(1)]).bars, [{ label: '1/1', text: 'boom',
    step: null }])
})

test('a task that went to the background has failed, though its exit code is 0', t => {
  const web = views.one
  const error = 'it went to the background; run it in the foreground'
  const gone = (n: number) => taskOf(web, '1', { id: `g${n}`, state: 'complete', exitCode: 0, error })
  const waiting = taskOf(web, '1', { id: '', state: 'pending' })
  t.deepEqual(progress(web, [waiting, gone(1)]).bars, [{ label: '1/1', text: error, step: null }])
  t.is(progress(web, [waiting, gone(1), gone(2), gone(3)]).failure, `web.1 failed 3 times: ${error}`)
})

test('work that is done is enough where nothing more is wanted', t => {
  const { job } = views
  const done = taskOf(job, '1', { state: 'complete', exitCode: 0 })
  t.true(progress(job, [done]).isThere)
  const web = views.one
  t.false(progress(web, [done]).isThere)
  t.is(replicasText({ ...job, completed: 1 }), '0/1 (1/1 completed)')
})

test('a task that waits for an address says so in place of its bar', t => {
  const web = views.one
  const waiting = taskOf(web, '1', { state: 'preparing', error: 'mynet is full' })
  t.like(progress(web, [waiting]), { waiting: 'web.1: mynet is full', failure: null,
    bars: [{ label: '1/1', text: 'mynet is full', step: null }] })
})

test('a task that has begun and is not in service yet is starting, whatever it lacks', t => {
  const web = views.one
  const late = taskOf(web, '1', { state: 'starting', error: 'it does not listen on 80/tcp yet' })
  t.like(progress(web, [late]), { waiting: '', isThere: false, bars: [{ text: 'starting ', step: 8 }] })
})

test('a global service has a bar for each node', t => {
  const { util } = views
  const tasks = [taskOf(util, 'nodeaaaaaaaaaaaa'), taskOf(util, 'nodebbbbbbbbbbbb',
    { state: 'starting' })]
  t.like(progress(util, tasks), { overall: '1 out of 2 tasks',
    bars: [{ label: 'nodeaaaaaaaa', step: 9 }, { label: 'nodebbbbbbbb', step: 8 }] })
})

test('too many tasks have no bars, and what waits says why', t => {
  const { big } = views
  const waiting = taskOf(big, '1', { id: '', state: 'pending', error: 'no suitable node' })
  t.like(progress(big, [waiting]), { overall: `0 out of ${BARS_MAX + 1} tasks`, bars: [],
    waiting: 'web.1: no suitable node' })
})

test('--publish takes a host address or a family', t => {
  const bound = { mode: 'ingress', published: 9001, target: 80, protocol: 'tcp', hostIp: '127.0.0.1' }
  t.deepEqual(portsOf('127.0.0.1:9001:80'), [bound])
  t.like(portsOf('host_ip=127.0.0.1,published=9001,target=80'), [bound])
  t.deepEqual(portsOf('host,127.0.0.1::80/udp'), [{ ...bound, mode: 'host', published: undefined, protocol: 'udp' }])
  for (const words of ['[0::1]:9001:80', 'host_ip=::1,published=9001,target=80', 'host_ip=[::1],published=9001,target=80']) {
    t.like(portsOf(words), [{ ...bound, hostIp: '::1' }])
  }
  t.like(portsOf('target=80,family=ipv6'), [{ family: 'ipv6' }])
  for (const [words, message] of [['localhost:9001:80', /expected an IP address/], ['::1:9001:80', /needs brackets/],
    ['fd00:0:0:0:0:0:0:1:9001:80', /needs brackets/], ['[fe80::1%eth0]:9001:80', /zone is not supported/],
    ['[fe80::1]:9001:80', /link-local/], ['target=80,family=6', /invalid family "6"/]] as const) {
    t.throws(() => portsOf(words), { message })
  }
})

test('a port of one family shows its address', t => {
  const ports = [{ family: 'ipv4' }, { family: 'ipv6' }, { hostIp: '::1' }, {}]
    .map((binding, n) => ({ ...tcp(n + 1, 80), source: 'node', ...binding })) as Parameters<typeof portsText>[0]
  t.is(portsText(ports), '0.0.0.0:1->80/tcp, [::]:2->80/tcp, [::1]:3->80/tcp, *:4->80/tcp')
})
