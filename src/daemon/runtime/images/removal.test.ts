// A task that starts while its image is being removed, with a podman that is only memory.
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { pino } from 'pino'
import { systemClock } from '../../../base/clock.ts'
import type { TaskSpec } from '../tasks/views.ts'
import { makeImageControl } from './control.ts'
import { Images } from './images.ts'
import { memoryState } from '../../store/node-state.test-kit.ts'
import { PodmanError } from './podman.ts'

const ID = 'ab'.repeat(32)

/** podman does the work of the first `slow` command at once, but returns only when `release` is called. */
function bench(t: ExecutionContext, slow: 'rm' | 'image') {
  const state = mkdtempSync(join(tmpdir(), 'tapmesh-images-'))
  t.teardown(() => rmSync(state, { recursive: true }))
  const { tasks } = memoryState()
  const images = new Images({ config: { paths: { state, run: state } }, state: { tasks, link: null },
    log: pino({ level: 'silent' }) }, systemClock)
  mkdirSync(images.podman.store, { recursive: true })
  const [reached, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const store = { hasImage: true }
  images.podman.ask = async words => {
    if (!store.hasImage) throw new PodmanError('image not known', words)
    return [{ Id: ID, Names: ['app:1'], Created: 0, Size: 1, Config: { Cmd: ['true'] } }]
  }
  images.podman.run = async ([verb]) => {
    if (verb === 'rmi' || verb === 'pull') store.hasImage = verb === 'pull'
    if (verb === slow) {
      reached.resolve()
      await released.promise
    }
    return state
  }
  const start = () => images.withImage({ image: 'app:1', command: [], env: [] } as unknown as TaskSpec,
    async () => void tasks.add({ id: 'a', endpoints: [], mounts: [], name: 'web', image: { id: ID } }))
  return { control: makeImageControl(images), reached: reached.promise, release: released.resolve, start, store }
}

test('a task that starts during a removal gets the image again', async t => {
  const { control, reached, release, start, store } = bench(t, 'rm')
  const removing = control.remove('app:1', false)
  await reached
  const starting = start()
  await control.list()
  release()
  await Promise.all([removing, starting])
  t.true(store.hasImage)
})

test('a task whose image is pruned while it is being mounted gets the image again', async t => {
  const { control, reached, release, start, store } = bench(t, 'image')
  const starting = start()
  await reached
  t.deepEqual((await control.prune(true)).deleted, [ID])
  release()
  await starting
  t.true(store.hasImage)
})
