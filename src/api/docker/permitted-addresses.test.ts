// Permitted addresses through the APIs, and what the allocators do about them.
import test from 'ava'
import { ALIASES_BYTES_MAX } from '../../cluster/dns/endpoint-names.ts'
import { PERMITTED_BYTES_MAX, PERMITTED_LABEL } from '../../cluster/networks/permitted.ts'
import { VALUE_OCTETS_MAX } from '../../cluster/tables/rows.ts'
import { ANNOUNCED_LABELS_BYTES_MAX } from '../../daemon/network/policy-tables/labels.ts'
import { encodeRow, HOSTNAME_MAX } from '../../daemon/store/records/shapes.ts'
import { dockerLab, swarmLab } from './docker.test-kit.ts'

const command = ['sleep', '60']
const networks = [{ network: 'small' }]
const SMALL = { name: 'small', subnet: '10.9.0.0/29', ipv6: true, subnet6: 'fd00:9::/64' }

for (const [scope, makeLab] of [['local', dockerLab], ['cluster', swarmLab]] as const) {
  test(`a ${scope} network assigns no permitted address, not even to the task that lists it`, async t => {
    const { client } = await makeLab(t)
    await client.createNetwork(SMALL)
    const run = async (more: object = {}) => (await client.runTask({ networks, ...more })).endpoints[0]!.address
    t.is(await run({ name: 'a', permittedAddresses: ['10.9.0.2', '10.9.0.4/32', 'fd00:9::5', '0.0.0.0/0'] }),
      '10.9.0.3')
    t.is(await run(), '10.9.0.6')
    await t.throwsAsync(run(), { message: /no available addresses .* reserved as permitted addresses/ })
    const named = { networks: [{ network: 'small', address: '10.9.0.4' }] }
    await t.throwsAsync(run(named), { message: /10\.9\.0\.4 is reserved as a permitted address/ })
    await client.removeTask('a', true)
    t.is(await run(named), '10.9.0.4')
  })
}

test('a service reserves its addresses without tasks, and Docker clients see and change them as a label', async t => {
  const { client, docker } = await swarmLab(t)
  await client.createNetwork(SMALL)
  await client.createService({ name: 'lb', command, networks, replicas: 0, permittedAddresses: ['10.9.0.2/31'] })
  const { address } = (await client.runTask({ networks })).endpoints[0]!
  t.regex(address, /^10\.9\.0\.[45]$/)
  const { Spec, Version } = await docker.get('/services/lb')
  t.deepEqual(Spec.Labels, { [PERMITTED_LABEL]: '10.9.0.2/31' })
  await docker.post(`/services/lb/update?version=${Version.Index}`,
    { ...Spec, Labels: { [PERMITTED_LABEL]: '10.9.0.6, fd00:7::1' } })
  await client.updateService('lb', { permittedAddressesAdd: ['192.168.7.0/24'],
    permittedAddressesRemove: ['FD00:7::1/128'] })
  t.like((await client.service('lb')).spec, { task: { permittedAddresses: ['10.9.0.6', '192.168.7.0/24'] } })
  await t.notThrowsAsync(client.runTask({ networks: [{ network: 'small', address: '10.9.0.2' }] }))

  const many = (third: number) => Array.from({ length: 30 }, (_, n) => `10.8.${third}.${n}`)
  await client.updateService('lb', { permittedAddressesAdd: many(1) })
  await t.throwsAsync(client.updateService('lb', { permittedAddressesAdd: many(2) }), {
    message: /must fit in 512 bytes/,
  })
})

test('a container has them as a label, and a label that would have no effect is refused', async t => {
  const { client, control, docker } = await swarmLab(t)
  const Labels = { [PERMITTED_LABEL]: '10.9.0.2, 10.9.0.4/32', tier: 'a' }
  await control.tasks.images.pull('app:1')
  await docker.post('/containers/create?name=c', { Image: 'app:1', Labels })
  t.like(await client.task('c'), { permittedAddresses: ['10.9.0.2', '10.9.0.4'] })
  t.deepEqual((await docker.get('/containers/c/json')).Config.Labels, Labels)
  const refused = await docker.call('POST', '/containers/create', { Image: 'app:1',
    Labels: { [PERMITTED_LABEL]: 'all' } })
  t.like(refused, { status: 400, body: { message: `label ${PERMITTED_LABEL}: "all" must be an IP address or a prefix, `
    + 'such as 10.0.1.200 or 192.168.7.0/24' } })
  const message = /applies only as a service label/
  await t.throwsAsync(client.runTask({ networks: [{ network: 'mynet' }], labels: Labels }), { message })
  await t.throwsAsync(client.createService({ command, containerLabels: Labels }), { message })
  await t.throwsAsync(
    client.createService({ command, networks: [{ network: 'host' }], permittedAddresses: ['10.9.0.2'] }),
    { message: /host network .* remove its permitted addresses/ },
  )
})

test('a cluster network needs feature level 5 for them', async t => {
  const { client, control } = await swarmLab(t)
  await control.services.setMaxLevel(3)
  const request = { command, networks: [{ network: 'mynet' }], permittedAddresses: ['10.9.0.2'] }
  await t.throwsAsync(client.runTask(request), {
    message: /permitted address on network "mynet" needs feature level 5/,
  })
  await t.throwsAsync(client.createService(request), { message: /needs feature level 5/ })
})

test('the largest list fits in the row of an endpoint with the most labels and aliases', t => {
  const text = (length: number): string => 'x'.repeat(length)
  const row = { network: text(25), address: text(15), mac: text(17), task: text(63), taskId: text(64),
    hostname: text(HOSTNAME_MAX), interface: text(15), promiscuous: false, noIpv6: true,
    labels: text(ANNOUNCED_LABELS_BYTES_MAX), aliases: text(ALIASES_BYTES_MAX), permitted: text(PERMITTED_BYTES_MAX) }
  t.true(encodeRow(row).length <= VALUE_OCTETS_MAX)
})
