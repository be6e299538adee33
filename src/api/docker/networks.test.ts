import test from 'ava'
import { filters, swarmLab } from './docker.test-kit.ts'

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
  for (const field of [{ Driver: 'bridge' }, { Scope: 'local' }, { EnableIPv4: false }, { Ingress: true },
    { ConfigOnly: true }, { IPAM: { Config: [{ IPRange: '10.9.0.0/25' }] } }, { Options: { encrypted: 'maybe' } }]) {
    const { status, body } = await docker.call('POST', '/networks/create', { Name: 'back', ...field })
    t.is(status, 400)
    t.true(body.message.startsWith(Object.keys(field)[0]), body.message)
  }
})

test('networks are filtered, connected and pruned', async t => {
  const { client, docker } = await swarmLab(t)
  await docker.post('/networks/create', { Name: 'mynet2', Attachable: true, Labels: { a: 'b' } })
  await client.runTask({ name: 'web', networks: [{ network: 'mynet' }], command: ['sleep', '600'] })
  const names = async (wanted: object) => (await docker.get(`/networks?${filters(wanted)}`)).map((one: any) => one.Name).sort()
  t.deepEqual(await names({ scope: ['swarm'] }), ['mynet', 'mynet2'])
  t.deepEqual(await names({ name: ['^mynet$'] }), ['mynet'])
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
