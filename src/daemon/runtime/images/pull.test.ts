// Which image a name leads to, with a podman that has no search registry.
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { pino } from 'pino'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { hasRegistry } from '../../../cluster/services/spec/image-names.ts'
import { STAND_IN_RETRY_MS } from '../../../cluster/services/spec/stand-ins.ts'
import { memoryState } from '../../store/node-state.test-kit.ts'
import { Images } from './images.ts'
import { PodmanError } from './podman.ts'

function setUp(t: ExecutionContext) {
  const state = mkdtempSync(join(tmpdir(), 'tapmesh-images-'))
  t.teardown(() => rmSync(state, { recursive: true }))
  const parts = { config: { paths: { state, run: state } }, state: memoryState(), log: pino({ level: 'silent' }) }
  const clock = new FakeClock()
  const images = new Images(parts, clock)
  mkdirSync(images.podman.store, { recursive: true })
  const podman = { pulls: [] as { name: string; input?: string }[], failure: '' }
  let local: object = { Id: 'stand-in', Config: { Labels: { 'tapmesh.stand-in': 'docker.io/library/busybox:latest' } } }
  images.podman.ask = async () => [local]
  images.podman.run = async (words, { input, onLine } = {}) => {
    const name = words.at(-1)!
    podman.pulls.push({ name, input })
    if (podman.failure !== '') throw new PodmanError(podman.failure, words)
    if (!hasRegistry(name)) {
      throw new PodmanError(`Error: short-name "${name}" did not resolve to an alias and no unqualified-search `
        + 'registries are defined in "/etc/containers/registries.conf"', words)
    }
    onLine?.(`Trying to pull ${name}...`)
    local = { Id: 'real' }
    return ''
  }
  return { clock, images, podman }
}

test('a short name means Docker Hub, and keeps its login', async t => {
  const { images, podman } = setUp(t)
  const auths = { 'docker.io/team/app': { auth: 'YTpi' } }
  t.is(await images.pull('redis:7'), 'docker.io/library/redis:7')
  t.is(await images.pull('team/app:1', auths), 'docker.io/team/app:1')
  t.deepEqual(podman.pulls.at(-1), { name: 'docker.io/team/app:1', input: JSON.stringify({ auths }) })
})

test('an image that a search registry lacks is not taken from Docker Hub', async t => {
  const { images, podman } = setUp(t)
  podman.failure = 'Error: reading manifest 1 in registry.test/app: manifest unknown'
  await t.throwsAsync(images.pull('app:1'), { message: podman.failure })
  t.deepEqual(podman.pulls.map(({ name }) => name), ['app:1'])
})

test('a stand-in serves until the real image can be pulled', async t => {
  const { clock, images, podman } = setUp(t)
  podman.failure = 'Error: network is unreachable'
  t.like(await images.pin('busybox'), { fault: 'network is unreachable', isStandIn: true })
  t.like(await images.local('busybox'), { Id: 'stand-in' })
  t.is(podman.pulls.length, 1)
  podman.failure = ''
  clock.advance(STAND_IN_RETRY_MS)
  t.like(await images.local('busybox'), { Id: 'real' })
})

test("a user's image that inherited the label is never replaced", async t => {
  const { images, podman } = setUp(t)
  for (const name of ['mine', 'busybox:mine', 'team/busybox']) t.like(await images.local(name), { Id: 'stand-in' })
  t.deepEqual(podman.pulls, [])
})
