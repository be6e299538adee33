// The local state on disk: what is stored, what is refused, and the migration from and back to state.json.
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import test, { type ExecutionContext } from 'ava'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import type { Log } from '../../base/log.ts'
import { damagedStates } from './damaged-states.ts'
import { NodeState } from './node-state.ts'
import { releaseFolder } from './release.test-kit.ts'
import { SAVE_AGAIN_MS } from './saver.ts'
import { StateFile } from './state-file.ts'
import { emptyState, type State } from './state.ts'
import { newTaskRecord } from './task-record.ts'

/** A task as version 0.1.0 wrote it. */
const OLD_TASK = {
  id: 'ab'.repeat(32), name: 'web', state: 'running', complete: true, error: null, pid: 7,
  pidStart: '1234', exitCode: null, command: ['sleep', '9'], env: ['A=b'], workdir: null,
  promiscuous: false, remove: false, createdAt: '2026-01-02T03:04:00Z',
  startedAt: '2026-01-02T03:04:00Z', finishedAt: null, endpoints: [],
}

/** @param records of a state.json in the format of the releases; by default there is no such file */
function directoryWith(t: ExecutionContext, records?: object): string {
  const at = mkdtempSync(join(tmpdir(), 'tapmesh-state-'))
  t.teardown(() => rmSync(at, { recursive: true }))
  if (records === undefined) return at
  writeFileSync(join(at, 'state.json'),
    JSON.stringify({ format: 1, nextPortId: 3, networks: [], vteps: [], tasks: [], ...records }))
  return at
}

function open(directory: string) {
  const clock = new FakeClock()
  const logged: { record: string; reason: string; keptIn: string }[] = []
  const log = { info() {}, error: (facts: never) => void logged.push(facts) } as unknown as Log
  const file = new StateFile({ directory, clock, log })
  return { clock, file, logged, state: new NodeState(file.loaded, file, file.unsaved) }
}

/** What a daemon that starts and stops has loaded. */
function restart(directory: string): State {
  const { file } = open(directory)
  file.start()
  file.stop()
  return file.loaded
}

const jsonIn = (directory: string) => JSON.parse(readFileSync(join(directory, 'state.json'), 'utf8'))

test('a task of version 0.1.0 gets defaults for what it lacks', t => {
  t.like(restart(directoryWith(t, { tasks: [OLD_TASK] })).tasks, [{
    ...OLD_TASK, user: null, hostname: null, contents: [], places: [], health: null, resources: null,
    oomKilled: false, givenNetns: null, mounts: [], readOnly: false, image: null, stopSignal: 15, tty: false,
    stdin: 'none', keepers: [], stopGraceMs: 10_000, labels: {}, service: null, runtime: 'process', rootfs: null,
    wayOut: null,
  }])
})

test('the state of release 6749a84 is migrated whole, and exported whole', t => {
  const at = releaseFolder(t)
  const before = jsonIn(at)
  const state = restart(at)
  t.like({ format: 1, ...state }, before)
  t.deepEqual(state.tasks.map(({ endpoints, name, state: is }) =>
    `${name.split('.', 2).join('.')} ${is} ${endpoints.map(({ address }) => address).join()}`), [
    'alone created 10.77.0.2', 'task running 10.78.0.9,10.77.0.3', 'ended exited ',
    'web.1 exited ', 'web.2 exited ', 'web.1 running 10.78.0.12,10.0.0.5',
    'web.2 running 10.78.0.13,10.0.0.6',
  ])
  t.is(jsonIn(at).format, 2, 'which the releases refuse')
  t.is(statSync(join(at, 'state.db')).mode & 0o777, 0o600)
  t.deepEqual(restart(at), state)
  open(at).file.export()
  t.like(jsonIn(at), before)
  t.false(existsSync(join(at, 'state.db')))
})

test('state that the releases would misread is not exported', t => {
  const exposure = { network: 'n', portId: 1, slot: 0, interface: 'tmhn', address: '10.0.1.2', mac: '02:42:0a:00:01:02',
    lease: null, name: 'node1-host', route: false }
  const clusterAddresses = { advertise: '203.0.113.11', dataPath: null, listen: null }
  for (const [records, message] of [[{ exposures: [exposure] }, /network hide/], [{ clusterAddresses }, /leave/]]) {
    const at = directoryWith(t, records)
    const state = restart(at)
    t.throws(() => open(at).file.export(), { message })
    t.deepEqual(restart(at), state)
  }
})

