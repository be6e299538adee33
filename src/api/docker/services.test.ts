import test, { type ExecutionContext } from 'ava'
import { until } from '../../base/until.test-kit.ts'
import { addWorker } from '../server/daemon.test-kit.ts'
import { filters, serveDocker, swarmLab } from './docker.test-kit.ts'

const digest = (digit: string): string => `sha256:${digit.repeat(64)}`
const specOf = (container: object = {}, fields: object = {}, template: object = {}) =>
  ({ Name: 'web', TaskTemplate: { ContainerSpec: { Image: 'web:1', ...container }, ...template }, ...fields })

/** A cluster with a registry in which every tag has the digest `registry.digest`. */
async function lab(t: ExecutionContext) {
  const made = await swarmLab(t)
  const registry = { digest: digest('a'), asked: [] as unknown[][] }
  made.control.images.resolve = async (name, auths) => {
    registry.asked.push([name, auths])
    return { name, reference: `docker.io/library/web@${name.split('@')[1] ?? registry.digest}`, fault: null }
  }
  /** Read, modify, write. */
  const update = async (change: (spec: any) => unknown, query = '') => {
    const { Spec, Version } = await made.docker.get('/services/web')
    change(Spec)
    return made.docker.call('POST', `/services/web/update?version=${Version.Index}${query}`, Spec)
  }
  return { ...made, registry, update }
}

test('a service is created, listed, inspected and removed', async t => {
  const { client, docker } = await lab(t)
  const created = await docker.call('POST', '/services/create', specOf({ Env: ['A=b'] },
    { Labels: { tier: 'front' }, mode: { replicated: { Replicas: 2 } }, EndpointSpec: { Ports: [{ TargetPort: 80 }] } },
    { Networks: [{ Target: 'mynet' }] }))
  t.like(created, { status: 201, body: { ID: (await client.service('web')).id, Warnings: null } })
  const { Spec } = await docker.get('/services/web')
  t.deepEqual(Spec.TaskTemplate, { ContainerSpec: { Image: 'web:1', Env: ['A=b'] }, Resources: {},
    Placement: {}, Networks: [{ Target: (await client.network('mynet')).id }], ForceUpdate: 0, Runtime: 'container' })
  t.is(Spec.RollbackConfig, undefined)
  t.like((await docker.get('/services/web?insertDefaults=true')).Spec, { RollbackConfig: { Parallelism: 1 } })
  t.like(await docker.get('/services?status=true'), [{ ServiceStatus: { DesiredTasks: 2 } }])
  for (const [values, count] of [[{ name: ['we'] }, 1], [{ label: ['tier=back'] }, 0], [{ mode: ['global'] }, 0],
    [{ label: ['tier='] }, 1], [{ label: ['other='] }, 0], [{ id: [created.body.ID] }, 1]] as const) t.is((await docker.get(`/services?${filters(values)}`)).length, count)
  t.is((await docker.call('POST', '/services/create', specOf())).status, 409)
  await docker.delete('/services/web')
  t.is((await docker.call('GET', '/services/web')).status, 404)
})

test('scaling keeps the digest after the tag has moved, and a new digest replaces the tasks', async t => {
  const { client, docker, registry, update } = await lab(t)
  await docker.post('/services/create', specOf({ Image: `web:1@${digest('a')}` },
    { EndpointSpec: { Ports: [{ TargetPort: 80 }] } }))
  registry.digest = digest('b')
  t.is((await update(spec => spec.Mode.Replicated.Replicas = 3)).status, 200)
  t.like(await client.service('web'), { generation: 1, spec: { replicas: 3 } })
  t.is(registry.asked.length, 0)
  const { Descriptor } = await docker.get('/distribution/web:1/json')
  await update(spec => spec.TaskTemplate.ContainerSpec.Image = `web:1@${Descriptor.digest}`)
  t.like(await client.service('web'), { generation: 2,
    spec: { task: { command: ['web:1'] }, image: { reference: `web@${digest('b')}` } } })
})

test('of concurrent updates of one version, one succeeds and the others are out of sequence', async t => {
  const { client, docker } = await lab(t)
  await docker.post('/services/create', specOf())
  const results = await Promise.all(['a', 'b', 'c', 'd'].map(key =>
    docker.call('POST', '/services/web/update?version=1', specOf({}, { Labels: { [key]: '' } }))))
  t.deepEqual(results.map(({ status }) => status).sort(), [200, 500, 500, 500])
  for (const { body, status } of results) if (status === 500) t.regex(body.message, /update out of sequence$/)
  t.deepEqual(Object.keys((await client.service('web')).spec.labels), ['abcd'[results.findIndex(one => one.status === 200)]])
  t.is((await docker.call('POST', '/services/web/update', specOf())).status, 400)
})

test('ForceUpdate replaces the tasks, a later change clears the status, and rollback restores the spec', async t => {
  const { client, docker, update } = await lab(t)
  await docker.post('/services/create', specOf({}, { UpdateConfig: { Monitor: 1 } }))
  await update(spec => spec.TaskTemplate.ForceUpdate = 10)
  t.like(await client.service('web'), { generation: 2 })
  await until(async () => (await docker.get('/services/web')).UpdateStatus?.State === 'completed', 'the update')
  const { finishedAt } = (await client.service('web')).update!
  await until(() => Date.now() > Date.parse(finishedAt!), 'the next millisecond')
  await update(spec => spec.Mode.Replicated.Replicas = 2)
  t.is((await docker.get('/services/web')).UpdateStatus, undefined)
  await update(() => {}, '&rollback=previous')
  t.like(await client.service('web'), { generation: 2, spec: { replicas: 1 } })
  t.is((await update(() => {}, '&rollback=first')).status, 400)
  t.is((await update(spec => spec.Name = 'other')).status, 501)
})

