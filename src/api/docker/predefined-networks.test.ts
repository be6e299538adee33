// The networks that Docker's clients find without creating them.
import { text } from 'node:stream/consumers'
import test, { type ExecutionContext } from 'ava'
import { type DockerClient, dockerLab, filters } from './docker.test-kit.ts'

const namesOf = async (docker: DockerClient, wanted = {}): Promise<string[]> =>
  (await docker.get(`/networks?${filters(wanted)}`)).map((one: { Name: string }) => one.Name).sort()
const subnetOf = async (docker: DockerClient, name: string) =>
  (await docker.get(`/networks/${name}`)).IPAM.Config[0].Subnet
const poolOf = (Subnet: string) => ({ Config: [{ Subnet }] })
const publish = (docker: DockerClient) =>
  docker.post('/services/create', { Name: 'web', TaskTemplate: { ContainerSpec: { Image: 'web:1' } },
    EndpointSpec: { Ports: [{ PublishedPort: 8080, TargetPort: 80 }] } })

async function newSwarm(t: ExecutionContext) {
  const lab = await dockerLab(t)
  await lab.docker.post('/swarm/init', {})
  return lab
}

test('a new swarm has four networks, which are found by name and ID, and are never pruned', async t => {
  const { docker } = await newSwarm(t)
  t.deepEqual(await docker.post('/networks/prune'), { NetworksDeleted: [] })
  t.deepEqual(await namesOf(docker), ['bridge', 'host', 'ingress', 'none'])
  for (const { Driver, Id, Name, Scope } of await docker.get('/networks')) {
    for (const which of [Name, Id, Id.slice(0, 12)])
      t.like(await docker.get(`/networks/${which}`), { Driver, Id, Name, Scope })
  }
  t.deepEqual(await namesOf(docker, { type: ['builtin'] }), ['bridge', 'host', 'none'])
  t.deepEqual(await namesOf(docker, { scope: ['swarm'] }), ['ingress'])
  t.deepEqual(await namesOf(docker, { driver: ['null'] }), ['none'])
  t.deepEqual(await namesOf(docker, { dangling: ['true'] }), [])
  for (const name of ['bridge', 'none']) t.is((await docker.call('DELETE', `/networks/${name}`)).status, 403)
  t.is((await docker.call('GET', '/networks/none?scope=swarm')).status, 404)
})

test('"bridge" and "none" have the containers that name them', async t => {
  const { docker } = await dockerLab(t)
  await docker.open('POST', '/images/create?fromImage=web:1').then(text)
  for (const name of ['bridge', 'none']) {
    const { Id } = await docker.post(`/containers/create?name=on-${name}`, { Image: 'web:1',
      HostConfig: { NetworkMode: name } })
    await docker.post(`/containers/${Id}/start`)
    const { NetworkID } = (await docker.get(`/containers/${Id}/json`)).NetworkSettings.Networks[name]
    const { Containers, Name } = await docker.get(`/networks/${NetworkID}`)
    t.is(Name, name)
    t.deepEqual(Object.keys(Containers), [Id])
  }
})

test('a container can specify them by the IDs that are listed', async t => {
  const { docker } = await dockerLab(t)
  await docker.open('POST', '/images/create?fromImage=web:1').then(text)
  for (const name of ['bridge', 'host', 'none']) {
    const { Id } = await docker.get(`/networks/${name}`)
    for (const NetworkMode of [Id, Id.slice(0, 12)]) {
      const container = await docker.post('/containers/create', { Image: 'web:1', HostConfig: { NetworkMode } })
      t.deepEqual(Object.keys((await docker.get(`/containers/${container.Id}/json`)).NetworkSettings.Networks), [name])
    }
  }
})

test('a name such as "bridge0" is not a short ID', async t => {
  const { docker } = await dockerLab(t)
  for (const name of ['bridge0', 'host0', 'none0']) t.is((await docker.call('GET', `/networks/${name}`)).status, 404)
})

test('the first published port gets the ingress network that was shown, which then stays', async t => {
  const { docker } = await newSwarm(t)
  const { Created, Id, IPAM } = await docker.get('/networks/ingress')
  await publish(docker)
  t.like(await docker.get('/networks/ingress'), { Created, Id, IPAM })
  for (const more of [{ Ingress: true }, { IPAM: poolOf('10.0.0.0/16') }]) {
    t.is((await docker.call('POST', '/networks/create', { Name: 'other', ...more })).status, 409)
  }
})

for (const isRemoved of [false, true]) {
  test(`a user's ingress network replaces that of a new swarm ${isRemoved ? 'after' : 'without'} its removal`, async t => {
    const { docker } = await newSwarm(t)
    if (isRemoved) await docker.delete('/networks/ingress')
    t.is((await namesOf(docker)).includes('ingress'), !isRemoved)
    t.is((await docker.call('POST', '/networks/create', { Name: 'ingress' })).status, 409)
    const own = { Name: 'mine', Ingress: true, IPAM: poolOf('10.0.0.0/16'), Options: { encrypted: '' } }
    await docker.post('/networks/create', own)
    t.is((await docker.call('POST', '/networks/create', own)).status, 409)
    await publish(docker)
    t.like(await docker.get('/networks/ingress'), { IPAM: own.IPAM, Options: own.Options })
  })
}

for (const Driver of ['overlay', 'bridge']) {
  test(`a network with the ${Driver} driver can take the subnet of the unused ingress network`, async t => {
    const { docker } = await newSwarm(t)
    await docker.post('/networks/create', { Name: 'mine', Driver, IPAM: poolOf('10.0.0.0/16') })
    await publish(docker)
    t.deepEqual([await subnetOf(docker, 'mine'), await subnetOf(docker, 'ingress')], ['10.0.0.0/16', '10.1.0.0/24'])
  })
}

test('a network that already has a predefined name hides the predefined one', async t => {
  const { control, docker } = await newSwarm(t)
  const [ingress] = control.networks()
  const networks = () => ['bridge', 'host', 'none'].map(name => ({ ...ingress!, name, id: `own-${name}` }))
  Object.assign(control, { networks, network: (which: string) => networks().find(({ name }) => name === which) })
  t.deepEqual(await namesOf(docker), ['bridge', 'host', 'none'])
  for (const { id, name } of networks()) t.is((await docker.get(`/networks/${name}`)).Id, id)
})
