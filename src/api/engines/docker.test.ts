// The Docker Engine driver, call by call, against a stub daemon that only records requests.
import test from 'ava'
import { ConflictError } from '../../base/errors.ts'
import type { NetworkView } from '../../daemon/network/networks/views.ts'
import { type DockerDriver, makeDockerDriver } from './docker.ts'

const NETWORK = 'a1'.repeat(32)
const ENDPOINT = 'b2'.repeat(32)
const MYNET = { id: 'n1', name: 'mynet', subnet: '10.0.1.0/24', gateway: '10.0.1.1', internal: false } as NetworkView
const POOL = 'mynet/10.0.1.0/24'

function makeDriver(networks = [MYNET]): { driver: DockerDriver; asked: string[] } {
  const asked: string[] = []
  const note = (...words: unknown[]): void => void asked.push(words.map(String).join(' '))
  const driver = makeDockerDriver({
    networks: () => networks,
    hold: async (network, address = '10.0.1.5', isReserved) => {
      if (address === '10.0.1.66') throw new ConflictError('10.0.1.66 is in use')
      note('hold', network, address, isReserved)
      return address
    },
    release: async (...words) => note('release', ...words),
    claim: async (...words) => {
      note('claim', ...words)
      return '02:42:0a:00:01:05'
    },
    handOver: async (...words) => {
      note('handOver', ...words)
      return { device: 'tmdb2b2b2b2b2b2', isInternal: false }
    },
    leave: async id => note('leave', id),
    remove: async id => note('remove', id),
    nameOf: async () => 'web',
  })
  return { driver, asked }
}

test('the lifecycle of a network and a container', async t => {
  const { asked, driver } = makeDriver()
  const both = { NetworkID: NETWORK, EndpointID: ENDPOINT }
  const steps: [call: string, body: object, answer: object][] = [
    ['Plugin.Activate', {}, { Implements: ['NetworkDriver', 'IpamDriver'] }],
    ['NetworkDriver.GetCapabilities', {}, { Scope: 'local', ConnectivityScope: 'global' }],
    ['IpamDriver.RequestPool', { AddressSpace: 'tapmesh', Pool: '', SubPool: '', Options: { network: 'mynet' }, V6: false },
      { PoolID: POOL, Pool: '10.0.1.0/24', Data: {} }],
    ['IpamDriver.RequestAddress', { PoolID: POOL, Address: '', Options: { RequestAddressType: 'com.docker.network.gateway' } },
      { Address: '10.0.1.1/24', Data: {} }],
    // --aux-address
    ['IpamDriver.RequestAddress', { PoolID: POOL, Address: '10.0.1.9', Options: null }, { Address: '10.0.1.9/24', Data: {} }],
    ['NetworkDriver.CreateNetwork', { NetworkID: NETWORK, Options: {}, IPv6Data: null,
      IPv4Data: [{ AddressSpace: 'tapmesh', Pool: '10.0.1.0/24', Gateway: '10.0.1.1/24' }] }, {}],
    ['IpamDriver.RequestAddress', { PoolID: POOL, Address: '', Options: null }, { Address: '10.0.1.5/24', Data: {} }],
    ['NetworkDriver.CreateEndpoint', { ...both, Interface: { Address: '10.0.1.5/24', AddressIPv6: '', MacAddress: '' } },
      { Interface: { MacAddress: '02:42:0a:00:01:05' } }],
    ['NetworkDriver.Join', { ...both, SandboxKey: '/var/run/docker/netns/b2' },
      { InterfaceName: { SrcName: 'tmdb2b2b2b2b2b2', DstPrefix: 'eth' }, DisableGatewayService: false }],
    ['NetworkDriver.EndpointOperInfo', both, { Value: {} }],
    ['NetworkDriver.Leave', both, {}],
    ['NetworkDriver.DeleteEndpoint', both, {}],
    ['IpamDriver.ReleaseAddress', { PoolID: POOL, Address: '10.0.1.5' }, {}],
    ['IpamDriver.ReleasePool', { PoolID: POOL }, {}],
    ['NetworkDriver.DeleteNetwork', { NetworkID: NETWORK }, {}],
  ]
  for (const [call, body, answer] of steps) t.deepEqual(await driver(call, body), answer, call)
  t.deepEqual(asked, ['hold mynet 10.0.1.9 true', 'hold mynet 10.0.1.5 false', `claim ${ENDPOINT} 10.0.1.5`,
    `handOver ${ENDPOINT} /var/run/docker/netns/b2 web`, `leave ${ENDPOINT}`, `remove ${ENDPOINT}`, 'release mynet 10.0.1.5'])
  t.is(await driver('NetworkDriver.Fly', {}), undefined)
  t.is(await driver('constructor', {}), undefined)
})

