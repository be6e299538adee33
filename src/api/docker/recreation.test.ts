// What `inspect` returns, `create` accepts. Watchtower and Portainer recreate containers in this way.
import assert from 'node:assert/strict'
import test from 'ava'
import fc from '../../base/fast-check.test-kit.ts'
import { isEmpty } from '../options/codecs.ts'
import { type DockerClient, swarmLab } from './docker.test-kit.ts'

const some = <T>(...values: T[]) => fc.constantFrom(...values)
const partly = (model: Record<string, fc.Arbitrary<unknown>>) =>
  fc.record(model, { requiredKeys: [], noNullPrototype: true })

const endpoint = (address: string) =>
  partly({
    Aliases: fc.subarray(['db', 'cache']),
    IPAMConfig: some({ IPv4Address: address }),
    Links: some(['other:alias']),
    DriverOpts: some({ 'com.docker.network.endpoint.ifname': `lan${address.split('.')[1]}` }),
  })

const networking = fc.oneof(
  some<object>({}, { mode: 'bridge' }, { mode: 'none' }, { mode: 'host' }, { mode: 'near' }),
  fc.record({ mode: some('near', 'far'),
    endpoints: partly({ near: endpoint('10.8.0.9'), far: endpoint('10.9.0.9') }) }),
)

const config = partly({
  Cmd: some([], ['a', 'b c']),
  Entrypoint: some(['app'], ['/bin/app', '-v']),
  Env: fc.subarray(['A=1', 'B=', 'UNSET']),
  Hostname: some('db.example'),
  Domainname: some('example'),
  User: some('0', '33:33'),
  WorkingDir: some('/', '/bin'),
  Labels: some({}, { a: 'b' }, { 'tapmesh.permitted-addresses': '10.8.0.200' }),
  OpenStdin: fc.boolean(),
  StdinOnce: fc.boolean(),
  AttachStdout: fc.boolean(),
  ExposedPorts: some({ '53/udp': {} }),
  Volumes: some({ '/anon': {} }),
  StopSignal: some('SIGINT', '3'),
  StopTimeout: some(0, 7, -1),
  Healthcheck: some({ Test: ['NONE'] }, { Test: ['CMD-SHELL', 'app'] }, { Test: ['CMD', 'app'], Interval: 5e9,
    Retries: 2 }),
})

const hostConfig = partly({
  Binds: fc.subarray(['data:/data', '/usr:/host:ro']),
  Tmpfs: some({ '/tmp': 'size=1m' }),
  ShmSize: some(1 << 20),
  Mounts: some([{ Type: 'volume', Source: 'more', Target: '/more', ReadOnly: true }], [{ Type: 'tmpfs',
    Target: '/mem' }]),
  PortBindings: some({ '80/tcp': [{ HostIp: '127.0.0.1', HostPort: '8080' }] }, { '80/tcp': [{}] }),
  PublishAllPorts: fc.boolean(),
  RestartPolicy: some({ Name: 'always' }, { Name: 'on-failure', MaximumRetryCount: 2 }),
  Memory: some(0, 64 << 20),
  CpuQuota: some(50_000),
  PidsLimit: some(-1, 99),
  CpuShares: some(512),
  CapAdd: some(['NET_ADMIN']),
  CapDrop: some(['ALL'], ['CAP_CHOWN']),
  Init: fc.boolean(),
  ReadonlyRootfs: fc.boolean(),
  Dns: some(['10.1.1.1']),
  DnsSearch: some(['example']),
  DnsOptions: some(['ndots:2']),
  ExtraHosts: some(['a:10.2.2.2']),
  GroupAdd: some(['7']),
  Ulimits: some([{ Name: 'nofile', Soft: 100, Hard: 200 }]),
  SecurityOpt: some(['no-new-privileges']),
  Sysctls: some({ 'kernel.shmmax': '1000000' }),
  LogConfig: some({ Type: 'none' }, { Type: 'local' }, { Type: 'json-file', Config: { 'max-size': '1m' } }),
})

