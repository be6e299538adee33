// The reconciler with the plans of the features, on a model of the kernel.
import { setImmediate as nextTurn } from 'node:timers/promises'
import test from 'ava'
import { EXPOSED, ModelHost, NOTHING, PORTS, simulateHost, WEB } from './host-plans.test-kit.ts'
import { NOTIFICATION_GAP_MS } from './host/reconciler.ts'

const PUBLISHED = { ...NOTHING, ports: [WEB] }
const lines = (host: ModelHost, pattern: RegExp) => host.kernel.describe().filter(line => pattern.test(line))
const FORWARDING = /^sysctl ipv.\.(?!tm)[^.]+\.(?:force_)?forwarding=1/

test('random histories end in the desired state, and never forward without a filter', async t => {
  for (let seed = 1; seed <= 10; seed++) await t.notThrowsAsync(simulateHost(seed))
})

test('a published port changes no routing rule, and enables forwarding only on the uplinks', async t => {
  const host = new ModelHost()
  const rules = lines(host, /^rule/)
  await host.apply(PUBLISHED)
  t.deepEqual(lines(host, /^rule/), rules)
  t.deepEqual(lines(host, FORWARDING), ['sysctl ipv4.eth0.forwarding=1', 'sysctl ipv6.eth0.force_forwarding=1'])
})

test('a port on loopback needs no forwarding', async t => {
  const host = new ModelHost()
  await host.apply({ ...NOTHING, ports: [{ ...WEB, hostIp: '127.0.0.1' }] })
  t.deepEqual(lines(host, FORWARDING), [])
})

test('a program that makes the host a router ends the limit, and keeps its setting', async t => {
  const host = new ModelHost('ipv4')
  await host.apply(PUBLISHED)
  host.kernel.setSysctl(['ipv4', 'conf', 'all', 'forwarding'], 1)
  await host.apply()
  t.deepEqual([...host.kernel.nft.keys()], ['ip tapmesh_ports'])
  await host.apply(NOTHING)
  t.true(lines(host, FORWARDING).includes('sysctl ipv4.eth0.forwarding=1'))
})

test('before Linux 6.17, a later bridge keeps its IPv6, also after the last port', async t => {
  const host = new ModelHost('6.1')
  host.kernel.addLink('br0', 'bridge', ['fd00:1::1/64'])
  await host.apply(PUBLISHED)
  host.kernel.addLink('podman1', 'bridge', ['fd00:2::1/64'])
  host.kernel.addLink('wg0', 'wireguard', ['fd00:3::1/64'])
  await host.apply()
  const drop = JSON.stringify(host.kernel.nft.get('ip6 tapmesh_forward').rules.at(-1))
  t.deepEqual([...new Set(drop.match(/br0|podman1|wg0/g))], ['podman1'])
  await host.apply(NOTHING)
  t.deepEqual(lines(host, FORWARDING), ['sysctl ipv6.all.forwarding=1'])
  t.is(host.kernel.nft.size, 0)
})

test('an uplink stays filtered when it is renamed, and gets its setting back', async t => {
  const host = new ModelHost()
  await host.apply(PUBLISHED)
  host.restart()
  host.kernel.rename('eth0', 'wan.100')
  await host.apply()
  t.deepEqual(host.unfiltered(), [])
  await host.apply(NOTHING)
  t.deepEqual(host.kernel.describe().filter(line => line.endsWith('forwarding=1')), [])
})

test('an interface with an address and no route forwards too', async t => {
  const host = new ModelHost('ipv4')
  host.kernel.addLink('vrrp', 'macvlan')
  await host.kernel.addAddress(host.kernel.links.get('vrrp').index, '192.0.2.100/32')
  await host.apply(PUBLISHED)
  t.deepEqual(lines(host, FORWARDING), ['sysctl ipv4.eth0.forwarding=1', 'sysctl ipv4.vrrp.forwarding=1'])
})

test('an interface with only a link-local address forwards IPv4, unless it is a port of a bridge', async t => {
  const host = new ModelHost()
  for (const name of ['eth1', 'port']) host.kernel.addLink(name, null, ['fe80::1/64'])
  host.kernel.links.get('port').hasMaster = true
  await host.apply(PUBLISHED)
  t.deepEqual(lines(host, /^sysctl ipv.\.(eth1|port)\..*forwarding=1/), ['sysctl ipv4.eth1.forwarding=1'])
})

test('changes of host settings and repairs are logged, and changes of a plan are not', async t => {
  const host = new ModelHost('ipv4')
  await host.apply(PUBLISHED)
  await host.apply({ ...NOTHING, ports: [{ ...WEB, last: 8081 }] })
  for (let count = 0; count < 3; count++) {
    host.kernel.nft.clear()
    await host.apply()
  }
  await host.apply(NOTHING)
  t.deepEqual(host.logged.map(line => line.split(': ')[1]), [
    'changed a host setting',
    'restored host configuration that was changed or removed',
    'released a host setting',
  ])
})

test('a record of IPv6 forwarding does not hinder a boot without IPv6', async t => {
  const host = new ModelHost('ipv4')
  host.record.update({ globalIpv6: { bridges: null, roles: null }, opened: { 4: [], 6: ['eth0'] } })
  await host.apply(PUBLISHED)
  t.deepEqual(host.reconciler.failures, [])
  t.like(host.record.value, { globalIpv6: null, opened: { 4: ['eth0'], 6: [] } })
})

