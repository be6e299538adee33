// What a daemon remembers: a file of an earlier version is read with what it lacks filled in.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'ava'
import { damagedStates } from './damaged-states.ts'
import { releaseFolder } from './release.test-kit.ts'
import { checkTaskRecord, emptyState, loadState, saveState } from './state.ts'

/** A task as version 0.1.0 wrote it. */
const OLD_TASK = {
  id: 'ab'.repeat(32), name: 'web', state: 'running', complete: true, error: null, pid: 7,
  pidStart: '1234', exitCode: null, command: ['sleep', '9'], env: ['A=b'], workdir: null,
  promiscuous: false, remove: false, createdAt: '2026-01-02T03:04:00Z',
  startedAt: '2026-01-02T03:04:00Z', finishedAt: null, endpoints: [],
}

function inFolder(body: (folder: string) => void): void {
  const folder = mkdtempSync(join(tmpdir(), 'tapmesh-state-'))
  try {
    body(folder)
  } finally {
    rmSync(folder, { recursive: true })
  }
}

test('a task from before has a host name, a user, a runtime, and no way out', t => inFolder(at => {
  const old = { format: 1, nextPortId: 3, networks: [], vteps: [], tasks: [OLD_TASK] }
  writeFileSync(join(at, 'state.json'), JSON.stringify(old))
  t.deepEqual(loadState(at).tasks, [{
    ...OLD_TASK, state: 'running', user: null, hostname: null, contents: [], places: [], health: null, resources: null,
    oomKilled: false, givenNetns: null, mounts: [], readOnly: false, image: null, stopSignal: 15, tty: false, stdin: 'none', keepers: [], stopGraceMs: 10_000, labels: {},
    service: null, runtime: 'process', rootfs: null, wayOut: null,
  }])
}))

test('the networks, tasks and endpoints of a daemon of the release are all read', t => {
  const folder = releaseFolder(t)
  const file = JSON.parse(readFileSync(join(folder, 'state.json'), 'utf8'))
  const state = loadState(folder)
  t.like(state, file)
  t.deepEqual(state.networks.map(({ name, scope }) => `${name} ${scope}`),
    ['own local', 'mynet swarm', 'ingress swarm'])
  t.deepEqual(state.tasks.map(({ endpoints, name, state: is }) =>
    `${name.split('.', 2).join('.')} ${is} ${endpoints.map(({ address }) => address).join()}`), [
    'alone created 10.77.0.2', 'task running 10.78.0.9,10.77.0.3', 'ended exited ',
    'web.1 exited ', 'web.2 exited ', 'web.1 running 10.78.0.12,10.0.0.5',
    'web.2 running 10.78.0.13,10.0.0.6',
  ])
  t.like(state, { advertise: null, advertiseDevice: null, lastCluster: null }, 'what it did not have')
  saveState(folder, state)
  t.like(loadState(folder), file)
})

test('what is saved is what is loaded', t => inFolder(at => {
  const service = { service: 's'.repeat(25), slot: '1', taskId: 't'.repeat(25) }
  writeFileSync(join(at, 'state.json'), JSON.stringify({ ...emptyState(), tasks: [{
    ...OLD_TASK, user: 'www-data', hostname: 'web', stopGraceMs: 500, labels: { tier: 'front' },
    service, runtime: 'crun', rootfs: '/srv/box',
  }] }))
  const state = loadState(at)
  saveState(at, state)
  t.deepEqual(loadState(at), state)
  t.like(state.tasks[0], { service, runtime: 'crun', rootfs: '/srv/box', stopGraceMs: 500 })
}))

test('a damaged file is named, and left as it is', t => inFolder(at => {
  writeFileSync(join(at, 'state.json'), '{"format":1,"tasks":[{}]}')
  t.throws(() => loadState(at), { code: 'TM_CONFIG', message: /is corrupt .*networks: / })
  t.is(readFileSync(join(at, 'state.json'), 'utf8'), '{"format":1,"tasks":[{}]}')
}))

const writeTasks = (at: string, ...tasks: unknown[]): void =>
  writeFileSync(join(at, 'state.json'), JSON.stringify({ ...emptyState(), tasks }))

test('a health check that an older release took from an image is loaded', t => inFolder(at => {
  const health = { command: ['x'.repeat(5000)], tcpPort: null, intervalMs: 100, timeoutMs: -1,
    retries: -1, startPeriodMs: -1 }
  writeTasks(at, { ...OLD_TASK, health })
  t.deepEqual(loadState(at).tasks[0]?.health, health)
  t.deepEqual(damagedStates(at), [])
}))

test('an invalid record is skipped, logged and kept, and the others are loaded', t => inFolder(at => {
  const text = JSON.stringify({ ...emptyState(), networks: [null], wayOut: 5,
    tasks: [{ ...OLD_TASK, name: 'bad', pid: 'seven' }, OLD_TASK] })
  writeFileSync(join(at, 'state.json'), text)
  const logged: { record: string; reason: string; keptIn: string }[] = []
  loadState(at)
  const state = loadState(at, { error: (facts: unknown) => void logged.push(facts as never) })
  t.deepEqual([state.tasks.map(({ name }) => name), state.networks, state.wayOut], [['web'], [], null])
  t.deepEqual(logged.map(({ record }) => record), ['networks', 'tasks "bad"', 'wayOut'])
  t.regex(logged[1]!.reason, /^pid: /)
  saveState(at, state)
  t.deepEqual(damagedStates(at), [logged[1]!.keptIn])
  t.is(readFileSync(logged[1]!.keptIn, 'utf8'), text)
}))

test('a state that could not be loaded is not saved', t => inFolder(at => {
  writeTasks(at, OLD_TASK)
  const state = loadState(at)
  saveState(at, state)
  const task = state.tasks[0]!
  task.stopGraceMs = Number.NaN
  t.throws(() => saveState(at, state), { message: /tasks "web" is invalid \(stopGraceMs: / })
  t.throws(() => checkTaskRecord(task), { code: 'TM_USAGE', message: /task "web" cannot be saved: stopGraceMs: / })
  task.stopGraceMs = 1
  t.throws(() => saveState(at, { ...state, nextPortId: 0.5 }), { message: /nextPortId: / })
  task.env = ['x'.repeat(64 << 20)]
  t.throws(() => saveState(at, state), { code: 'TM_LIMIT' })
  t.like(loadState(at).tasks[0], { stopGraceMs: 10_000, env: ['A=b'] })
}))
