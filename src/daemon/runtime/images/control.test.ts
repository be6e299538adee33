// How many podman processes the queries of API clients start.
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import test, { type ExecutionContext } from 'ava'
import { pino } from 'pino'
import { systemClock } from '../../../base/clock.ts'
import { memoryState } from '../../store/node-state.test-kit.ts'
import { makeImageControl } from './control.ts'
import { Images } from './images.ts'
import { PodmanError } from './podman.ts'
import { WAITING_QUERIES_MAX } from './shared-queries.ts'

const ID = 'ab'.repeat(32)

/** podman reads the store when it starts, and exits when `podman.exit` has resolved. */
function setUp(t: ExecutionContext) {
  const state = mkdtempSync(join(tmpdir(), 'tapmesh-images-'))
  t.teardown(() => rmSync(state, { recursive: true }))
  const parts = { config: { paths: { state, run: state } }, state: memoryState(), log: pino({ level: 'silent' }) }
  const images = new Images(parts, systemClock)
  mkdirSync(images.podman.store, { recursive: true })
  const podman = { names: ['app:1'], started: 0, running: 0, runningMax: 0, exit: Promise.resolve(), isBroken: false }
  images.podman.ask = async words => {
    const { isBroken, names } = podman
    podman.started += 1
    podman.runningMax = Math.max(podman.runningMax, podman.running += 1)
    await podman.exit
    await nextTurn()
    podman.running -= 1
    if (isBroken || (words[0] === 'image' && ![ID, ...names].includes(words.at(-1)!))) {
      throw new PodmanError('image not known', words)
    }
    return [{ Id: ID, Names: names, Created: 0, Size: 1 }]
  }
  return { control: makeImageControl(images), podman }
}

const times = <T>(count: number, make: (n: number) => T): T[] => Array.from({ length: count }, (_, n) => make(n))

test('concurrent requests share a listing, but never one that started before them', async t => {
  const { control, podman } = setUp(t)
  const exit = Promise.withResolvers<void>()
  podman.exit = exit.promise
  const first = control.list()
  await nextTurn()
  podman.names = ['app:2']
  const later = times(32, () => control.list())
  exit.resolve()
  t.like(await first, [{ names: ['app:1'] }])
  for (const listing of await Promise.all(later)) t.like(listing, [{ names: ['app:2'] }])
  t.like(podman, { started: 2, runningMax: 1 })
})

test('a failed listing does not affect the next', async t => {
  const { control, podman } = setUp(t)
  podman.isBroken = true
  await t.throwsAsync(control.list(), { code: 'TM_PODMAN' })
  podman.isBroken = false
  t.like(await control.list(), [{ id: ID }])
})

test('concurrent inspections of one image share their processes', async t => {
  const { control, podman } = setUp(t)
  await Promise.all(times(32, async () => control.inspect((await control.get('app:1')).id)))
  t.like(podman, { started: 3, runningMax: 1 })
})

test('inspections of different names run one at a time, and only so many wait', async t => {
  const { control, podman } = setUp(t)
  const codes = await Promise.all(
    times(WAITING_QUERIES_MAX + 1, n => control.get(`none:${n}`).catch(({ code }) => code)),
  )
  t.deepEqual(codes, [...times(WAITING_QUERIES_MAX, () => 'TM_NOT_FOUND'), 'TM_LIMIT'])
  t.is(podman.runningMax, 1)
})