test("tasks inherit the stack's label, so it does not matter which client deployed the stack", async t => {
  const { client, docker, update } = await lab(t)
  const Labels = { 'com.docker.stack.namespace': 'shop' }
  await client.createService({ name: 'web', command: ['sh'], labels: Labels })
  await until(async () => (await client.tasks()).length > 0, 'the task')
  t.like((await client.tasks())[0]!.labels, Labels)
  t.deepEqual((await docker.get('/services/web')).Spec.TaskTemplate.ContainerSpec.Labels, Labels)
  await docker.post('/services/web/update?version=1', specOf({ Image: 'sh', Labels }, { Labels }))
  await update(spec => spec.Labels = {})
  t.like(await client.service('web'), { version: 3, generation: 1 })
})

test('a service with only host-mode ports shows no ingress network', async t => {
  const { client, docker } = await lab(t)
  await client.createService({ name: 'web', command: ['sh'], ports: [{ mode: 'host', target: 80 }] })
  await until(async () => (await client.service('web')).running === 1, 'the task')
  t.is((await docker.get('/services/web')).Endpoint.VirtualIPs, undefined)
  t.like(await docker.get('/tasks'), [{ NetworksAttachments: undefined, Status: { PortStatus: { Ports: [{ TargetPort: 80 }] } } }])
})

test('registry credentials apply to one repository, and only a write stores them', async t => {
  const { control, docker, registry } = await lab(t)
  const logins: unknown[] = []
  control.images.login = async login => void logins.push(login)
  const auth = (config: object) => ({ 'X-Registry-Auth': Buffer.from(JSON.stringify(config)).toString('base64url') })
  const [Image, login] = ['registry.test:5000/team/web:1', { username: 'ci', password: 'pw' }]
  await docker.call('GET', `/distribution/${Image}/json`, undefined, auth(login))
  t.deepEqual(registry.asked, [[Image, { 'registry.test:5000/team/web': { auth: btoa('ci:pw') } }]])
  const create = (Name: string, headers: object) => docker.call('POST', '/services/create', specOf({ Image }, { Name }), headers)
  t.is((await create('a', auth({}))).body.Warnings, null)
  t.regex((await create('b', auth({ identitytoken: 'x' }))).body.Warnings[0], /credentials are ignored: tokens/)
  t.is((await create('c', { 'X-Registry-Auth': '!' })).status, 400)
  t.deepEqual(logins, [])
  t.is((await create('d', auth(login))).body.Warnings, null)
  t.deepEqual(logins, [{ ...login, registry: 'registry.test:5000/team/web' }])
})

test('neither read-only access nor a worker can write', async t => {
  const made = await lab(t)
  await made.docker.post('/services/create', specOf())
  const worker = await serveDocker(t, await addWorker(t, made))
  for (const [method, path] of [['POST', '/services/create'], ['POST', '/services/web/update?version=1'],
    ['DELETE', '/services/web']] as const) {
    t.is((await made.readOnly.call(method, path)).status, 403)
    t.is((await worker.call(method, path)).status, 503)
  }
  t.is((await made.readOnly.call('GET', '/distribution/web:1/json')).status, 403)
})

test("refusals have Docker's status codes", async t => {
  const { docker } = await lab(t)
  const EndpointSpec = { Ports: [{ TargetPort: 80, PublishedPort: 8080 }] }
  await docker.post('/services/create', specOf({}, { EndpointSpec, Mode: { Replicated: { Replicas: 0 } } }))
  const update = `/services/web/update?version=${(await docker.get('/services/web')).Version.Index}`
  t.is((await docker.call('POST', '/services/create', specOf({}, { Name: 'other', EndpointSpec }))).status, 400)
  t.is((await docker.call('POST', update, specOf({}, { Mode: { Global: {} } }))).status, 501)
  t.is((await docker.call('POST', `${update}&rollback=previous`, specOf())).status, 400)
  t.is((await docker.call('GET', `/tasks?${filters({ 'desired-state': ['up'] })}`)).status, 400)
  t.is((await docker.call('GET', `/nodes?${filters({ role: ['leader'] })}`)).status, 400)
})

test('the network "bridge" gives a service only egress', async t => {
  const { client, docker } = await swarmLab(t)
  await client.createNetwork({ name: 'inner', internal: true })
  const create = (Name: string, ...targets: string[]) => docker.post('/services/create', { Name,
    TaskTemplate: { ContainerSpec: { Image: 'app:1' }, Networks: targets.map(Target => ({ Target })) } })
  const { Id } = await docker.get('/networks/bridge?scope=swarm')
  for (const [name, target] of [['by-name', 'bridge'], ['by-id', Id]]) {
    await create(name, target)
    const { Spec, Version } = await docker.get(`/services/${name}`)
    t.deepEqual(Spec.TaskTemplate.Networks, [{ Target: Id }])
    await docker.post(`/services/${name}/update?version=${Version.Index}`, Spec)
    await client.updateService(name, { networksAdd: [{ network: 'bridge' }] })
    const { generation, spec } = await client.service(name)
    t.deepEqual([generation, spec.task.networks], [1, []])
  }
  await create('mixed', 'bridge', 'inner', 'mynet')
  await t.throwsAsync(create('closed', 'bridge', 'inner'), { message: /cannot give egress/ })
})
