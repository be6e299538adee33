// Networks that run out of addresses: what `doctor`, `join` and `status` report, and replacing the ingress subnet.
import test from 'ava'
import { sized } from '../../base/sizes.test-kit.ts'
import { until } from '../../base/until.test-kit.ts'
import { startNode, startTestDaemon, type TestDaemon } from './daemon.test-kit.ts'

const INGRESS = { name: 'ingress', ingress: true }
const WEB = { name: 'web', command: ['app'], ports: [{ published: 8080, target: 80 }] }

async function findings({ client }: TestDaemon, check: string): Promise<string[]> {
  const found = (await client.doctor()).checks.find(({ name }) => name === check)!.findings
  return found.map(({ node, text }) => `${node}: ${text}`)
}

const untilRunning = ({ client }: TestDaemon, count: number) =>
  until(async () => (await client.service('web')).running === count, `${count} tasks to run`)

test('doctor warns before a local network is full, within the range from which it allocates', async t => {
  const daemon = await startTestDaemon(t)
  await daemon.client.createNetwork({ name: 'small', subnet: '10.9.0.0/29' })
  await daemon.control.createNetwork({ name: 'ranged', subnet: '10.8.0.0/24', labels: {}, attachable: true,
    internal: false, bridge: { ipRange: '10.8.0.16/30' } })
  const run = (name: string) =>
    daemon.client.runTask({ name, command: ['app'], networks: [{ network: 'small' }, { network: 'ranged' }] })
  for (const name of ['a', 'b', 'c']) await run(name)
  t.deepEqual(await findings(daemon, 'subnets'), [])
  await run('d')
  t.deepEqual(await findings(daemon, 'subnets'), [
    'node1: network small (10.9.0.0/29) is nearly full: 4 of 5 addresses are in use',
    'node1: network ranged (10.8.0.16/30) is full: 4 of 4 addresses are in use',
  ])
})

test('an overlay allocates from its range, locally and in a cluster, and leaves other addresses for chosen VIPs', async t => {
  const daemon = await startTestDaemon(t)
  const { client } = daemon
  await client.createNetwork({ name: 'own', subnet: '10.8.0.0/24', ipRange: '10.8.0.64/26' })
  const { endpoints } = await client.runTask({ name: 'a', command: ['app'], networks: [{ network: 'own' }] })
  t.is(endpoints[0].address, '10.8.0.64')
  await client.initCluster({})
  for (const [wrong, message] of [[{}, /needs a subnet/], [{ subnet: '10.7.0.0/24' }, /is not in subnet/],
    [{ subnet: '10.9.0.0/24', ipRange: '10.9.0.0/31' }, /has no address/], [INGRESS, /whole subnet/]]) {
    await t.throwsAsync(client.createNetwork({ name: 'net', ipRange: '10.9.0.16/30', ...wrong }), { message })
  }
  const created = await client.createNetwork({ name: 'net', subnet: '10.9.0.0/24', ipRange: '10.9.0.17/30' })
  t.is(created.ipRange, '10.9.0.16/30')
  await client.createService({ name: 'web', command: ['app'], replicas: 4,
    networks: [{ network: 'net', address: '10.9.0.2' }] })
  await untilRunning(daemon, 4)
  t.deepEqual(await findings(daemon, 'subnets'), [
    'node1: network net (10.9.0.16/30) is full: 4 of 4 addresses are in use',
  ])
  await t.throwsAsync(client.setFeatureLevel({ max: 8 }), { message: /have an address range: net;/ })
})

