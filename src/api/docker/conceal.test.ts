import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import test from 'ava'
import { conceal } from './conceal.ts'
import { swarmLab } from './docker.test-kit.ts'
import { ROUTES } from './routes.ts'

const STREAMS = /\/(?:logs|stats|events|top)$/

test('no route that read-only access may call shows a credential', async t => {
  const { client, control, docker, processOf, readOnly } = await swarmLab(t)
  const Options = { type: 'cifs', device: '//files/CANARY', o: 'username=CANARY%CANARY' }
  const Mounts = [{ Type: 'volume', Source: 'v', Target: '/v', VolumeOptions: { DriverConfig: { Options } } }]
  const Env = ['A=CANARY', 'CANARY']
  await control.tasks.images.pull('app:1')
  await docker.post('/volumes/create', { Name: 'x', DriverOpts: Options })
  await docker.post('/containers/create?name=x', { Image: 'app:1', Env })
  await docker.post('/networks/create', { Name: 'x' })
  for (const kind of ['configs', 'secrets']) await docker.post(`/${kind}/create`, { Name: 'x', Data: btoa('CANARY') })
  await client.createService({ name: 'y', command: ['app'], env: ['A=CANARY'] })
  await processOf('y.1')
  await docker.post('/services/create', { Name: 'x', Mode: { Replicated: { Replicas: 0 } }, TaskTemplate: {
    ContainerSpec: { Image: 'app:1', Env, Mounts },
    LogDriver: { Name: 'splunk', Options: { token: 'CANARY' } },
  } })
  const ids = { tasks: (await docker.get('/tasks'))[0].ID, nodes: 'node1', images: 'app:1' } as Record<string, string>
  const secret = new RegExp(`CANARY|${btoa('CANARY')}|${(await client.joinToken('worker')).token}`)
  const revealing: string[] = []
  for (const { path } of ROUTES.filter(one => one.reads && one.method === 'GET' && !STREAMS.test(one.path))) {
    const url = path.replace(/[:*]\w+/, ids[path.split('/')[1]!] ?? 'x')
    if (secret.test(String((await docker.call('GET', url)).bytes))) revealing.push(path)
    t.notRegex(String((await readOnly.call('GET', url)).bytes), secret, path)
  }
  t.deepEqual(revealing.sort(), ['/configs/:id', '/containers/:id/json', '/services', '/services/:id', '/swarm',
    '/system/df', '/tasks', '/tasks/:id', '/volumes', '/volumes/:name'])
})

test('names that users choose are not taken for fields', t => {
  const shown = { Labels: { Env: 'a', Data: 'b' }, Networks: { Env: { IPAddress: 'c' } }, Options: { Data: 'd' } }
  t.deepEqual(conceal(shown), shown)
})

test("a mount of the node's socket has the level of its label, and otherwise full access with a warning", async t => {
  const { client, control, docker, folder } = await swarmLab(t)
  await control.tasks.images.pull('app:1')
  writeFileSync(`${folder}/docker.sock`, '')
  mkdirSync(`${folder}/links`)
  symlinkSync('../docker.sock', `${folder}/links/any`)
  const create = (name: string, sources: string[], Labels = {}) =>
    docker.post(`/containers/create?name=${name}`,
      { Image: 'app:1', Labels,
        HostConfig: { NetworkMode: 'mynet', Binds: sources.map((one, n) => `${one}:/m${n}:ro`) } })
  for (const [n, sources] of [[`${folder}/docker.sock`], [`${folder}/links/any`], [folder], ['/run/docker.sock', '/']]
    .entries()) {
    t.regex((await create(`c${n}`, sources)).Warnings.at(-1), /gives full access to the Docker API/, sources.join())
  }
  t.deepEqual((await create('monitor', ['/'])).Warnings, [])
  await docker.post('/containers/c1/start')
  const findings = (await client.doctor()).checks.find(({ name }) => name === 'docker-socket')!.findings
  t.deepEqual(findings.map(({ text }) => text.split(':')[0]), ['task c1'])

  const own = '/run/tapmesh/docker.sock'
  const Labels = { 'tapmesh.docker-api': 'read-only' }
  t.deepEqual((await create('limited', [own], Labels)).Warnings, [])
  t.like(await client.task('limited'), { dockerApi: 'read-only', mounts: [{ source: '/var/run/docker.sock' }] })
  const spec = (Name: string) => ({ Name, Mode: { Replicated: { Replicas: 0 } },
    TaskTemplate: { ContainerSpec: { Image: 'app:1', Mounts: [{ Type: 'bind', Source: own, Target: '/s' }] } } })
  t.regex((await docker.post('/services/create', spec('open'))).Warnings.join(), /gives full access/)
  await docker.post('/services/create', { ...spec('closed'), Labels })
  for (const replicas of [1, 0]) {
    const { Spec, Version } = await docker.get('/services/closed')
    await docker.post(`/services/closed/update?version=${Version.Index}`, { ...Spec,
      Mode: { Replicated: { Replicas: replicas } } })
    t.like(control.services.specsOf('closed').current.task, { dockerApi: 'read-only',
      mounts: [{ source: '/var/run/docker.sock' }] })
  }
})
