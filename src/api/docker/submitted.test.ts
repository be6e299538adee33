import { text } from 'node:stream/consumers'
import test, { type ExecutionContext } from 'ava'
import { swarmLab } from './docker.test-kit.ts'

const digest = (digit: string): string => `sha256:${digit.repeat(64)}`
const specOf = (container: object = {}, template: object = {}, fields: object = {}) => ({ Name: 'web',
  TaskTemplate: { ContainerSpec: { Image: 'web:1', ...container }, ...template }, ...fields })

async function lab(t: ExecutionContext) {
  const made = await swarmLab(t)
  const { client, control, docker } = made
  const registry = { digest: digest('a') }
  control.images.resolve = async name => ({ name,
    reference: `docker.io/library/web@${name.split('@')[1] ?? registry.digest}`, fault: null })
  await client.updateNode('self', { availability: 'pause' })
  async function update(spec: unknown, query = '', headers = {}) {
    const { version } = await client.service('web')
    return docker.call('POST', `/services/web/update?version=${version}${query}`, spec, headers)
  }
  return { ...made, registry, update, generation: async () => (await client.service('web')).generation }
}

const POLICY = { Parallelism: 1, Delay: 0, FailureAction: 'pause', Monitor: 5e9, MaxFailureRatio: 0,
  Order: 'stop-first' }
const CONTAINER = { Isolation: 'default', StopGracePeriod: 10e9, CapabilityAdd: ['sys_time'], Hosts: ['10.0.0.1 a b'],
  Healthcheck: { Test: ['CMD', '/bin/sh', '-c', 'true'], Interval: 1_000_004_000 },
  Mounts: [{ Type: 'volume', Source: 'data', Target: '/data/', VolumeOptions: {} }] }
const TEMPLATE = { LogDriver: { Name: 'json-file' }, RestartPolicy: { Condition: 'any', Delay: 5e9 },
  Resources: { Limits: {} }, Placement: { Constraints: ['Node.Role == manager'] } }
const PORT = { Name: 'http', Protocol: 'tcp', TargetPort: 80, PublishMode: 'ingress' }

test('a spec comes back as it was submitted, until another route changes the same field', async t => {
  const { client, docker, generation, update } = await lab(t)
  const specWith = (Target: string) =>
    specOf(CONTAINER, { ...TEMPLATE, Networks: [{ Target, DriverOpts: { a: 'b' } }] },
      { UpdateConfig: POLICY, EndpointSpec: { Ports: [PORT] } })
  await docker.post('/services/create', { ...specWith('mynet'), version: 3 })
  const { TaskTemplate, ...fields } = specWith((await client.network('mynet')).id)
  const { Endpoint, Spec } = await docker.get('/services/web')
  t.deepEqual(Spec, { ...fields, Labels: {}, Mode: { Replicated: { Replicas: 1 } },
    TaskTemplate: { ...TaskTemplate, Runtime: 'container', ForceUpdate: 0 },
    EndpointSpec: { Mode: 'vip', Ports: [PORT] } })
  t.deepEqual(Endpoint.Ports, [{ ...PORT, PublishedPort: (await client.service('web')).spec.ports[0]!.published }])
  t.like((await docker.get('/services/web?insertDefaults=1')).Spec, { ...Spec, RollbackConfig: POLICY })
  await update(Spec)
  t.like(await docker.get('/services/web'), { Endpoint, Spec })
  t.is(await generation(), 1)

  await client.updateService('web', { capAdd: ['KILL'], logDriver: 'local', health: { retries: 2 } })
  t.like((await docker.get('/services/web')).Spec.TaskTemplate, { LogDriver: { Name: 'local' }, ContainerSpec: {
    Isolation: 'default',
    CapabilityAdd: ['CAP_SYS_TIME', 'CAP_KILL'],
    Healthcheck: { Interval: 1_001_000_000 },
  } })
})

test('a restart window of 0 comes back, unless OpenTofu sent it', async t => {
  const { docker } = await lab(t)
  for (const Condition of ['any', 'none']) {
    const RestartPolicy = { Condition, Delay: 5e9, MaxAttempts: 0 }
    const spec = specOf({}, { RestartPolicy: { ...RestartPolicy, Window: 0 } }, { Name: Condition })
    await docker.call('POST', '/services/create', spec, { 'User-Agent': 'Go-http-client/1.1' })
    const { Spec, Version } = await docker.get(`/services/${Condition}`)
    t.deepEqual(Spec.TaskTemplate.RestartPolicy, RestartPolicy)
    await docker.post(`/services/${Condition}/update?version=${Version.Index}`, spec)
    t.is((await docker.get(`/services/${Condition}`)).Spec.TaskTemplate.RestartPolicy.Window, 0)
  }
})

