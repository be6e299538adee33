// Who asks a registry for the image of a service, and when.
import { Agent, request } from 'node:http'
import { Readable } from 'node:stream'
import { json } from 'node:stream/consumers'
import test, { type ExecutionContext } from 'ava'
import { until } from '../../base/until.test-kit.ts'
import { swarmLab } from './docker.test-kit.ts'

const CLI = 'Docker-Client/28.2.2 (linux)'
const digest = (digit: string): string => `sha256:${digit.repeat(64)}`
const specOf = (Image: string, Replicas = 0, ForceUpdate = 0) => ({
  Name: 'web',
  TaskTemplate: { ContainerSpec: { Image, StopGracePeriod: 0 }, ForceUpdate },
  Mode: { Replicated: { Replicas } },
  UpdateConfig: { Parallelism: 0, Monitor: 1e6 },
})

async function lab(t: ExecutionContext, userAgent = 'dockerode') {
  const { client, control, docker } = await swarmLab(t)
  const registry = { pulls: [] as string[], lookups: [] as string[] }
  const { logins, podman } = control.tasks.images
  const skopeo = podman.skopeo.bind(podman)
  podman.skopeo = async (words, input) => {
    registry.lookups.push(words.at(-1)!.replace('docker://', ''))
    return skopeo(words, input)
  }
  const pull = logins.pull.bind(logins)
  logins.pull = async (name, ...rest) => {
    registry.pulls.push(name)
    return pull(name, ...rest)
  }
  // Real clients keep their connection.
  const agent = new Agent({ keepAlive: true, maxSockets: 1 })
  t.teardown(() => agent.destroy())
  const call = (method: string, path: string, body?: object) =>
    new Promise<any>((resolve, reject) => {
      const options = { socketPath: docker.socketPath, agent, method, path, headers: { 'User-Agent': userAgent } }
      request(options, response => resolve(json(response))).on('error', reject).end(JSON.stringify(body))
    })
  return {
    client,
    control,
    registry,
    load: (name: string) => control.images.import(Readable.from([Buffer.alloc(1024)]), { name, changes: [] }),
    resolve: (image: string) => call('GET', `/distribution/${image}/json`),
    create: (spec: object) => call('POST', '/services/create', spec),
    update: async (spec: object) =>
      call('POST', `/services/web/update?version=${(await client.service('web')).version}`, spec),
    stored: () => control.services.specsOf('web').current.task,
    /** Until that many tasks of the newest generation run. */
    untilRunning: (count: number) =>
      until(() => {
        const { generation } = control.services.get('web')
        const running = control.services.tasks('web').filter(({ state }) => state === 'running')
        return running.length === count && running.every(task => task.generation === generation)
      }, `${count} tasks`),
  }
}

for (const userAgent of ['dockerode', CLI]) {
  test(`${userAgent}: creating and updating a service pulls nothing`, async t => {
    const { create, registry, stored, update } = await lab(t, userAgent)
    t.is((await create(specOf('web'))).Warnings, null)
    t.like(stored(), { image: 'web:latest', imageName: 'web:latest', pullsTag: true })
    await update(specOf(`web:1@${digest('a')}`))
    t.like(stored(), { image: `web@${digest('a')}`, imageName: 'web:1', pullsTag: undefined })
    await update(specOf(`web@${digest('b')}`))
    t.like(stored(), { image: `web@${digest('b')}`, imageName: `web@${digest('b')}` })
    await update(specOf('web:2'))
    t.like(stored(), { image: 'web:2', pullsTag: true })
    t.regex((await update(specOf('web:2:3'))).message, /invalid reference format/)
    t.deepEqual(registry.pulls, [])
  })
}

