import test from 'ava'
import { until } from '../../base/until.test-kit.ts'
import { addWorker } from '../server/daemon.test-kit.ts'
import { dockerLab, filters, serveDocker, swarmLab } from './docker.test-kit.ts'

test('a network is created with its options, and unknown options are reported', async t => {
  const { docker } = await swarmLab(t)
  const { Id, Warning } = await docker.post('/networks/create', {
    Name: 'back', Driver: 'overlay', Labels: { a: 'b' }, Internal: true, ConfigFrom: null, CheckDuplicate: true,
    IPAM: { Driver: '', Options: {}, Config: [{ Subnet: 'fd00:9::/64' }, { Subnet: '10.9.0.0/24', Gateway: '10.9.0.9' }] },
    EnableIPv6: true,
    Options: { 'com.docker.network.driver.mtu': '1300', 'encrypted': 'yes', 'color': 'red' },
  })
  t.regex(Warning, /"color" is not supported/)
  t.like(await docker.get('/networks/back?scope=swarm'), { Id, Internal: true, Attachable: false, Mtu: 1300,
    IPAM: { Config: [{ Subnet: '10.9.0.0/24', Gateway: '10.9.0.9' }, { Subnet: 'fd00:9::/64', Gateway: 'fd00:9::9' }] },
    EnableIPv6: true, Options: { 'com.docker.network.driver.mtu': '1300', 'encrypted': 'yes', 'color': 'red' } })
  t.is((await docker.call('GET', '/networks/back?scope=local')).status, 404)
  t.is((await docker.call('POST', '/networks/create', { Name: 'back' })).status, 409)
  t.is((await docker.call('DELETE', `/networks/${Id}`)).status, 204)
})

test('fields that would have no effect are refused by name', async t => {
  const { docker } = await swarmLab(t)
  for (const field of [{ Driver: 'macvlan' }, { Scope: 'local', Driver: 'overlay' }, { EnableIPv4: false },
    { Driver: 'bridge', Options: { encrypted: '' } }, { Driver: 'bridge', Ingress: true },
    { Options: { 'com.docker.network.bridge.enable_icc': 'false' }, Driver: 'bridge' },
    { ConfigOnly: true }, { IPAM: { Config: [{ IPRange: '10.9.0.0/25' }] } }, { Options: { encrypted: 'maybe' } }]) {
    const { status, body } = await docker.call('POST', '/networks/create', { Name: 'back', ...field })
    t.is(status, 400)
    t.true(body.message.startsWith(Object.keys(field)[0]), body.message)
  }
})

test("Swarm's recipe replaces the ingress network, and its name becomes an alias", async t => {
  const { client, docker } = await swarmLab(t)
  const create = (Name: string, more = {}) => docker.call('POST', '/networks/create', { Name, Driver: 'overlay', ...more })
  await docker.delete('/networks/ingress')
  t.regex((await create('ingress')).body.message, /reserved.*specify --ingress/)
  t.is((await create('mynet', { Ingress: true })).status, 409)
  t.is((await create('my-ingress', { Ingress: true, Internal: true })).status, 400)
  t.regex((await create('small', { Ingress: true, IPAM: { Config: [{ Subnet: '10.11.0.0/30' }] } })).body.message, /too small/)
  const IPAM = { Config: [{ Subnet: '10.11.0.0/16', Gateway: '10.11.0.2' }] }
  const { body } = await create('my-ingress', { Ingress: true, Attachable: true, IPAM, Options: { 'com.docker.network.driver.mtu': '1200' } })
  t.regex(body.Warning, /never attachable/)
  t.regex(body.Warning, /always named "ingress"; "my-ingress" is an alias/)
  t.like(await docker.get('/networks/my-ingress'), { Id: body.Id, Name: 'ingress', Ingress: true, Mtu: 1200, IPAM })
  t.is((await create('my-ingress')).status, 409)
  t.regex((await create('second', { Ingress: true })).body.message, /first run `tapmesh network rm ingress`/)
  await docker.delete('/networks/my-ingress')
  t.like(await client.createNetwork({ name: 'ingress', ingress: true }), { ingress: true, labels: {}, attachable: false })
  await t.throwsAsync((await dockerLab(t)).client.createNetwork({ name: 'a', ingress: true }), { message: /tapmesh init/ })
})

test('networks are filtered, connected and pruned', async t => {
  const { client, docker } = await swarmLab(t)
  await docker.post('/networks/create', { Name: 'mynet2', Attachable: true, Labels: { a: 'b' } })
  await client.runTask({ name: 'web', networks: [{ network: 'mynet' }], command: ['sleep', '600'] })
  const names = async (wanted: object) => (await docker.get(`/networks?${filters(wanted)}`)).map((one: any) => one.Name).sort()
  t.deepEqual(await names({ scope: ['swarm'] }), ['mynet', 'mynet2'])
  t.deepEqual(await names({ name: ['^mynet$'] }), ['mynet'])
  t.deepEqual(await names({ name: ['y.*\\d'] }), ['mynet2'])
  t.deepEqual(await names({ label: ['a='] }), [])
  t.deepEqual(await names({ dangling: ['true'] }), ['mynet2'])
  await docker.post('/networks/mynet2/connect', { Container: 'web', EndpointConfig: { Aliases: null } })
  t.like(Object.values((await docker.get('/networks/mynet2')).Containers), [{ Name: 'web' }])
  t.is((await docker.call('DELETE', '/networks/mynet2')).status, 403)
  await docker.post('/networks/mynet2/disconnect', { Container: '/web', Force: false })
  t.deepEqual(await docker.post(`/networks/prune?${filters({ 'label!': ['a'] })}`), { NetworksDeleted: [] })
  t.deepEqual(await docker.post('/networks/prune'), { NetworksDeleted: ['mynet2'] })
})