test('only fields with a checked type come back, in the spelling of Docker', async t => {
  const { docker } = await lab(t)
  await docker.post('/services/create',
    { name: 'web',
      tasktemplate: { containerspec: { image: 'web:1', isolation: 'default', oomscoreadj: 1.2, Future: 1 } } })
  t.deepEqual((await docker.get('/services/web')).Spec.TaskTemplate.ContainerSpec,
    { Image: 'web:1', Isolation: 'default', OomScoreAdj: 1 })
  for (const template of [{ Placement: { Platforms: 'linux' } }, {
    Networks: [{ Target: 'mynet', DriverOpts: [1] }],
  }]) {
    t.is((await docker.call('POST', '/services/create', specOf({}, template, { Name: 'other' }))).status, 400)
  }
})

test('read-only access sees no credential of a submitted spec', async t => {
  const { docker, readOnly, update } = await lab(t)
  const DriverConfig = { Options: { type: 'cifs', device: '//a/b', o: 'password=hunter2', size: '1' } }
  const spec = specOf({ Env: ['A=hunter2', 'A=hunter2', 'B'],
    Mounts: [{ Target: '/a', VolumeOptions: { DriverConfig } }] },
    { LogDriver: { Name: 'splunk', Options: { 'splunk-token': 'hunter2', 'max-size': '1m' } } })
  await docker.post('/services/create', spec)
  await update(spec)
  t.like(await docker.get('/services/web'), { Spec: spec, PreviousSpec: spec })
  for (const path of ['/services', '/services/web', '/services/web?insertDefaults=1', '/tasks']) {
    t.notRegex(JSON.stringify(await readOnly.get(path)), /hunter2/)
  }
  t.deepEqual((await readOnly.get('/services/web')).Spec.TaskTemplate.LogDriver.Options, { 'max-size': '1m' })
  t.like(await docker.get('/services/web'), { Spec: spec })
})

test('ForceUpdate has 64 bits, and replaces the tasks if it is another value than 0 or the one shown', async t => {
  const { docker, generation, update } = await lab(t)
  const body = (digits: string) => JSON.stringify(specOf({}, { ForceUpdate: '@' })).replace('"@"', digits)
  const cli = { 'User-Agent': 'Docker-Client/29.5.2 (linux)' }
  await docker.post('/services/create', body('7'))
  for (
    const [digits, shown, expected, headers] of [
      ['7', '7', 1],
      ['17985432001234567', '17985432001234567', 2],
      // JavaScript rounds it, and the docker CLI adds one.
      ['17985432001234568', '17985432001234567', 2],
      ['17985432001234568', '17985432001234568', 3, cli],
      ['3', '3', 4],
      ['0', '0', 4],
      ['1', '1', 5],
      ['18446744073709551615', '18446744073709551615', 6],
      ['18446744073709552000', '18446744073709551615', 6],
      ['null', '0', 6],
    ] as const
  ) {
    t.is((await update(body(digits), '', headers)).status, 200, digits)
    t.is(/"ForceUpdate":(\d+)/.exec(await text(await docker.open('GET', '/services/web')))![1], shown, digits)
    t.is(await generation(), expected, digits)
  }
  for (const digits of ['-1', '1.5', '"1"', '28446744073709551615', '1e30'])
    t.is((await update(body(digits))).status, 400)
})

test("the docker CLI's --image resolves a tag each time, although it sends no digest", async t => {
  const { docker, generation, registry, update } = await lab(t)
  await docker.post('/services/create', specOf({ Image: `web:1@${digest('a')}` }))
  for (const [digit, expected] of [['a', 1], ['b', 2], ['b', 2], ['c', 3]] as const) {
    registry.digest = digest(digit)
    await update(specOf(), '', { 'User-Agent': 'Docker-Client/29.5.2 (linux)' })
    t.is((await docker.get('/services/web')).Spec.TaskTemplate.ContainerSpec.Image, `web:1@${digest(digit)}`)
    t.is(await generation(), expected)
  }
})

test('every update sets PreviousSpec, and a rollback returns to it', async t => {
  const { client, docker, update } = await lab(t)
  const images = async () => {
    const { PreviousSpec, Spec } = await docker.get('/services/web')
    return [PreviousSpec, Spec].map(spec => spec?.TaskTemplate.ContainerSpec.Image)
  }
  await docker.post('/services/create', specOf())
  t.deepEqual(await images(), [undefined, 'web:1'])
  await update(specOf())
  t.deepEqual(await images(), ['web:1', 'web:1'])
  await update(specOf({ Image: 'web:2' }))
  t.deepEqual(await images(), ['web:1', 'web:2'])
  await update(specOf({ Image: 'web:2' }))
  t.regex((await update({}, '&rollback=previous')).body.Warnings[0], /run `tapmesh service rollback web`/)
  t.deepEqual(await images(), ['web:2', 'web:2'])
  await client.rollBackService('web')
  t.is((await images())[1], 'web:1')
  await update(specOf({ Image: 'web:3' }))
  t.is((await update({}, '&rollback=previous')).body.Warnings, null)
  t.is((await images())[1], 'web:1')
})