const updates = some(undefined, undefined, { NanoCpus: 25e7 }, { CpuQuota: 20_000 }, { Memory: 96 << 20,
  PidsLimit: 50 },
  { RestartPolicy: { Name: 'unless-stopped' } })

/** IDs, times, the process and its health, and the names of anonymous volumes. */
function withoutIdentity(object: object): unknown {
  return JSON.parse(
    JSON.stringify(object,
      (key, value) => ['Pid', 'pid', 'Health', 'SandboxKey'].includes(key) ? Boolean(value) : value)
      .replaceAll(/\b[0-9a-f]{64}\b|\b20\d\d-\d\d-\d\dT[\d:.]+Z/g, '*'),
  )
}

/** Addresses that the user did not choose. */
const withoutAddresses = (object: unknown): unknown =>
  JSON.parse(
    JSON.stringify(object,
      (key, value) =>
        ['IPAddress', 'MacAddress', 'address', 'ipv6', 'mac', 'portId', 'slot', 'cgroups'].includes(key) ? value !== ''
          : value),
  )

test('a container that is created from an inspection has the same inspection and the same options', async t => {
  const { client, control, docker } = await swarmLab(t)
  await control.tasks.images.pull('app:1')
  await docker.post('/networks/create', { Name: 'near', Driver: 'bridge',
    IPAM: { Config: [{ Subnet: '10.8.0.0/24' }] } })
  await docker.post('/networks/create', { Name: 'far', Attachable: true,
    IPAM: { Config: [{ Subnet: '10.9.0.0/24' }] } })
  const cycle = async (body: object, isStarted: boolean, update?: object) => {
    const { Warnings } = await docker.post('/containers/create?name=c', body)
    try {
      if (isStarted) await docker.post('/containers/c/start')
      if (update !== undefined) await docker.post('/containers/c/update', update)
      const inspection = await docker.get('/containers/c/json')
      const { appliedSettings: _addresses, container, ...record } = control.tasks.find('c')
      const { config: _, hostConfig: __, ...settings } = container!
      // The old container's default hostname is now a given one.
      const effect = { ...record, ...settings, hostname: (await client.task('c')).hostname,
        endpoints: (await client.task('c')).endpoints }
      const given = Object.entries(effect).filter(([, value]) => !isEmpty(value))
      return { inspection, Warnings,
        shown: withoutAddresses(withoutIdentity({ inspection, ...Object.fromEntries(given) })) }
    } finally {
      await docker.delete('/containers/c?force=1&v=1')
    }
  }
  await fc.assert(
    fc.property(config, hostConfig, networking, fc.boolean(), updates,
      async (Config, host, net: any, isStarted, update) => {
        fc.pre(net.mode !== 'host' || !JSON.stringify(Config).includes('permitted'))
        const first = await cycle({ Image: 'app:1', ...Config, HostConfig: { ...host, NetworkMode: net.mode },
          NetworkingConfig: { EndpointsConfig: net.endpoints } }, isStarted, update)
        const { Config: shown, HostConfig, NetworkSettings: { Networks } } = first.inspection
        const second = await cycle({ ...shown, HostConfig, NetworkingConfig: { EndpointsConfig: Networks } }, isStarted)
        assert.deepEqual(second.shown, first.shown)
        assert.deepEqual(second.Warnings.filter((one: string) => !first.Warnings.includes(one)), [])
      }),
    { numRuns: 25, endOnFailure: true },
  )
  t.pass()
})

/** @returns the inspections before and after, and the response to the second creation */
async function recreate(docker: DockerClient, kind: string, name: string) {
  const before = await docker.get(`/${kind}/${name}`)
  await docker.delete(`/${kind}/${name}`)
  const response = await docker.post(`/${kind}/create`, before)
  const [first, second] = [before, await docker.get(`/${kind}/${name}`)]
    .map(one => ({ ...one, Id: '', Created: '', CreatedAt: '' }))
  return { first, second, response }
}