for (const action of ['start', 'export']) {
  test(`kill -9 before any disk operation of ${action} loses nothing, and leaves no stale state.json`, t => {
    t.timeout(600_000)
    const formats = new Set<number>()
    for (let step = 0; ; step += 1) {
      const at = releaseFolder(t)
      const before = jsonIn(at)
      if (action === 'export') restart(at)
      const { signal, status, stderr } = spawnSync(process.execPath,
        [join(import.meta.dirname, 'state-file.test-kit.ts'), action, at, String(step)], { encoding: 'utf8' })
      if (signal !== null) formats.add(jsonIn(at).format)
      if (jsonIn(at).format === 1) t.like(jsonIn(at), before, `step ${step}`)
      for (let n = 0; n < 2; n += 1) t.like({ format: 1, ...restart(at) }, before, `step ${step}`)
      if (signal === 'SIGKILL') continue
      t.is(status, 0, stderr)
      break
    }
    t.deepEqual([...formats].sort(), [1, 2], 'it was killed on both sides of the switch')
  })
}

for (const blocked of ['state.db.new', 'state.json.new']) {
  test(`while ${blocked} cannot be written, state.json stays valid, requests are refused and facts wait`, t => {
    const at = directoryWith(t, { tasks: [OLD_TASK] })
    const before = jsonIn(at)
    mkdirSync(join(at, blocked))
    const { clock, file, state } = open(at)
    file.start()
    const task = state.tasks.find('web')
    state.tasks.update(task, { state: 'exited' })
    t.throws(() => state.tasks.add({ ...task, id: 'refused' }))
    t.deepEqual([jsonIn(at), [...state.unsaved.keys()]], [before, [join(at, 'state.db')]])
    rmSync(join(at, blocked), { recursive: true })
    clock.advance(SAVE_AGAIN_MS)
    t.deepEqual([jsonIn(at).format, state.unsaved.size], [2, 0])
    file.stop()
    t.deepEqual(restart(at).tasks, [task])
  })
}

test('state.json of an older release wins over a leftover database', t => {
  const at = directoryWith(t, { tasks: [OLD_TASK] })
  const json = jsonIn(at)
  restart(at)
  writeFileSync(join(at, 'state.json'), JSON.stringify({ ...json, tasks: [] }))
  t.deepEqual([restart(at).tasks, restart(at).tasks], [[], []])
})

test('changes are stored without being asked to, in the order of creation', async t => {
  const at = directoryWith(t, { tasks: ['c', 'b', 'a'].map(id => ({ ...OLD_TASK, id })) })
  const { file, state } = open(at)
  file.start()
  t.throws(() => open(at), { message: /in use by another process/ })
  const { size } = statSync(join(at, 'state.db-wal'))
  state.tasks.update(state.tasks.find('c'), { exitCode: 7 })
  state.tasks.delete(state.tasks.find('b'))
  await Promise.resolve()
  t.true(statSync(join(at, 'state.db-wal')).size > size, 'before the next await returns')
  state.vteps.add({ address: '10.0.0.1', port: 4789, network: null, remoteChecksum: false })
  state.set({ pathMtu: 1400 })
  file.stop()
  t.deepEqual(restart(at),
    { ...emptyState(), nextPortId: 3, pathMtu: 1400, tasks: state.tasks.list(), vteps: state.vteps.list() })
})

test('a corrupt or missing file is named, and left as it is', t => {
  for (const name of ['state.json', 'state.db']) {
    const at = directoryWith(t)
    restart(at)
    writeFileSync(join(at, name), '{"format":1,"tasks":[{}]}')
    t.throws(() => open(at), { message: new RegExp(`${name} is corrupt .*restore it from a backup`) })
    t.is(readFileSync(join(at, name), 'utf8'), '{"format":1,"tasks":[{}]}')
  }
  const at = directoryWith(t)
  restart(at)
  rmSync(join(at, 'state.db'))
  t.throws(() => open(at), { message: /state\.db is corrupt \(the file is missing\)/ })
})

test('a health check that an older release took from an image is loaded', t => {
  const health = { command: ['x'.repeat(5000)], tcpPort: null, intervalMs: 100, timeoutMs: -1,
    retries: -1, startPeriodMs: -1 }
  const at = directoryWith(t, { tasks: [{ ...OLD_TASK, health }] })
  t.deepEqual(restart(at).tasks[0]?.health, health)
  t.deepEqual(damagedStates(at), [])
})

test('an invalid record is skipped, logged and kept, and the others are loaded', t => {
  const bad = { ...OLD_TASK, name: 'bad', pid: 'seven' }
  const at = directoryWith(t, { networks: [null], wayOut: 5, tasks: [bad, OLD_TASK] })
  const { file, logged, state } = open(at)
  t.deepEqual([state.tasks.list().map(({ name }) => name), state.networks.size, state.wayOut], [['web'], 0, null])
  t.deepEqual(logged.map(({ record }) => record), ['networks', 'tasks "bad"', 'wayOut'])
  t.regex(logged[1]!.reason, /^pid: /)
  file.start()
  file.stop()
  t.deepEqual(damagedStates(at), [logged[1]!.keptIn])
  t.true(readFileSync(logged[1]!.keptIn, 'utf8').includes(JSON.stringify(bad)))

  const database = new DatabaseSync(join(at, 'state.db'))
  database.exec("INSERT INTO records VALUES ('tasks', 'x', 'no JSON')")
  database.close()
  t.is(restart(at).tasks.length, 1)
  const kept = damagedStates(at).find(path => path !== logged[1]!.keptIn)!
  t.regex(readFileSync(kept, 'utf8'), /no JSON/)
  rmSync(kept)
  restart(at)
  t.false(existsSync(kept), 'the row has left the database')
})

