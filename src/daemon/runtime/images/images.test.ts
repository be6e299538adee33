// How often podman runs for the tasks of a node, and which image they get.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import test, { type ExecutionContext } from 'ava'
import { pino } from 'pino'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { fullName, repositoryOf } from '../../../cluster/services/spec/image-names.ts'
import { memoryState } from '../../store/node-state.test-kit.ts'
import type { TaskSpec } from '../tasks/views.ts'
import { Images } from './images.ts'
import { PodmanError } from './podman.ts'
import type { Manifest } from './views.ts'

const APP = 'registry.test/app:1'
const [OLD, NEW] = ['a', 'b'].map(digit => digit.repeat(64)) as [string, string]

/** @param state the directory of an earlier daemon */
function setUp(t: ExecutionContext, state = mkdtempSync(join(tmpdir(), 'tapmesh-images-'))) {
  t.teardown(() => rmSync(state, { recursive: true, force: true }))
  const parts = { config: { paths: { state, run: state } }, state: memoryState(), log: pino({ level: 'silent' }) }
  const images = new Images(parts as unknown as ConstructorParameters<typeof Images>[0], new FakeClock())
  const podman = {
    /** Image IDs by name. */
    local: new Map<string, string>(),
    registry: new Map<string, string>(),
    /** Any mount point will do. */
    folder: '/proc',
    commands: [] as string[],
    isFull: false,
  }
  images.podman.run = async (words, { onLine } = {}) => {
    const [command, name] = [words[0] === 'image' ? words[1]! : words[0]!, words.at(-1)!]
    podman.commands.push(command)
    const id = (command === 'pull' ? podman.registry : podman.local).get(name)
    await nextTurn()
    if (command === 'create' || command === 'mount') return podman.folder
    if (command === 'tag' && !podman.isFull) {
      podman.local.set(name, words.at(-2)!)
      return ''
    }
    if (id === undefined) throw new PodmanError(`Error: ${command} failed`, words)
    if (command === 'inspect') return JSON.stringify([{ Id: id, Config: { Cmd: ['app'] } }])
    podman.local.set(name, id)
    for (const line of [`Trying to pull ${name}...`, id]) onLine?.(line)
    return ''
  }
  /** @returns the ID of the task's image */
  const start = (fields: Partial<TaskSpec> = {}) =>
    images.withImage({ image: APP, command: [], env: [], labels: {}, ...fields } as TaskSpec,
      async ready => ready.unpacked!.id)
  const startTen = (fields?: Partial<TaskSpec>) => Promise.all(Array.from({ length: 10 }, () => start(fields)))
  /** Moves a tag in the registry, and resolves it. @returns the image of a service */
  const pushAndResolve = async (id: string, name = APP) => {
    const [repository, digest] = [repositoryOf(fullName(name)), `sha256:${id}`]
    podman.registry.set(fullName(name), id).set(`${repository}@${digest}`, id)
    images.manifests.find = async () => ({ repository, descriptor: { digest } }) as Manifest
    return { image: (await images.resolve(name)).reference, imageName: name }
  }
  return { images, podman, pushAndResolve, start, startTen, state }
}

test('tasks that start together pull and mount their image once', async t => {
  const { podman, startTen } = setUp(t)
  podman.registry.set(APP, OLD)
  t.deepEqual(await startTen(), Array(10).fill(OLD))
  t.deepEqual(podman.commands, ['inspect', 'pull', 'inspect', 'create', 'mount'])
})

test('tasks that start together mount an unmounted image again only once', async t => {
  const { podman, start, startTen } = setUp(t)
  podman.local.set(APP, OLD)
  podman.folder = '/proc/sys/none'
  await start()
  Object.assign(podman, { folder: '/proc', commands: [] })
  await startTen()
  await start()
  t.deepEqual(podman.commands, ['inspect', 'create', 'mount'])
})

test('tasks that start together share a failure, and a later task tries again', async t => {
  const { podman, start } = setUp(t)
  await Promise.all([1, 2, 3].map(() => t.throwsAsync(start(), { message: /^No such image/ })))
  t.deepEqual(podman.commands, ['inspect', 'pull'])
  podman.registry.set(APP, NEW)
  t.is(await start(), NEW)
})

