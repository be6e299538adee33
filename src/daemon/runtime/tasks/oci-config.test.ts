// What crun is told: the parts of config.json that make the difference between two tasks.
import { spawnSync } from 'node:child_process'
import test from 'ava'
import { ociConfig, type OciTask } from './oci-config.ts'
import type { OwnMount } from './own-mounts.ts'

const task: OciTask = {
  rootfs: '/srv/box', root: '/srv/box', isFiltered: false,
  command: ['httpd', '-f'], env: ['A=b'], workdir: null, hostname: 'web',
  user: { uid: 0, gid: 0, groups: [], home: '/root' },
  directory: '/var/lib/tapmesh/tasks/ab', ulimits: [], mounts: [], isReadonly: false, tty: false, window: undefined,
  options: {},
}
type Config = {
  process: { capabilities: Record<string, string[]>; user: object; cwd: string }
  root: { readonly: boolean }
  mounts: { destination: string; source: string; options: string[] }[]
  linux: { namespaces: { type: string; path?: string }[] }
}
const configOf = (change: Partial<OciTask>) => ociConfig({ ...task, ...change }) as Config

test('the network namespace is ours, the others are new', t => {
  t.deepEqual(configOf({}).linux.namespaces, [
    { type: 'network', path: '/proc/self/ns/net' }, { type: 'pid' }, { type: 'ipc' },
    { type: 'uts' }, { type: 'mount' }, { type: 'cgroup' },
  ])
})

test('a terminal has its size from the beginning', t => {
  t.like(configOf({ tty: true, window: { columns: 80, rows: 24 } }).process,
    { terminal: true, consoleSize: { width: 80, height: 24 } })
  t.false('consoleSize' in configOf({}).process)
})

test('root has the capabilities of the default set, and none for devices', t => {
  const { capabilities, cwd } = configOf({}).process
  t.is(cwd, '/')
  t.is(capabilities['bounding']!.length, 13)
  t.deepEqual(capabilities['effective'], capabilities['bounding'])
  t.false(capabilities['bounding']!.includes('CAP_MKNOD'))
  t.deepEqual(capabilities['inheritable'], [])
})

test('somebody else has none, and may get no more than the set', t => {
  const user = { uid: 33, gid: 34, groups: [4], home: '/' }
  const { process } = configOf({ user, workdir: '/srv' })
  t.deepEqual(process.user, { uid: 33, gid: 34, additionalGids: [4] })
  t.deepEqual(process.capabilities['effective'], [])
  t.is(process.capabilities['bounding']!.length, 13)
  t.is(process.cwd, '/srv')
})

test('ulimits are those of the kernel, and none is the number that the kernel takes for none', t => {
  const { process } = configOf({ ulimits: [{ name: 'nofile', soft: 10, hard: 20 }, { name: 'core', soft: 0, hard: -1 }] })
  t.regex(JSON.stringify(process), /"rlimits":\[\{"type":"RLIMIT_NOFILE","soft":10,"hard":20\},\{"type":"RLIMIT_CORE","soft":0,"hard":18446744073709551615\}\]/)
})

test('its files are mounted last', t => {
  const mounts = configOf({}).mounts.slice(-3).map(({ destination, source }) =>
    [destination, source])
  t.deepEqual(mounts, [
    ['/etc/resolv.conf', '/var/lib/tapmesh/tasks/ab/containers/ab/resolv.conf'],
    ['/etc/hosts', '/var/lib/tapmesh/tasks/ab/containers/ab/hosts'],
    ['/etc/hostname', '/var/lib/tapmesh/tasks/ab/containers/ab/hostname'],
  ])
})

const own = (source: string | null, target: string, more: Partial<OwnMount> = {}): OwnMount => ({
  source, target, isReadonly: false, takesFolders: true, options: [], propagation: 'rprivate', ...more,
})

test('what it was given comes in place of what all have, and after what it lies in', t => {
  const { mounts, root } = configOf({ isReadonly: true, mounts: [
    own('/srv/etc', '/etc'), own(null, '/dev/shm', { options: ['size=1024'] }),
    own('/srv/hosts', '/etc/hosts', { isReadonly: true }),
  ] })
  t.true(root.readonly)
  t.deepEqual(mounts.filter(({ destination }) => destination === '/dev/shm').map(({ options }) => options),
    [['size=1024']])
  t.deepEqual(mounts.slice(-5).map(({ destination, options, source }) => [destination, source, options.at(-1)]), [
    ['/etc', '/srv/etc', 'rprivate'],
    ['/etc/resolv.conf', '/var/lib/tapmesh/tasks/ab/containers/ab/resolv.conf', 'ro'],
    ['/etc/hostname', '/var/lib/tapmesh/tasks/ab/containers/ab/hostname', 'ro'],
    ['/dev/shm', 'tmpfs', 'size=1024'],
    ['/etc/hosts', '/srv/hosts', 'ro'],
  ])
})

test('a read-only mount with submounts is read-only also for a crun that ignores "rro"', t => {
  const { mounts } = configOf({ mounts: [own('/', '/host', { isReadonly: true })] })
  t.deepEqual(mounts.find(({ destination }) => destination === '/host')?.options, ['rbind', 'rprivate', 'ro', 'rro'])
})

test('the hook of an image reads all of its stdin, so that crun never gets EPIPE', t => {
  const [{ args: [argv0, ...args], path }] = ociConfig({ ...task, root: '/no/such/layer' }).hooks.createContainer
  // More than the kernel buffers.
  const { error, stderr } = spawnSync(path, args, { argv0, input: '{}\n'.repeat(200_000), encoding: 'utf8' })
  t.is(error, undefined)
  t.regex(stderr, /mount: /)
})