test("a mount without Type, a wrong constraint and the Docker socket get Docker's result or a warning", async t => {
  const { client, docker, update } = await lab(t)
  const socket = { Source: '/var/run/docker.sock', Target: '/var/run/docker.sock' }
  const spec = specOf({ Mounts: [socket, { Source: 'data', Target: '/data' }] })
  t.regex((await docker.post('/services/create', spec)).Warnings.join(), /read-only.*tapmesh\.docker-api=full/)
  t.like((await client.service('web')).spec.mounts, [{ type: 'bind' }, { type: 'volume' }])
  t.is((await update(spec)).body.Warnings, null)
  const labeled = { ...spec, Name: 'other', Labels: { 'tapmesh.docker-api': 'read-only' } }
  t.is((await docker.post('/services/create', labeled)).Warnings, null)
  t.like(await update(specOf({}, { Placement: { Constraints: ['color==red'] } })), { status: 400 })
})

test('a service that fits its row is accepted, even if its spelling does not', async t => {
  const { docker, generation, update } = await lab(t)
  const Env = Array.from({ length: 50 }, (_, n) => `V${n}=${'x'.repeat(4000)}`)
  const spec = specOf({ Env: [...Env, 'NOT A NAME'], Isolation: 'default' }, { ForceUpdate: 7 })
  await docker.post('/services/create', spec)
  t.is((await update(spec)).status, 200)
  t.deepEqual((await docker.get('/services/web')).Spec.TaskTemplate.ContainerSpec,
    { Image: 'web:1', Env, Isolation: 'default' })
  t.is(await generation(), 1)
})

test('read-only access does not see an environment entry without "="', async t => {
  const { docker, readOnly } = await lab(t)
  await docker.post('/services/create', specOf({ Env: ['A=1', 'PASSWORD: hunter2'] }))
  t.deepEqual((await readOnly.get('/services/web')).Spec.TaskTemplate.ContainerSpec.Env, ['A='])
})

test('a service whose name is the ID of another is not mistaken for it', async t => {
  const { docker, update } = await lab(t)
  const { ID } = await docker.post('/services/create', specOf())
  await docker.post('/services/create', specOf({ Image: 'other:1' }, {}, { Name: ID }))
  t.is((await update(specOf({ Image: 'web:2' }))).status, 200)
  for (const [name, Image] of [['web', 'web:2'], [ID, 'other:1']]) {
    t.like((await docker.get(`/services/${name}`)).Spec, { Name: name, TaskTemplate: { ContainerSpec: { Image } } })
  }
})

test('a health check of CMD-SHELL needs a command', async t => {
  const { docker } = await lab(t)
  const { body } = await docker.call('POST', '/services/create', specOf({ Healthcheck: { Test: ['CMD-SHELL'] } }))
  t.regex(body.message ?? '', /Healthcheck\.Test must be/)
})

test('the label "__proto__" is not stored, so it gets a warning and does not come back', async t => {
  const { docker } = await lab(t)
  const body = JSON.stringify(specOf({}, {}, { Labels: { '@': 'a', constructor: 'b' } })).replace('@', '__proto__')
  t.regex(String((await docker.post('/services/create', body)).Warnings), /^Labels\.__proto__ is ignored/)
  t.deepEqual(Object.entries((await docker.get('/services/web')).Spec.Labels), [['constructor', 'b']])
})

test('the driver option "vip" chooses the VIP, and survives an update that sends the spec back', async t => {
  const { client, docker, generation, update } = await lab(t)
  const { id: Target, subnet } = await client.network('mynet')
  const at = (host: number) => [{ Target, DriverOpts: { vip: subnet.replace(/\d+\/\d+$/, `${host}`) } }]
  t.like(await docker.post('/services/create', specOf({}, { Networks: at(50) })), { Warnings: null })
  const { Spec } = await docker.get('/services/web')
  await update({ ...Spec, Labels: { a: 'b' } })
  t.deepEqual((await docker.get('/services/web')).Spec.TaskTemplate.Networks, at(50))
  await update({ ...Spec, TaskTemplate: { ...Spec.TaskTemplate, Networks: at(60) } })
  t.is((await client.service('web')).spec.task.networks[0]!.vip, at(60)[0]!.DriverOpts.vip)
  t.is(await generation(), 1)
})