test("the host's rule for a source address also applies to its alias, while ports are published", async t => {
  const host = new ModelHost()
  await host.kernel.addRule({ family: 4, priority: 200, table: 7, source: '192.0.2.0', sourceLength: 24 })
  const before = lines(host, /^rule/)
  await host.apply(PUBLISHED)
  t.deepEqual(lines(host, /^rule/).filter(line => !before.includes(line)), ['rule 4 200: from 0.128.193.138 lookup 7'])
  await host.apply(NOTHING)
  t.deepEqual(lines(host, /^rule/), before)
})

test("an older release's rules serve the ports until the table is in place", async t => {
  const host = new ModelHost('ipv4')
  const before = lines(host, /^rule/)
  await host.kernel.addRule({ family: 4, priority: 99, table: 4096, protocol: 6, port: 8080 })
  await host.kernel.addRule({ family: 4, priority: 101, table: 255 })
  await host.kernel.deleteRule({ family: 4, priority: 0, table: 255 })
  const old = lines(host, /^rule/)
  host.kernel.beforeChange = what => {
    if (what.startsWith('nft')) throw new Error('nft is not installed')
  }
  await host.apply(PUBLISHED)
  t.deepEqual(lines(host, /^rule/), old)
  t.like((await host.reconciler.view()).objects.find(({ name }) => name === 'ip tapmesh_ports'), {
    state: 'differs',
    error: 'nft is not installed',
  })
  host.kernel.beforeChange = () => {}
  host.clock.advance(1000)
  await host.reconciler.settled()
  t.deepEqual(lines(host, /^rule/), before, 'a retry has succeeded')
  t.deepEqual(host.logged.filter(line => line.startsWith('published')), [
    'published ports: failed to configure the host; will retry',
    'published ports: host configuration applied after a failure',
  ])
})

test('notifications start a pass at once, except those about tasks and single routes, and a burst starts two', async t => {
  const host = new ModelHost()
  const { clock, kernel, reconciler } = host
  let passes = 0
  reconciler.add({ name: 'policy', plan: () => ({}), prepare: () => void passes++ })
  reconciler.start()
  await host.apply(PUBLISHED)
  const notify = async (device: number | null, kind = 'changed') => {
    kernel.onChange({ changed: [], routed: [], [kind]: [device] })
    await nextTurn()
    return passes
  }
  kernel.addLink('tmg000000000001', 'veth')
  t.is(await notify(kernel.links.get('tmg000000000001').index), 1)
  t.is(await notify(kernel.links.get('eth0').index, 'routed'), 1)
  kernel.nft.clear()
  t.is(await notify(null), 2)
  t.true(kernel.nft.has('ip tapmesh_ports'))
  for (let count = 0; count < 10; count++) await notify(kernel.links.get('eth0').index)
  clock.advance(NOTIFICATION_GAP_MS)
  await nextTurn()
  t.is(passes, 3)
})

const EVERYTHING = { subnet: '172.18.0.0/16', hasTasks: true, hasIpv6Tasks: true, ports: PORTS, exposed: EXPOSED,
  pods: [] }
const USES = {
  fib4: /^table ip .*"fib"/,
  fib6: /^table ip6 .*"fib"/,
  socket: /"socket":/,
  dup4: /^table ip .*"dup"/,
  dup6: /^table ip6 .*"dup"/,
  tproxy: /"tproxy":/,
}

for (const missing of Object.keys(USES)) {
  test(`without ${missing}, every table is written, and keeps the expressions of other features`, async t => {
    const [complete, host] = [new ModelHost(), new ModelHost()]
    host.kernel.missingModules.add(missing)
    for (const one of [complete, host]) await one.apply(EVERYTHING)
    t.deepEqual([...host.kernel.nft.keys()], [...complete.kernel.nft.keys()])
    t.notDeepEqual(lines(complete, USES[missing]), [])
    t.deepEqual(lines(host, USES[missing]), [])
    for (const other of ['fib4', 'fib6', 'tproxy'].filter(one => one !== missing)) {
      t.notDeepEqual(lines(host, USES[other]), [], other)
    }
  })
}

test('without fib, the rules list the addresses of the host, and follow them', async t => {
  const host = new ModelHost('ipv4')
  host.kernel.missingModules.add('fib4')
  await host.apply(EVERYTHING)
  t.is(lines(host, /^table ip tapmesh .*"192\.0\.2\.10"/).length, 1)
  host.kernel.addLink('eth1', null, ['198.51.100.7/24'])
  await host.apply()
  t.is(lines(host, /^table ip tapmesh .*"198\.51\.100\.7"/).length, 1)
})

test('without NAT, host access fails with the names of the modules, and published ports work', async t => {
  const host = new ModelHost('ipv4')
  host.kernel.missingModules.add('nat')
  await host.apply({ ...PUBLISHED, exposed: EXPOSED })
  t.regex(host.reconciler.errorOf('host access', 4).message, /lacks one of the modules nft_ct, nft_nat/)
  t.is(host.reconciler.errorOf('published ports', 4), null)
  t.deepEqual(lines(host, FORWARDING), ['sysctl ipv4.eth0.forwarding=1'])
})

test('the view shows differences and changes nothing', async t => {
  const host = new ModelHost('ipv4')
  await host.apply(PUBLISHED)
  host.kernel.nft.delete('ip tapmesh_ports')
  host.kernel.addLink('tmh0123456789ab', 'tun')
  const before = host.kernel.describe()
  const { objects } = await host.reconciler.view()
  t.deepEqual(objects.filter(({ state }) => state !== 'ok').map(({ name, state }) => `${state} ${name}`), [
    'differs ip tapmesh_ports',
    'obsolete tmh0123456789ab',
  ])
  t.deepEqual(host.kernel.describe(), before)
})