test('a network can be removed and created again right after its service, as `docker stack` does', async t => {
  const { client, docker, processOf } = await swarmLab(t)
  // The process ignores this signal, and ends with its grace period.
  await client.createService({ name: 'web', image: 'web:1', networks: [{ network: 'mynet' }], stopSignal: 'SIGUSR1',
    stopGraceMs: 500 })
  await processOf('web.1')
  t.is((await docker.call('DELETE', '/networks/mynet')).status, 403)
  await docker.delete('/services/web')
  t.is((await docker.call('DELETE', '/networks/mynet')).status, 204)
  t.is((await docker.call('POST', '/networks/create', { Name: 'mynet' })).status, 201)
})

test('without a driver, a network is a bridge, except for clients other than Compose on a manager', async t => {
  const lab = await swarmLab(t)
  const worker = await serveDocker(t, await addWorker(t, lab))
  const create = async (docker: typeof worker, body: object) => {
    const { Driver, Scope } = await docker.get(`/networks/${(await docker.post('/networks/create', body)).Id}`)
    return `${Driver} ${Scope}`
  }
  t.is(await create(worker, { Name: 'a' }), 'bridge local')
  t.is(await create(lab.docker, { Name: 'a', Driver: 'bridge' }), 'bridge local')
  t.is(await create(lab.docker, { Name: 'b', Labels: { 'com.docker.compose.project': 'shop' } }), 'bridge local')
  t.is(await create(lab.docker, { Name: 'c' }), 'overlay swarm')
  t.is((await worker.call('POST', '/networks/create', { Name: 'd', Driver: 'overlay' })).status, 503)
  t.like(await lab.docker.get('/networks/c'), { Vni: 4098, IPAM: { Config: [{ Subnet: '10.0.2.0/24' }] } })
  t.like(await worker.get('/networks/a'), { IPAM: { Config: [{ Subnet: '172.26.0.0/22' }] } })
  t.is((await worker.get(`/networks?${filters({ type: ['custom'], driver: ['bridge'] })}`)).length, 1)
  t.deepEqual(await worker.post('/networks/prune'), { NetworksDeleted: ['a'] })
})

test('a bridge network allocates from its range, and has no VTEPs', async t => {
  const { client, docker } = await dockerLab(t)
  const pool = { Subnet: '172.28.0.0/16', IPRange: '172.28.5.0/30', Gateway: '172.28.5.1',
    AuxiliaryAddresses: { printer: '172.28.5.2' } }
  const create = (more: object) => docker.post('/networks/create', { Name: 'a', IPAM: { Config: [{ ...pool, ...more }] } })
  await t.throwsAsync(create({ IPRange: '172.29.0.0/24' }), { message: /400 address range .* is not in subnet/ })
  await t.throwsAsync(create({ AuxiliaryAddresses: { x: '10.0.0.1' } }), { message: /400 auxiliary address/ })
  t.regex((await create({ Color: 'red' })).Warning, /^IPAM.Config\[0\].Color is ignored/)
  t.deepEqual((await docker.get('/networks/a')).IPAM.Config, [pool])
  const run = async () => (await client.runTask({ networks: [{ network: 'a' }] })).endpoints[0]!.address
  t.deepEqual([await run(), await run()], ['172.28.5.0', '172.28.5.3'])
  await t.throwsAsync(run(), { message: /no available addresses in the range 172.28.5.0\/30/ })
  await client.addVtep({ address: '192.168.56.99' })
  t.deepEqual((await client.network('a')).vteps, [])
  await t.throwsAsync(client.addVtep({ address: '192.168.56.99', network: 'a' }), { message: /is a bridge network/ })
})

for (const Driver of ['bridge', 'overlay']) {
  test(`aliases and links resolve on a network with the ${Driver} driver`, async t => {
    const { client, docker } = await swarmLab(t)
    await docker.post('/networks/create', { Name: 'back', Driver, Attachable: true })
    const connect = async (name: string, EndpointConfig: object) => {
      await client.runTask({ name, networks: [{ network: 'mynet' }] })
      return docker.post('/networks/back/connect', { Container: name, EndpointConfig })
    }
    const count = async (task: string, name: string) => (await client.dnsWhy({ task, name })).answers.length
    await connect('a', { Aliases: ['DB', 'a'] })
    const { Warnings } = await connect('b', { Aliases: ['db'], Links: ['a:primary'], GwPriority: 1, IPAddress: '10.1.1.1' })
    t.deepEqual(Warnings.map((line: string) => line.split(' ')[0]), ['EndpointConfig.GwPriority', 'EndpointConfig.IPAddress'])
    await t.throwsAsync(connect('c', { Aliases: ['a b'] }), { message: /400 aliases/ })
    t.deepEqual([await count('a', 'db'), await count('b', 'db.back'), await count('c', 'db')], [2, 2, 0])
    t.deepEqual([await count('b', 'primary'), await count('a', 'primary')], [1, 0])
    await docker.post('/networks/back/disconnect', { Container: 'a' })
    t.is(await count('b', 'db'), 1)
  })
}

test('other nodes resolve an alias on an overlay network', async t => {
  const lab = await swarmLab(t)
  const { client } = await addWorker(t, lab)
  await lab.client.createNetwork({ name: 'first' })
  await lab.client.runTask({ name: 'a', networks: [{ network: 'first' }] })
  await lab.docker.post('/networks/mynet/connect', { Container: 'a', EndpointConfig: { Aliases: ['db'] } })
  await until(async () => (await client.dnsNames()).some(({ name }) => name === 'db'), 'the alias')
  t.like((await client.dnsWhy({ name: 'db' })).answers, [{ data: (await lab.client.task('a')).endpoints[1]!.address }])
})