test('a request that could not be loaded again is refused', t => {
  const at = directoryWith(t, { tasks: [OLD_TASK] })
  const { file, state: { tasks } } = open(at)
  const task = tasks.find('web')
  t.throws(() => tasks.commit(task, { pid: 0.5 }), { message: /tasks "web" is invalid \(pid: / })
  t.throws(() => newTaskRecord({ ...task, pid: 0.5 }),
    { code: 'TM_USAGE', message: /task "web" cannot be saved: pid: / })
  t.throws(() => tasks.commit(task, { error: 'x'.repeat(64 << 20) }), { code: 'TM_LIMIT' })
  file.stop()
  t.like(restart(at).tasks[0], { pid: 7, error: null })
})

test('older releases refuse the file exactly while a task with options of feature level 4 runs', t => {
  const task = { ...OLD_TASK, hosts: ['node:host-gateway'] }
  const directory = directoryWith(t, { tasks: [task] })
  const formatAfter = (change: (file: StateFile) => void) => {
    const { file } = open(directory)
    file.start()
    change(file)
    file.stop()
    using database = new DatabaseSync(join(directory, 'state.db'))
    return database.prepare('PRAGMA user_version').get()!['user_version']
  }
  t.is(formatAfter(() => {}), 2)
  t.is(formatAfter(file => file.commit('tasks', task.id, { ...task, state: 'exited' })), 1)
  t.is(formatAfter(file => file.commit('tasks', task.id, { ...OLD_TASK, devices: ['/dev/fuse'] })), 2)
  t.throws(() => open(directory).file.export(), { message: /cannot adopt these tasks: web;/ })
  const permitted = { ...OLD_TASK, permittedAddresses: ['10.0.1.200'] }
  t.is(formatAfter(file => file.commit('tasks', task.id, permitted)), 3, 'an option of level 5 excludes level 4 too')
  t.is(formatAfter(() => {}), 3)
  const guest = { ...OLD_TASK, networkContainer: 'vpn' }
  t.is(formatAfter(file => file.commit('tasks', task.id, guest)), 4, 'a guest excludes 0.3.0 too')
  t.is(formatAfter(file => file.commit('tasks', task.id, { ...guest, state: 'exited' })), 1)
  t.is(formatAfter(file => file.commit('tasks', task.id, task)), 2)
  t.is(formatAfter(file => file.note('tasks', task.id, undefined)), 1)
})

test('a request and a removal are synced before they are acknowledged, but a change of a task is not', async t => {
  const { file, state } = open(directoryWith(t, { tasks: [OLD_TASK] }))
  file.start()
  const task = state.tasks.find('web')
  const require = file.disk.require.bind(file.disk)
  const isSynced = async (change: () => void): Promise<boolean> => {
    let isRequired = false
    file.disk.require = write => (isRequired = true, require(write))
    await file.disk.durably(change)
    return isRequired
  }
  t.false(await isSynced(() => state.tasks.update(task, { exitCode: 1 })))
  t.true(await isSynced(() => state.tasks.commit(task, { exitCode: 2 })))
  t.true(await isSynced(() => state.set({ pathMtu: 1400 })))
  t.true(await isSynced(() => state.tasks.delete(task)))
  await file.stopInBackground()
})

test('a port ID that a stored endpoint has is never given again', t => {
  const endpoint = { portId: 40, slot: 0, network: 'n', interface: 'eth0', address: '10.0.0.2', mac: '' }
  t.is(restart(directoryWith(t, { tasks: [{ ...OLD_TASK, endpoints: [endpoint] }] })).nextPortId, 41)
})

test('a paused task and a bridge network are not exported to releases that would misread them', t => {
  const network = { id: 'n', name: 'local', createdAt: '', subnet: '', gateway: '', vni: 1, mtu: 1500, labels: {},
    skipped: [], lastGiven: null }
  for (const [records, message] of [[{ tasks: [{ ...OLD_TASK, paused: true }], networks: [network] }, /these tasks: web;/],
    [{ networks: [{ ...network, bridge: {} }] }, /these networks or tasks: local;/]]) {
    const at = directoryWith(t, records)
    t.like(restart(at).networks[0], { attachable: true, internal: false })
    t.throws(() => open(at).file.export(), { message })
  }
})