test('a node that gets no ingress address reports that until the network is enlarged', async t => {
  const manager = await startTestDaemon(t)
  const { client } = manager
  await client.initCluster({})
  await client.createNetwork({ ...INGRESS, subnet: '10.11.0.0/29' })
  await client.createService({ ...WEB, replicas: 3 })
  await untilRunning(manager, 3)
  const worker = await startNode(t, 'node2')
  const { token } = await client.joinToken('worker')
  const { notices } = await worker.client.joinCluster({ token, seeds: [manager.address] })
  const fault = /this node serves no published port, because the ingress network \(10.11.0.0\/29\) has no free address/
  t.regex(String(notices), fault)
  t.regex(String((await worker.client.status()).cluster!.addressFaults), fault)
  t.regex(String(await findings(worker, 'status')), fault)
  t.deepEqual(await findings(manager, 'subnets'), ['node1: network ingress (10.11.0.0/29) is full: 5 of 5 addresses '
    + 'are in use, by nodes and by services with published ports and their tasks'])
  t.regex(String(await findings(manager, 'addresses')),
    /^node1: node node2 has no address on network ingress, so published ports are not served: no available addresses /)

  const { vips } = await client.service('web')
  await client.createNetwork({ ...INGRESS, replace: true, subnet: '10.11.0.0/24' })
  await until(async () => (await worker.client.status()).cluster!.addressFaults === undefined, 'an address for node2')
  t.is((await client.service('web')).vips[0]!.address, vips[0]!.address.replace('/29', '/24'))
  t.deepEqual(await findings(manager, 'subnets'), [])
})

test('replacing the ingress subnet keeps every other setting, and refuses what it cannot do', async t => {
  const daemon = await startTestDaemon(t)
  const { client } = daemon
  await client.initCluster({})
  await client.createNetwork({ name: 'other', subnet: '10.0.1.0/24' })
  await client.createNetwork({ name: 'edge', ingress: true, replace: true, subnet: '10.0.0.0/24', mtu: 1300,
    encrypted: true, labels: { team: 'blue' } })
  const before = await client.network('ingress')
  const replace = (spec: object) => client.createNetwork({ ...INGRESS, replace: true, subnet: '10.11.0.0/16', ...spec })
  const refusals: [object, RegExp][] = [
    [{ replace: false }, /already exists.*--replace/],
    [{ name: 'other', ingress: false }, /only the ingress network can be replaced/],
    [{ subnet: undefined }, /requires --subnet/],
    [{ subnet: '10.0.0.0/16' }, /overlaps network other/],
    [{ subnet: '10.11.0.0/25' }, /is smaller/],
    [{ gateway: '10.0.0.1' }, /not a host address/],
    [{ mtu: 1400 }, /cannot change the MTU/],
    [{ name: 'rim' }, /cannot change the name or labels/],
    [{ ipv6: true }, /cannot change the IPv6/],
    [{ defaultDeny: true }, /cannot change the access/],
  ]
  for (const [spec, message] of refusals) await t.throwsAsync(replace(spec), { message })
  await client.setFeatureLevel({ max: 8 })
  await t.throwsAsync(replace({}), { message: /needs feature level 9/ })
  await client.setFeatureLevel({ max: null })

  const replicas = sized(2, 100) // the allocator moves 64 leases at a time
  await client.createService({ ...WEB, replicas })
  await untilRunning(daemon, replicas)
  await replace({ name: 'edge', encrypted: true })
  const { createdAt, id, labels } = before
  t.like(await client.network('ingress'),
    { id, createdAt, labels, encrypted: true, mtu: 1300, subnet: '10.11.0.0/16', gateway: '10.11.0.1' })
  await until(async () => {
    const { endpoints } = await client.network('ingress')
    return endpoints.filter(({ address }) => address.startsWith('10.11.')).length === replicas
  }, 'the tasks to move')
  t.false(daemon.logged.some(line => line.includes('duplicate address')))
})

test('a task that waits for its predecessor while the ingress subnet is replaced starts in the new one', async t => {
  const daemon = await startTestDaemon(t)
  const { client } = daemon
  await client.initCluster({})
  await client.createService({ ...WEB, stopSignal: 'SIGUSR1' })
  const old = await daemon.processOf('web.1')
  await client.updateService('web', { envAdd: ['A=1'] })
  await until(() => old.signals.length > 0, 'the old task to be signalled')
  await client.createNetwork({ ...INGRESS, replace: true, subnet: '10.11.0.0/16' })
  const addresses = async (): Promise<string> =>
    String((await client.network('ingress')).endpoints.map(one => one.address))
  await until(async () => (await addresses()).startsWith('10.11.'), 'the old task to move')
  old.exit(0)
  const failures = (): string[] => daemon.logged.filter(line => line.includes('failed to start'))
  await until(async () => failures().length > 0 || await daemon.processOf('web.1') !== old, 'the new task')
  t.deepEqual(failures(), [])
  t.regex(await addresses(), /^10\.11\./)
})