test('a network that is created from an inspection is the same', async t => {
  const { client, docker } = await swarmLab(t)
  const pool = { Subnet: '10.8.0.0/24', Gateway: '10.8.0.7' }
  for (const create of [
    ...[
      { Driver: 'bridge' },
      { Driver: 'bridge', Internal: true, Labels: { a: 'b' }, Options: { 'com.docker.network.driver.mtu': '1300' },
        IPAM: { Config: [{ ...pool, IPRange: '10.8.0.128/25', AuxiliaryAddresses: { a: '10.8.0.9' } }] } },
      { Driver: 'overlay', Attachable: true, EnableIPv6: true, IPAM: { Config: [pool] } },
      { Driver: 'overlay', Options: { 'default-deny': '', 'com.docker.network.driver.overlay.vxlanid_list': '5000' } },
    ].map(body => () => docker.post('/networks/create', { Name: 'n', ...body })),
    () => client.createNetwork({ name: 'n', mtu: 1200, internal: true }),
  ]) {
    await create()
    const { first, response, second } = await recreate(docker, 'networks', 'n')
    t.deepEqual([second, response.Warning], [first, ''])
    await docker.delete('/networks/n')
  }
})

test('a volume that is created from an inspection has its driver options', async t => {
  const { docker } = await swarmLab(t)
  for (const DriverOpts of [{}, { type: 'nfs', device: ':/export', o: 'addr=10.1.1.1' }]) {
    await docker.post('/volumes/create', { Name: 'v', Labels: { a: 'b' }, DriverOpts })
    const { first, second } = await recreate(docker, 'volumes', 'v')
    t.deepEqual(second, first)
    await docker.delete('/volumes/v')
  }
})

test('a MAC address that the container would not get is refused', async t => {
  const { control, docker } = await swarmLab(t)
  await control.tasks.images.pull('app:1')
  for (const copied of [{}, { NetworkID: 'any', IPAddress: '10.0.1.2' }]) {
    const NetworkingConfig = { EndpointsConfig: { mynet: { ...copied, MacAddress: '06:00:00:00:00:01' } } }
    await t.throwsAsync(docker.post('/containers/create', { Image: 'app:1', NetworkingConfig }), {
      message: /MacAddress/,
    })
  }
})

test('a container survives the calls of Watchtower, which connects its networks one by one', async t => {
  const { control, docker } = await swarmLab(t)
  await control.tasks.images.pull('app:1')
  await docker.post('/networks/create', { Name: 'back', Driver: 'bridge' })
  const EndpointsConfig = { back: { Aliases: ['db'] }, mynet: { Aliases: ['api'] } }
  for (const [NetworkMode, endpoints] of [['back', EndpointsConfig], ['default', {}], ['none', {}]] as const) {
    const create = (EndpointsConfig: object) =>
      docker.post('/containers/create?name=c', { Image: 'app:1', HostConfig: { NetworkMode },
        NetworkingConfig: { EndpointsConfig } })
    const networks = async () => (await docker.get('/containers/c/json')).NetworkSettings.Networks
    await create(endpoints)
    const before = await networks()
    await docker.delete('/containers/c')
    const last = Object.keys(before).at(-1)!
    await create({ [last]: before[last] })
    await docker.post(`/networks/${last}/disconnect`, { Container: 'c', Force: true })
    if (last === 'bridge') t.deepEqual(await networks(), {})
    for (const [name, EndpointConfig] of Object.entries(before)) {
      await docker.post(`/networks/${name}/connect`, { Container: 'c', EndpointConfig })
    }
    const withoutNames = (all: object) =>
      JSON.parse(JSON.stringify(all, (key, value) => key === 'DNSNames' ? undefined : value))
    t.deepEqual(withoutNames(await networks()), withoutNames(before))
    await docker.delete('/containers/c')
  }
})