const deployed = (deployment: string, image = APP) => ({ image, pullsFor: { service: 'web', deployment } })

test('the tasks of a deployment share one pull of their tag, and the next deployment gets a newer image', async t => {
  const { podman, start, startTen } = setUp(t)
  podman.registry.set(APP, OLD)
  t.is(await start(deployed('1')), OLD)
  podman.registry.set(APP, NEW)
  podman.commands = []
  t.is(await start(deployed('1')), OLD)
  t.deepEqual(await startTen(deployed('2')), Array(10).fill(NEW))
  t.deepEqual(podman.commands, ['pull', 'inspect', 'create', 'mount'])
})

test('after a restart of the daemon, only a new deployment waits for the registry', async t => {
  const earlier = setUp(t)
  earlier.podman.registry.set(APP, OLD)
  await earlier.start(deployed('1'))
  const { podman, start } = setUp(t, earlier.state)
  podman.local.set(APP, OLD)
  podman.registry.set(APP, NEW)
  t.is(await start(deployed('1')), OLD)
  t.false(podman.commands.includes('pull'))
  t.is(await start(deployed('2')), NEW)
})

test('a damaged record of deployments costs only another pull', async t => {
  const earlier = setUp(t)
  earlier.podman.registry.set(APP, OLD)
  await earlier.start(deployed('1'))
  for (const text of ['[["web",{"deployment":"1","ref', '{}']) {
    writeFileSync(join(earlier.state, 'images', 'deployments'), text)
    const { podman, start } = setUp(t, earlier.state)
    podman.registry.set(APP, NEW)
    t.is(await start(deployed('1')), NEW)
  }
})

test('a deployment does not join a pull that started before it', async t => {
  const { podman, start } = setUp(t)
  podman.registry.set(APP, OLD)
  const first = start(deployed('1'))
  while (podman.commands.length === 0) await Promise.resolve()
  podman.registry.set(APP, NEW)
  t.is(await start(deployed('2')), NEW)
  await first
})

test("if the pull fails, a deployment runs the node's copy, and without one its next task tries again", async t => {
  const { podman, start } = setUp(t)
  await t.throwsAsync(start(deployed('1')), { message: `No such image: ${APP} (pull failed)` })
  podman.local.set(APP, OLD)
  t.is(await start(deployed('1')), OLD)
  t.is(await start(deployed('1')), OLD)
  t.is(podman.commands.filter(command => command === 'pull').length, 2)
})

test('no registry is asked for an ID, or for an image in localhost/ that did not come from one', async t => {
  const { images, podman, start } = setUp(t)
  for (const name of ['localhost/app:1', `sha256:${OLD}`]) {
    podman.local.set(name, OLD)
    t.is(await start(deployed(name, name)), OLD)
    t.like(await images.pin(name), { reference: name, fault: 'it is a local image' })
  }
  t.false(podman.commands.includes('pull'))
  for (const id of [OLD, NEW]) {
    podman.registry.set('localhost/served:1', id)
    t.is(await start(deployed(id, 'localhost/served:1')), id)
  }
})

test('an image gets the tag that this node has resolved to it, so the tag works without the registry', async t => {
  const { images, podman, pushAndResolve, start, startTen } = setUp(t)
  for (const id of [OLD, NEW, OLD]) {
    const service = await pushAndResolve(id)
    podman.registry.delete(APP)
    podman.commands = []
    await startTen(service)
    t.is(await start(), id)
    t.is(podman.commands.filter(command => command === 'tag').length, 1)
    t.true(images.pulled.covers({ id, names: [APP] }), 'it can still be removed automatically')
  }
})

test('a task moves no tag that has been resolved again or pulled since, or that is local', async t => {
  const { images, podman, pushAndResolve, start } = setUp(t)
  const outdated = await pushAndResolve(OLD)
  await pushAndResolve(NEW)
  await start(outdated)
  await pushAndResolve(OLD)
  await images.pull(APP)
  await start(outdated)
  images.localTags.add('localhost/app:1')
  await start(await pushAndResolve(NEW, 'app:1'))
  t.false(podman.commands.includes('tag'))
})

test('a task starts even if its image cannot be tagged', async t => {
  const { podman, pushAndResolve, start } = setUp(t)
  podman.isFull = true
  t.is(await start(await pushAndResolve(NEW)), NEW)
})
