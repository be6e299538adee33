// The files written for limits, in a plain directory with the files that a kernel has; and the discovery of
// controllers, from the descriptions of real machines.
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import test from 'ava'
import { KernelError } from '../../base/errors.ts'
import {
  CONTROLLERS, enableControllers, type GroupLimits, hierarchiesOf, oomKillsIn, repairThreadedCgroup, settingsOf,
  writeSettings,
} from './cgroup-limits.ts'

/** A directory with these files and contents. */
function folderOf(t: import('ava').ExecutionContext, files: Record<string, string>): string {
  const folder = mkdtempSync(join(tmpdir(), 'tapmesh-cgroup-'))
  t.teardown(() => rmSync(folder, { recursive: true }))
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true })
    writeFileSync(join(folder, name), text)
  }
  return folder
}

const LIMITS: GroupLimits = { memoryOctets: 2 ** 29, memoryReservedOctets: 2 ** 28, nanoCpus: 5e8, pids: 100 }
const written: [version: 1 | 2, files: Record<string, string>][] = [
  [2, { 'cpu.max': '50000 100000', 'memory.oom.group': '1', 'memory.max': '536870912', 'memory.swap.max': '536870912',
    'memory.low': '268435456', 'pids.max': '100' }],
  [1, { 'cpu.cfs_period_us': '100000', 'cpu.cfs_quota_us': '50000', 'memory.limit_in_bytes': '536870912',
    'memory.memsw.limit_in_bytes': '1073741824', 'memory.soft_limit_in_bytes': '268435456', 'pids.max': '100' }],
]
for (const [version, files] of written) {
  test(`limits as files of version ${version}`, t => {
    const folder = folderOf(t, Object.fromEntries(Object.keys(files).map(name => [name, ''])))
    for (const name of CONTROLLERS) writeSettings(folder, settingsOf(name, version, LIMITS))
    t.deepEqual(Object.fromEntries(Object.keys(files).map(name => [name, readFileSync(join(folder, name), 'utf8')])), files)
  })
}

test('a kernel that does not count swap keeps the other limits; one without a limit refuses', t => {
  const folder = folderOf(t, { 'memory.oom.group': '', 'memory.max': '' })
  writeSettings(folder, settingsOf('memory', 2, { memoryOctets: 2 ** 29 }))
  t.is(readFileSync(join(folder, 'memory.max'), 'utf8'), '536870912')
  t.throws(() => writeSettings(folder, settingsOf('pids', 2, LIMITS)), { instanceOf: KernelError, message: /pids\.max/ })
  t.deepEqual(CONTROLLERS.flatMap(name => settingsOf(name, 2, {})), [])
})

test('OOM kills are counted in both versions', t => {
  const folder = folderOf(t, { 'memory.events': 'low 0\nhigh 0\nmax 31\noom 2\noom_kill 3\noom_group_kill 1\n',
    'memory.oom_control': 'oom_kill_disable 0\nunder_oom 0\noom_kill 2\n' })
  t.is(oomKillsIn(folder, 2), 3)
  t.is(oomKillsIn(folder, 1), 2)
  t.is(oomKillsIn(join(folder, 'none'), 2), 0)
})

test('controllers are switched on from the top down, where they are not on already', t => {
  const at = (group: string) => `${group}cgroup.subtree_control`
  const folder = folderOf(t, { [at('')]: 'cpu memory pids\n', [at('a.slice/')]: 'cpu\n', [at('a.slice/b.service/')]: '' })
  enableControllers(folder, 'a.slice/b.service', ['cpu', 'memory'])
  const texts = ['', 'a.slice/', 'a.slice/b.service/'].map(group => readFileSync(join(folder, at(group)), 'utf8'))
  t.deepEqual(texts, ['cpu memory pids\n', '+memory', '+cpu +memory'])
})

/** Above PID_MAX_LIMIT of linux/threads.h. */
const PID = '5000000'
const withProcess = (group: string) =>
  ({ [`${group}/cgroup.type`]: 'domain\n', [`${group}/cgroup.procs`]: `${PID}\n` })