const data = (Pool: string, AddressSpace = 'tapmesh') => ({ AddressSpace, Pool })
const refusals: [what: string, call: string, body: unknown, message: RegExp][] = [
  ['a body that is no object', 'NetworkDriver.Leave', 7, /^NetworkDriver\.Leave: /],
  ['a call without its body', 'NetworkDriver.Leave', {}, /restarted during the request; try again/],
  ['an id that is none', 'NetworkDriver.Leave', { NetworkID: NETWORK, EndpointID: '../x' },
    /EndpointID: must be a Docker ID/],
  ['a path that is none', 'NetworkDriver.Join', { NetworkID: NETWORK, EndpointID: ENDPOINT, SandboxKey: 'x' }, /SandboxKey/],
  ['a text without end', 'IpamDriver.ReleasePool', { PoolID: 'x'.repeat(5000) }, /PoolID/],
  ['an address that is none', 'IpamDriver.RequestAddress', { PoolID: POOL, Address: '10.0.1' }, /IPv4 address/],
  ['IPv6', 'IpamDriver.RequestPool', { V6: true, Options: { network: 'mynet' } }, /remove --ipv6/],
  ['a range', 'IpamDriver.RequestPool', { SubPool: '10.0.1.64/26' }, /remove --ip-range/],
  ['no network', 'IpamDriver.RequestPool', {}, /no tapmesh network specified; specify --ipam-opt network=NAME/],
  ['an unknown network', 'IpamDriver.RequestPool', { Options: { network: 'other' } }, /network "other" not found/],
  ['an unknown subnet', 'IpamDriver.RequestPool', { Pool: '10.9.0.0/24' }, /has subnet 10\.9\.0\.0\/24/],
  ['another subnet', 'IpamDriver.RequestPool', { Pool: '10.9.0.0/24', Options: { network: 'mynet' } },
    /has subnet 10\.0\.1\.0\/24, not/],
  ['a pool of before', 'IpamDriver.RequestAddress', { PoolID: 'gone/10.0.1.0/24' },
    /network "gone" .* no longer exists/],
  ['another gateway', 'IpamDriver.RequestAddress', { PoolID: POOL, Address: '10.0.1.9',
    Options: { RequestAddressType: 'com.docker.network.gateway' } }, /remove --gateway/],
  ['an address in use', 'IpamDriver.RequestAddress', { PoolID: POOL, Address: '10.0.1.66' }, /in use/],
  ['addresses of Docker', 'NetworkDriver.CreateNetwork', { NetworkID: NETWORK, IPv4Data: [data('172.18.0.0/16', 'LocalDefault')] },
    /add --ipam-driver tapmesh/],
  ['no list of addresses', 'NetworkDriver.CreateNetwork', { NetworkID: NETWORK }, /add --ipam-driver tapmesh/],
  ['two subnets', 'NetworkDriver.CreateNetwork', { NetworkID: NETWORK, IPv4Data: [data('10.0.1.0/24'), data('10.0.3.0/24')] },
    /one subnet/],
  ['a MAC', 'NetworkDriver.CreateEndpoint', { NetworkID: NETWORK, EndpointID: ENDPOINT,
    Interface: { Address: '10.0.1.5/24', MacAddress: '02:00:00:00:00:01' } }, /remove --mac-address/],
]
for (const [what, call, body, message] of refusals) {
  test(`refused: ${what}`, async t => {
    await t.throwsAsync(makeDriver().driver(call, body), { message })
  })
}

test('releasing an address of a removed network succeeds', async t => {
  const { asked, driver } = makeDriver([])
  t.deepEqual(await driver('IpamDriver.ReleaseAddress', { PoolID: POOL, Address: '10.0.1.5' }), {})
  t.deepEqual(asked, [])
})

test('containers that start at once get IPv6 addresses that match their IPv4 addresses', async t => {
  const { driver } = makeDriver([{ ...MYNET, subnet6: 'fd00:1::/64' }])
  const ask = (PoolID: string, Address = '') => driver('IpamDriver.RequestAddress', { PoolID, Address })
  const start = async (ipv4: string, ipv6?: string) => ask(POOL, ipv4).then(() => ask('mynet/fd00:1::/64', ipv6))
  t.like(await Promise.all([start('10.0.1.7'), start('10.0.1.10'), start('10.0.1.11', 'fd00:1::b')]),
    [{ Address: 'fd00:1::7/64' }, { Address: 'fd00:1::a/64' }, { Address: 'fd00:1::b/64' }])
  await t.throwsAsync(start('10.0.1.12', 'fd00:1::20'), { message: /add --ip 10\.0\.1\.32$/ })
  await t.throwsAsync(start('10.0.1.66'), { message: /in use/ })
  t.like(await start('10.0.1.13'), { Address: 'fd00:1::d/64' })
})
