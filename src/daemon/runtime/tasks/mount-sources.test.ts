// A task's mount sources are checked before it starts, and new volumes are populated.
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import type { TaskMount } from '../../../cluster/services/spec/mounts.ts'
import type { TaskRecord } from '../../store/state.ts'
import type { TaskSpec } from './views.ts'
import { Volumes } from '../volumes/volumes.ts'
import { memoryState } from '../../store/node-state.test-kit.ts'
import { withMounts } from './mount-sources.ts'

/** A host with a few files, whose tasks start as soon as their mounts are ready. */
function hostOf(t: ExecutionContext) {
  const at = mkdtempSync(join(tmpdir(), 'tapmesh-mounts-'))
  t.teardown(() => rmSync(at, { recursive: true, force: true }))
  for (const folder of ['folder/below', 'target', 'box/data']) mkdirSync(`${at}/${folder}`, { recursive: true })
  for (const file of ['file', 'target/.keep', 'box/data/first']) writeFileSync(`${at}/${file}`, 'text')
  symlinkSync('/etc', `${at}/folder/away`)
  const { tasks } = memoryState()
  const config = { node: { name: 'node1' }, paths: { state: `${at}/state` } }
  const volumes = new Volumes({ config, state: { tasks, link: null } })
  const start = (mounts: TaskMount[], rootfs?: string) =>
    withMounts(volumes, 'node1', { mounts, rootfs } as TaskSpec, async ({ mounts: ready, prepared }) => {
      const name = `task-${tasks.size}`
      const task = { id: name, name, endpoints: [], createdAt: '2026-01-02T03:04:05.000Z', mounts: ready } as TaskRecord
      tasks.add(task)
      await volumes.settleFor(task, prepared!.volumes)
      return task
    })
  return { at, start, tasks, volumes }
}

test('a missing path, or one of the wrong type, is reported with its node', async t => {
  const { at, start } = hostOf(t)
  const refused = (mounts: TaskMount[], message: RegExp, rootfs?: string) =>
    t.throwsAsync(start(mounts, rootfs), { code: 'TM_USAGE', message })
  const target = `${at}/target`
  await refused([{ type: 'bind', source: `${at}/none`, target }], /source path does not exist on node1: .*\/none$/)
  await refused([{ type: 'bind', source: `${at}/file`, target }], /file is a file, but .*target is not/)
  await refused([{ type: 'tmpfs', target: `${at}/file` }], /a tmpfs is a directory, but .*file is not/)
  await refused([{ type: 'tmpfs', target: `${at}/file/none` }], /directory .*\/none does not exist on node1/)
  await refused([{ type: 'tmpfs', target: '/dev/none' }], /directory \/dev\/none does not exist on node1/)
  await t.notThrowsAsync(start([{ type: 'tmpfs', target: `${at}/none` }]))
  await refused([{ type: 'volume', source: 'a/b', target }], /invalid volume name/)
  await refused([{ type: 'bind', source: `${at}/folder`, target }, { type: 'tmpfs', target: `${target}/none` }],
    /directory .*target\/none does not exist/)
  await refused([{ type: 'bind', source: `${at}/folder`, target }, { type: 'tmpfs', target: `${target}/away/a` }],
    /traverses a symlink in another mount/)
  await refused([{ type: 'tmpfs', target: '/sys/fs' }], /cannot mount at \/sys\/fs without an image or --rootfs/)
  t.false(existsSync(`${at}/none`))
})

test("a target need not exist below the task's own mounts, or in a root file system", async t => {
  const { at, start } = hostOf(t)
  await t.notThrowsAsync(start([{ type: 'tmpfs', target: `${at}/target` }, { type: 'tmpfs', target: `${at}/target/a/b` }]))
  await t.notThrowsAsync(start([{ type: 'tmpfs', target: '/a/b' }], `${at}/box`))
  await start([{ type: 'bind', source: `${at}/made/here`, target: `${at}/target`, createSource: true }])
  t.true(existsSync(`${at}/made/here`))
})

test('a new volume is populated from the root file system, but not while it is in use', async t => {
  const { at, start, tasks, volumes } = hostOf(t)
  const files = (name: string) => readdirSync(volumes.dataOf(name))
  const data: TaskMount = { type: 'volume', source: 'data', target: '/data' }
  await start([data], `${at}/box`)
  t.deepEqual(files('data'), ['first'])
  await start([{ ...data, source: 'plain', target: `${at}/box/data` }])
  t.deepEqual(files('plain'), [], 'those of the host are in use')
  await start([{ ...data, source: 'bare', noCopy: true }], `${at}/box`)
  await start([{ ...data, source: 'bare' }], `${at}/box`)
  t.deepEqual(files('bare'), [])
  for (const task of tasks.list()) tasks.delete(task)
  await start([{ ...data, source: 'bare' }], `${at}/box`)
  t.deepEqual(files('bare'), ['first'])
})

test('an anonymous volume is created for the task, and removed with it', async t => {
  const { at, start, tasks, volumes } = hostOf(t)
  const task = await start([{ type: 'volume', target: `${at}/target` }])
  t.like(task.mounts[0], { isOwn: true })
  t.regex(task.mounts[0]!.source!, /^[0-9a-f]{64}$/)
  await t.throwsAsync(volumes.remove(task.mounts[0]!.source!), { code: 'TM_CONFLICT', message: /in use by task "task-0"/ })
  for (const task of tasks.list()) tasks.delete(task)
  await volumes.removeOwn(task)
  t.deepEqual(volumes.list(), [])
})

test('a volume cannot be removed between the preparation of a task and its start', async t => {
  const { at, start, tasks, volumes } = hostOf(t)
  const mounts: TaskMount[] = [{ type: 'volume', source: 'data', target: '/data' }]
  await start(mounts, `${at}/box`)
  for (const task of tasks.list()) tasks.delete(task)
  await withMounts(volumes, 'node1', { mounts, rootfs: `${at}/box` } as TaskSpec, async () => {
    await t.throwsAsync(volumes.remove('data'), { message: /^volume "data" is in use by a task that is starting/ })
    t.deepEqual(await volumes.prune({ all: true, labels: [], labelsNot: [] }), [])
  })
  t.deepEqual(await volumes.prune({ all: true, labels: [], labelsNot: [] }), ['data'])
})