test('a short name is looked up only if its workers need the login of a search registry', async t => {
  const { control, create, registry, stored, update } = await lab(t)
  const { logins, manifests } = control.tasks.images
  manifests.sourcesOf = async name => [`search.example/${name}`]
  for (const scope of ['docker.io', 'other.example', 'search.example/team']) await logins.cluster.share(scope, 'dTpw')
  await create(specOf('web:1'))
  await update(specOf('search.example/team/web:2'))
  t.deepEqual(registry.lookups, [])
  await update(specOf('team/web:3'))
  t.like(stored(), { imageName: 'team/web:3', pullsTag: undefined })
  t.regex(stored().image, /^search\.example\/team\/web@sha256:/)
  t.deepEqual(registry.pulls, [])
})

test('a digest takes no pull, and the docker CLI gets no platforms to restrict its service to', async t => {
  for (const [userAgent, platforms] of [['dockerode', [{ architecture: 'amd64', os: 'linux' }]], [CLI, []]] as const) {
    const { registry, resolve } = await lab(t, userAgent)
    const { Descriptor, Platforms } = await resolve('web:1')
    t.regex(Descriptor.digest, /^sha256:[0-9a-f]{64}$/)
    t.deepEqual(Platforms, platforms)
    t.deepEqual([registry.lookups, registry.pulls], [['docker.io/library/web:1'], []])
  }
})

test('no registry is asked for a local image until its tag is deployed again', async t => {
  const { client, control, create, load, registry, resolve, stored, untilRunning, update } = await lab(t, CLI)
  const { manifests } = control.tasks.images
  await load('web:1')
  t.is((await resolve('web:1')).Descriptor.digest, '')
  t.regex((await create(specOf('web:1', 1))).Warnings[0], /it is a local image/)
  await untilRunning(1)
  await update(specOf('web:1', 2))
  await untilRunning(2)
  t.deepEqual([registry.lookups, registry.pulls], [[], []])

  manifests.sourcesOf = async name => [`down.test/${name}`]
  await resolve('web:1')
  t.regex((await update(specOf('web:1', 2))).Warnings[0], /connection refused/)
  t.like(stored(), { image: 'web:1', pullsTag: true })
  t.is((await client.service('web')).generation, 1)

  manifests.sourcesOf = async name => [`up.test/${name}`]
  await resolve('web:1')
  await update(specOf('web:1', 2))
  t.regex(stored().image, /^up\.test\/web@sha256:/)
})

test('a forced update asks the registry for the tag of a local image', async t => {
  const { create, load, stored, update } = await lab(t)
  await load('web:1')
  t.is((await create(specOf('web:1'))).Warnings, null)
  await update(specOf('web:1', 0, 1))
  t.regex(stored().image, /@sha256:/)
})

for (const userAgent of ['dockerode', CLI]) {
  test(`${userAgent}: a forced update records a digest, because the tag may be local on another node`, async t => {
    const { create, registry, stored, update } = await lab(t, userAgent)
    await create(specOf('web:1'))
    await update(specOf('web:1', 0, 1))
    t.regex(stored().image, /@sha256:/)
    t.deepEqual(registry.pulls, [])
  })
}

test('in an outage, a repeated tag keeps its digest; without one, the nodes try the registry themselves', async t => {
  const { control, create, stored, update } = await lab(t)
  await create(specOf(`web:1@${digest('a')}`))
  control.images.resolve = async name => ({ name, reference: name, fault: 'connection refused' })
  for (const forceUpdate of [0, 1]) {
    t.regex((await update(specOf('web:1', 0, forceUpdate))).Warnings[0], /keeps its recorded digest/)
    t.like(stored(), { image: `web@${digest('a')}`, pullsTag: undefined })
  }
  await update(specOf('web:2', 0, 1))
  await update(specOf('web:2', 0, 2))
  t.like(stored(), { image: 'web:2', pullsTag: true })
})

test('`docker service update --no-resolve-image --image` removes the digest', async t => {
  const { create, registry, stored, update } = await lab(t, CLI)
  await create(specOf(`web:1@${digest('a')}`))
  await update(specOf('web:1'))
  t.like(stored(), { image: 'web:1', pullsTag: true })
  t.deepEqual(registry.lookups, [])
})