for (const [where, group] of [['the last cgroup', 'a/b'], ['a cgroup above', 'a']] as const) {
  test(`a threaded controller is not enabled while ${where} has a process`, t => {
    const folder = folderOf(t, { 'cgroup.subtree_control': 'cpu\n', 'a/cgroup.subtree_control': '',
      'a/b/cgroup.subtree_control': '', [`${group}/unit/cgroup.procs`]: '', ...withProcess(group) })
    // The process stays in a plain file, however often it is moved.
    t.throws(() => enableControllers(folder, 'a/b', ['cpu']), { message: new RegExp(`/${group}, which contains`) })
    t.is(readFileSync(join(folder, group, 'cgroup.subtree_control'), 'utf8'), '')
    t.is(readFileSync(join(folder, group, 'unit/cgroup.procs'), 'utf8'), group === 'a/b' ? PID : '')
  })
}

test('the root cgroup may have both processes and controllers', t => {
  const folder = folderOf(t, { 'cgroup.procs': '1\n', 'cgroup.subtree_control': '', 'a/cgroup.subtree_control': '' })
  enableControllers(folder, 'a', ['pids'])
  t.is(readFileSync(join(folder, 'cgroup.subtree_control'), 'utf8'), '+pids')
})

test('only a domain threaded cgroup loses its controllers in a repair', t => {
  for (const [type, after] of [['domain threaded', '-cpu -pids'], ['domain', 'cpu pids\n']]) {
    const folder = folderOf(t, { 'cgroup.type': `${type}\n`, 'cgroup.subtree_control': 'cpu pids\n' })
    t.is(repairThreadedCgroup(folder), type !== 'domain')
    t.is(readFileSync(join(folder, 'cgroup.subtree_control'), 'utf8'), after)
  }
})

const UNIFIED = '28 22 0:25 / /sys/fs/cgroup rw shared:9 - cgroup2 cgroup2 rw'
const v1 = (names: string, root = '/') => `30 29 0:26 ${root} /sys/fs/cgroup/${names} rw - cgroup cgroup rw,${names}`
const UNIT = '1:name=systemd:/system.slice/tapmesh.service'
const [V2, MEMORY] = [{ version: 2, mount: '/sys/fs/cgroup' }, { version: 1, mount: '/sys/fs/cgroup/memory' }]
const found: [name: string, mounts: string[], own: string, unified: string, memory: unknown][] = [
  ['version 2', [UNIFIED], '0::/system.slice/tapmesh.service', 'cpuset cpu io memory pids\n', V2],
  ['version 1 beside it', [v1('memory'), UNIFIED], `4:memory:/system.slice/tapmesh.service\n${UNIT}`, '', MEMORY],
  ['version 1, a group above the unit', [v1('memory')], `4:memory:/system.slice\n${UNIT}`, '', MEMORY],
  ['version 1, no group', [v1('memory')], '4:memory:/\n0::/', '', MEMORY],
  ['in a container', [v1('memory', '/docker/1')], '4:memory:/docker/1\n1:name=systemd:/docker/1', '', MEMORY],
  ['a group of somebody else', [v1('memory')], '4:memory:/sandbox/7\n1:name=systemd:/\n0::/', '',
    /tapmesh runs in the memory cgroup \/sandbox\/7/],
  ['a name that begins alike', [v1('memory')], '4:memory:/sys\n1:name=systemd:/system.slice', '', /group \/sys,/],
  ['a namespace that hides where we are', [v1('memory', '/../..')], '4:memory:/\n0::/', '', /must not leave/],
  ['none', [v1('cpu,cpuacct')], '4:cpu,cpuacct:/', '', /controller "memory" is not available/],
]
for (const [name, mounts, own, unified, memory] of found) {
  test(`where memory is limited: ${name}`, t => {
    const is = hierarchiesOf(mounts.join('\n'), own, unified).memory
    if (memory instanceof RegExp) t.regex(String(is), memory)
    else t.deepEqual(is, memory)
  })
}

test('in version 1, the memory limit never exceeds that for memory and swap while both change', t => {
  for (const memoryOctets of [10, 1000]) {
    const files = { 'memory.limit_in_bytes': 100, 'memory.memsw.limit_in_bytes': 200 }
    for (const { file, value } of settingsOf('memory', 1, { memoryOctets })) {
      files[file] = value === '-1' ? Infinity : Number(value)
      t.true(files['memory.limit_in_bytes'] <= files['memory.memsw.limit_in_bytes'])
    }
  }
})
