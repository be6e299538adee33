// Which image a name leads to, with a podman that has no search registry.
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { pino } from 'pino'
import { systemClock } from '../../../base/clock.ts'
import { hasRegistry } from '../../../cluster/secrets/registry-logins.ts'
import { memoryState } from '../../store/node-state.test-kit.ts'
import { Images } from './images.ts'
import { PodmanError } from './podman.ts'

function setUp(t: ExecutionContext) {
  const state = mkdtempSync(join(tmpdir(), 'tapmesh-images-'))
  t.teardown(() => rmSync(state, { recursive: true }))
  const parts = { config: { paths: { state, run: state } }, state: memoryState(), log: pino({ level: 'silent' }) }
  const images = new Images(parts, systemClock)
  mkdirSync(images.podman.store, { recursive: true })
  const podman = { pulls: [] as { name: string; input?: string }[], failure: '' }
  images.podman.run = async (words, { input, onLine } = {}) => {
    const name = words.at(-1)!
    podman.pulls.push({ name, input })
    if (podman.failure !== '') throw new PodmanError(podman.failure, words)
    if (!hasRegistry(name)) {
      throw new PodmanError(`Error: short-name "${name}" did not resolve to an alias and no unqualified-search `
        + 'registries are defined in "/etc/containers/registries.conf"', words)
    }
    onLine?.(`Trying to pull ${name}...`)
    return ''
  }
  return { images, podman }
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