test('a tag is local until it is pulled or removed, and never if it names a registry', async t => {
  const { client, control: { images }, load } = await lab(t)
  await client.pullImage('pulled:1')
  await load('web:1')
  for (const name of ['mine', 'docker.io/team/web:1', 'registry.test/web:1']) await images.tag('pulled:1', name)
  const local = () => ['pulled:1', 'web:1', 'mine', 'team/web:1', 'registry.test/web:1'].filter(images.isLocal)
  t.deepEqual(local(), ['web:1', 'mine', 'team/web:1'])
  await client.pullImage('web:1')
  await images.remove('mine', false)
  t.deepEqual(local(), ['team/web:1'])
})

test('a node pulls a tag once for each deployment, and not for a scale', async t => {
  const { client, create, registry, untilRunning, update } = await lab(t)
  await client.pullImage('app:1')
  await create(specOf('app:1', 2))
  await untilRunning(2)
  t.is(registry.pulls.length, 2)
  await update(specOf('app:1', 3))
  await untilRunning(3)
  t.is(registry.pulls.length, 2)
  await update(specOf('app:1', 3, 1))
  await untilRunning(3)
  t.is(registry.pulls.length, 3)
})

test('a service that is created again pulls its tag again', async t => {
  const { client, create, registry, untilRunning } = await lab(t)
  for (const pulls of [1, 2]) {
    await create(specOf('app:1', 1))
    await untilRunning(1)
    t.is(registry.pulls.length, pulls)
    await client.removeService('web')
    await until(async () => (await client.tasks()).length === 0, 'the removal')
  }
})

test("a service of tapmesh's own CLI runs a loaded image without another pull", async t => {
  const { client, control, create, registry, stored, untilRunning } = await lab(t)
  await client.pullImage('app:1')
  await create(specOf('app:1'))
  control.tasks.images.pin = async name => ({ name, reference: name, fault: 'connection refused' })
  await client.updateService('web', { image: 'app:1', replicas: 1 })
  await untilRunning(1)
  t.is(stored().pullsTag, undefined)
  t.deepEqual(registry.pulls, ['app:1'], 'only the first one')
})

test('what the docker CLI has resolved is not resolved again, and an outage replaces no task', async t => {
  const { client, control, create, resolve, stored, update } = await lab(t, CLI)
  const reference = `registry.test/web@${digest('a')}`
  const answers = [{ reference, fault: null }, { reference: 'web:1', fault: 'connection refused' }]
  control.images.resolve = async name => ({ name, ...answers.shift()! })
  await create(specOf(`web:1@${(await resolve('web:1')).Descriptor.digest}`))
  t.is(stored().image, reference)
  await resolve('web:1')
  t.regex((await update(specOf('web:1'))).Warnings[0], /keeps its recorded digest/)
  t.like(await client.service('web'), { generation: 1, spec: { image: { reference } } })
})

test("another client's earlier query does not decide the image", async t => {
  const { create, resolve, stored } = await lab(t)
  await resolve('web:1')
  await create(specOf('web:1'))
  t.like(stored(), { image: 'web:1', pullsTag: true })
})

test('below feature level 9, the manager resolves a tag at the creation and in a forced update', async t => {
  const { client, control, create, stored, update } = await lab(t)
  await client.setFeatureLevel({ max: 8 })
  const digits = ['a', 'b']
  control.images.resolve = async name => ({ name, reference: `web@${digest(digits.shift()!)}`, fault: null })
  await create(specOf('web:1'))
  await update(specOf('web:1'))
  t.like(stored(), { image: `web@${digest('a')}`, pullsTag: undefined })
  await update(specOf('web:1', 0, 1))
  t.is(stored().image, `web@${digest('b')}`)
})
