// Floating addresses with the real keepalived, and gateway containers, on bridge and overlay networks.
import { writeFileSync } from 'node:fs'
import { loadBox } from '../docker-api/box.ts'
import { useLab } from '../harness/lab.ts'
import { DOCKER_CLIENTS } from '../harness/needs.ts'
import { liveTasksOf, placeOf, untilRunning } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 3, peers: 'cluster',
  needs: { dockerClients: true, links: ['macvlan'], tools: ['keepalived', 'podman', 'crun', 'curl', 'tcpdump'],
    files: ['/bin/busybox'] } })
const ENV = ['env', 'DOCKER_HOST=unix:///run/tapmesh/docker.sock', 'DOCKER_CONFIG=/run/docker-config']

/** A script that serves the host name on port 80, and runs keepalived for the addresses. */
function keepalived(addresses: readonly string[], more = ''): string {
  const instances = addresses.map((address, n) =>
    `vrrp_instance v${n} {\n interface eth0\n virtual_router_id ${7 + n}\n`
    + ` advert_int 0.5\n ${more}\n virtual_ipaddress {\n ${address}\n }\n}`
  )
  return `dir=$(mktemp -d /run/keepalived.XXXXXX)
    printf '%s\n' 'global_defs {\n vrrp_version 3\n}' '${instances.join('\n')}' >$dir/conf
    exec keepalived -n -l -P -f $dir/conf -p $dir/pid -r $dir/vrrp.pid`
}

/** Makes node3 the master. Each address has its own election, so equal priorities could give them different masters. */
const PRIORITY_BY_NODE = "priority '$(hostname | tr -dc 0-9)'0"

const url = (address: string): string => `http://${address.includes(':') ? `[${address}]` : address}/`
const inTask = async (node: string, task: string, ...command: string[]) =>
  lab.run(node, 'tapmesh', 'exec', task, '--', ...command)
const fetchFrom = async (node: string, task: string, address: string, ...options: string[]): Promise<string> =>
  (await inTask(node, task, 'curl', '-sS', '-m', '2', ...options, url(address))).stdout
const hostnameOf = (page: string): string | undefined => /^Hostname: (.*)$/m.exec(page)?.[1]
/** Waits until one task other than `not` serves all the addresses. */
const untilServed = (node: string, task: string, addresses: readonly string[], not = ''): Promise<string> =>
  until(`${addresses} to be served`, async () => {
    const names = new Set<string | undefined>()
    for (const address of addresses) names.add(hostnameOf(await fetchFrom(node, task, address)))
    const [name] = names
    return names.size === 1 && name !== not && name
  })
const findings = async (node: string): Promise<string> =>
  (await lab.client(node).doctor()).checks.find(({ name }) => name === 'sources')!.findings
    .map(({ mend, text }) => `${text}\n${mend}`).join('\n')

const compose = (...words: string[]) =>
  lab.out('node1', ...ENV, DOCKER_CLIENTS.compose, '-f', '/run/compose.yml', ...words)
const box = (script: string, more: object) => ({ image: 'localhost/box:1', stop_signal: 'SIGKILL',
  cap_add: ['NET_ADMIN'], volumes: ['/usr:/usr:ro'], environment: { PATH: '/usr/sbin:/usr/bin:/bin' },
  command: ['/bin/sh', '-c', ('echo "Hostname: $(hostname)" >/www/index.html; /bin/busybox httpd -h /www; '
    + script).replaceAll('$', '$$$$')], ...more })
const subnets = (n: number) => ({ enable_ipv6: true,
  ipam: { config: [{ subnet: `172.20.${n}.0/24` }, { subnet: `fd00:20:${n}::/64` }] } })
const FLOATING_ON_BRIDGE = ['172.20.7.200', 'fd00:20:7::c8']

for (const [name, more] of [['its own MAC', ''], ['a virtual MAC', 'use_vmac']]) {
  lab.test(`keepalived with ${name} fails over on a bridge network, without any option`, async t => {
    if (more === '') await loadBox(lab, 'node1', 'localhost/box:1', {})
    // With a virtual MAC, keepalived would write these, but they are read-only in a container.
    const sysctls = { 'net.ipv4.conf.all.arp_ignore': 1, 'net.ipv4.conf.default.rp_filter': 0 }
    const member = (hostname: string, priority: number) =>
      box(keepalived(FLOATING_ON_BRIDGE, `priority ${priority}\n ${more}`), { hostname, sysctls })
    writeFileSync(lab.path('node1', '/run/compose.yml'),
      JSON.stringify({ name: 'ha', networks: { default: subnets(7) },
        services: { a: member('a', 200), b: member('b', 100), client: box('exec sleep 999', {}) } }))
    await compose('up', '-d')
    t.equal(await untilServed('node1', 'ha-client-1', FLOATING_ON_BRIDGE, 'b'), 'a')
    t.match(await compose('exec', '-T', 'client', 'ip', 'neigh', 'show', FLOATING_ON_BRIDGE[0]!),
      more === '' ? 'lladdr 02:42:' : 'lladdr 00:00:5e:')
    await compose('kill', 'a')
    t.equal(await untilServed('node1', 'ha-client-1', FLOATING_ON_BRIDGE, 'a'), 'b')
    t.equal(await findings('node1'), '')
    await compose('down')
  })
}

lab.test('a container routes between bridge networks, and a policy trusts only the sources that it lists', async t => {
  const routes = (to: number, via: number) =>
    `ip route add 172.20.${to}.0/24 via 172.20.${via}.9; `
    + `ip route add fd00:20:${to}::/64 via fd00:20:${via}::9; exec sleep 999`
  const at = (n: number, host: number) => ({ ipv4_address: `172.20.${n}.${host}` })
  const up = (labels: object) => {
    writeFileSync(lab.path('node1', '/run/compose.yml'),
      JSON.stringify({ name: 'vpn', networks: { left: subnets(1), right: subnets(2) },
        services: {
          client: box(routes(2, 1), { networks: { left: at(1, 5) } }),
          gateway: box('exec sleep 999', { networks: { left: at(1, 9), right: at(2, 9) }, labels,
            sysctls: { 'net.ipv4.ip_forward': 1, 'net.ipv6.conf.all.forwarding': 1 } }),
          server: box(routes(1, 2), { hostname: 'server', networks: { right: at(2, 5) }, labels: { role: 'server' } }),
        } }))
    return compose('up', '-d')
  }
  const server = ['172.20.2.5', 'fd00:20:2::5']
  await up({})
  t.equal(await untilServed('node1', 'vpn-client-1', server), 'server')
  await lab.tapmesh('node1', 'policy', 'create', 'server', '--to', 'label=role=server',
    '--from', 'cidr=172.20.1.0/24', '--from', 'cidr=fd00:20:1::/64')
  const denied = await lab.drops('node1', 'policy_ingress')
  for (const address of server) t.equal(await fetchFrom('node1', 'vpn-client-1', address), '')
  t.ok(await lab.drops('node1', 'policy_ingress') >= denied + 2)
  await up({ 'tapmesh.permitted-addresses': '172.20.1.0/24,fd00:20:1::/64' })
  t.equal(await untilServed('node1', 'vpn-client-1', server), 'server')
})

lab.test('the host accepts a foreign source from an exposed bridge network only if it routes it there', async t => {
  await lab.tapmesh('node1', 'network', 'expose', 'vpn_right')
  const { address, address6, interface: device } = (await lab.client('node1').network('vpn_right')).exposure!
  // The host has a route of its own to the client's first addresses.
  await lab.sh(`node1/${(await lab.task('node1', 'vpn-client-1')).id.slice(0, 12)}`,
    `ip address add 172.20.1.77/24 dev eth0
    ip address add fd00:20:1::77/64 dev eth0 nodad
    ip route add ${address} via 172.20.1.9 src 172.20.1.77; ip route add ${address6} via fd00:20:1::9 src fd00:20:1::77`)
  await lab.out('node1', 'nft', `table inet seen { chain input { type filter hook input priority 10;
    ip saddr 172.20.1.77 counter; ip6 saddr fd00:20:1::77 counter; }; }`)
  const seen = async () => (await lab.out('node1', 'nft', 'list table inet seen')).match(/packets \d+/g)!.join()
  const ping = async (task: string, host: string) =>
    (await inTask('node1', task, '/bin/busybox', 'ping', '-c1', '-W2', host)).code === 0
  for (const host of [address!, address6!]) {
    t.notOk(await ping('vpn-client-1', host))
    await until('a reply to a neighbor', () => ping('vpn-server-1', host))
  }
  t.equal(await seen(), 'packets 0,packets 0')
  await lab.sh('node1', `ip route add 172.20.1.0/24 via 172.20.2.9 dev ${device}
    ip route add fd00:20:1::/64 via fd00:20:2::9 dev ${device}`)
  for (const host of [address!, address6!]) await until('a reply to the client', () => ping('vpn-client-1', host))
  t.notMatch(await seen(), 'packets 0')
  await lab.client('node1').hideNetwork('vpn_right')
  await compose('down')
})

const FLOATING = ['10.30.0.200', 'fd00:30::c8']
const run = (node: string, name: string, ...words: string[]) => lab.tapmesh(node, 'run', '-d', '--name', name, ...words)
const createNetwork = (name: string, n: number, ...options: string[]) =>
  lab.tapmesh('node1', 'network', 'create',
    '--subnet', `10.${n}.0.0/24`, '--ipv6', '--subnet', `fd00:${n}::/64`, ...options, name)
const untilKnown = (node: string, name: string) =>
  until(`network ${name} on ${node}`,
    async () => (await lab.client(node).networks()).some(one => one.name === name))

lab.test('on an overlay, an address that is not listed is dropped, and doctor prints the fix', async t => {
  await createNetwork('plain', 30)
  await run('node1', 'client', '--network', 'plain', '--', 'sleep', '9999')
  await lab.tapmesh('node1', 'service', 'create', '-d', '--name', 'lb', '--network', 'plain', '--replicas', '2',
    '--constraint', 'node.hostname!=node1', '--replicas-max-per-node', '1', '--hostname', '{{.Node.Hostname}}',
    '--restart-delay', '1h', '--stop-grace-period', '1s', '--update-parallelism', '0', '--cap-add', 'NET_ADMIN',
    '--', 'sh', '-c', `tapmesh whoami & ${keepalived(FLOATING, PRIORITY_BY_NODE)}`)
  await untilRunning(lab, 'node1', 'lb', 2)
  const found = await until('both findings', async () => {
    const text = await findings('node1')
    return FLOATING.every(address => text.includes(address)) && text
  })
  t.match(found, /^task lb\.\d\.\w+ uses the address 10\.30\.0\.200 on network plain without permission/m)
  t.ok(await lab.drops('node2', 'spoofed_address') + await lab.drops('node3', 'spoofed_address') > 0)
  for (const address of FLOATING) t.equal(await fetchFrom('node1', 'client', address), '')
  for (const fix of new Set(found.match(/^tapmesh service update .*/gm))) await lab.sh('node1', fix)
  t.equal(await untilServed('node1', 'client', FLOATING, 'node2'), 'node3')
  t.equal(await findings('node1'), '')
})

lab.test('trace --what-if follows a packet to the holder of the floating address', async t => {
  const holder = await untilServed('node1', 'client', FLOATING)
  const whatIf = async (to: string) =>
    (await lab.run('node1', 'tapmesh', 'trace', '--what-if', `tcp client > ${to}:80`)).stdout
  for (const to of ['10.30.0.200', '[fd00:30::c8]'])
    t.match(await whatIf(to), new RegExp(`would reach[^]*tunnel to ${holder}`))
  t.match(await whatIf('10.30.0.201'), /would be flooded[^]*sends an ARP request for 10\.30\.0\.201/)
})

lab.test('a task reaches VIPs from the floating address, including its own', async t => {
  await lab.tapmesh('node1', 'service', 'create', '--name', 'web', '--network', 'plain',
    '--constraint', 'node.hostname==node1', '--', 'tapmesh', 'whoami')
  const node = await untilServed('node1', 'client', FLOATING)
  const task = (await placeOf(lab, (await liveTasksOf(lab, 'node1', 'lb')).find(one => one.node?.name === node)!))
    .split('/')[1]!
  for (const [n, address] of FLOATING.entries()) {
    const from = ['--interface', address, n === 0 ? '-4' : '-6']
    t.match(await until('web', async () => await fetchFrom(node, task, 'web', ...from) || null),
      new RegExp(`^RemoteAddr: \\[?${address}`, 'm'))
    const names = [await fetchFrom(node, task, 'lb', ...from), await fetchFrom(node, task, 'lb', ...from)].map(
      hostnameOf,
    )
    t.same(names.sort(), ['node2', 'node3'])
  }
})

lab.test('the address follows when its task dies', async t => {
  const first = await untilServed('node1', 'client', FLOATING)
  const place = await placeOf(lab, (await liveTasksOf(lab, 'node1', 'lb')).find(one => one.node?.name === first)!)
  await lab.sh(first, `kill -9 $(ip netns pids tm-${place.split('/')[1]})`)
  t.not(await untilServed('node1', 'client', FLOATING, first), first)
  await lab.tapmesh('node1', 'service', 'rm', 'lb', 'web')
})

lab.test("listing another task's address or the gateway does not permit it", async t => {
  const { address } = (await lab.task('node1', 'client')).endpoints[0]!
  await run('node2', 'other', '--network', 'plain', '--permit-address', address, '--permit-address', '10.30.0.1',
    '--', 'sleep', '9999')
  await lab.bareTask('node3', 'target', 'plain,ip=10.30.0.90')
  await until('the target', async () => (await lab.run('node2/other', 'ping', '-c1', '-W1', '10.30.0.90')).code === 0)
  for (const source of [address, '10.30.0.1']) {
    const before = await lab.drops('node2', 'spoofed_address')
    await lab.out('node2/other', 'ip', 'address', 'add', source, 'dev', 'eth0')
    t.not((await lab.run('node2/other', 'ping', '-c1', '-W1', '-I', source, '10.30.0.90')).code, 0)
    t.ok(await lab.drops('node2', 'spoofed_address') > before)
  }
  const found = await findings('node1')
  t.match(found, `task other uses the address ${address} on network plain, but it belongs to client`)
  t.match(found, 'address 10.30.0.1 on network plain, but it belongs to the gateway')
  await lab.tapmesh('node2', 'rm', '-f', 'other')
})

lab.test('a container routes between overlays once it has the label that doctor names', async t => {
  await createNetwork('far', 31)
  await untilKnown('node3', 'far')
  await run('node3', 'server', '--network', 'far,ip=10.31.0.5', '--hostname', 'server', '--', 'tapmesh', 'whoami')
  await loadBox(lab, 'node2', 'localhost/box:1', {})
  const docker = (...words: string[]) => lab.out('node2', ...ENV, DOCKER_CLIENTS.docker, ...words)
  const start = async (...options: string[]) => {
    await docker('create', '--name', 'gateway', '--network', 'plain', '--ip', '10.30.0.99', ...options, '--sysctl',
      'net.ipv4.ip_forward=1', '--sysctl', 'net.ipv6.conf.all.forwarding=1', 'localhost/box:1', 'sleep', '999')
    await docker('start', 'gateway')
    await docker('network', 'connect', '--ip', '10.31.0.99', 'far', 'gateway')
  }
  await start()
  for (const [place, to, via] of [['node1/client', 31, 30], ['node3/server', 30, 31]] as const) {
    await lab.sh(place,
      `ip route add 10.${to}.0.0/24 via 10.${via}.0.99; ip route add fd00:${to}::/64 via fd00:${via}::63`)
  }
  const server = ['10.31.0.5', 'fd00:31::5']
  const { address } = (await lab.task('node1', 'client')).endpoints[0]!
  const found = await until('the drop',
    async () => await fetchFrom('node1', 'client', server[0]!) || await findings('node1') || null)
  t.match(found, `task gateway uses the address ${address} on network far without permission`)
  t.match(found, `the label tapmesh.permitted-addresses=${address}`)
  await docker('rm', '-f', 'gateway')
  await start('--label', 'tapmesh.permitted-addresses=10.30.0.0/15,fd00:30::/31')
  t.equal(await untilServed('node1', 'client', server), 'server')
  t.match(await fetchFrom('node1', 'client', server[0]!), `RemoteAddr: ${address}:`)
})

lab.test('encryption and policies apply, and the address follows when its node dies', async t => {
  const floating = ['10.32.0.200', 'fd00:32::c8']
  await createNetwork('secret', 32, '--opt', 'encrypted')
  writeFileSync(lab.path('node1', '/run/stack.yml'), JSON.stringify({
    networks: { secret: { external: true } },
    services: {
      lb: { networks: ['secret'], hostname: '{{.Node.Hostname}}', cap_add: ['NET_ADMIN'],
        command: ['sh', '-c', `tapmesh whoami & ${keepalived(floating, PRIORITY_BY_NODE)}`.replaceAll('$', '$$$$')],
        deploy: { mode: 'global', placement: { constraints: ['node.hostname!=node1'] },
          labels: { 'tapmesh.permitted-addresses': floating.join() } } },
    },
    'x-tapmesh-policy': { lb: { targets: ['service=lb'], ingress: [{ from: ['service=lb'] }] } },
  }))
  await lab.tapmesh('node1', 'stack', 'deploy', '-c', '/run/stack.yml', 'ha')
  await lab.tapmesh('node1', 'policy', 'create', 'in', '--to', 'service=ha_lb', '--from', 'label=role=friend', '--port',
    '80')
  await lab.tapmesh('node1', 'policy', 'create', 'out', '--egress', '--from', 'label=role=friend', '--to',
    'service=ha_lb')
  await run('node1', 'friend', '--network', 'secret', '--label', 'role=friend', '--', 'sleep', '9999')
  await run('node1', 'stranger', '--network', 'secret', '--', 'sleep', '9999')
  await untilRunning(lab, 'node1', 'ha_lb', 2)
  const holders = async () => {
    const places = await Promise.all((await liveTasksOf(lab, 'node1', 'ha_lb')).map(task => placeOf(lab, task)))
    return (await Promise.all(places.map(place => lab.out(place, 'ip', '-br', 'address')))).join().match(
      /\.200\/|::c8\//g,
    )
  }
  const master = await untilServed('node1', 'friend', floating, 'node2')
  await until('one master', async () => (await holders())?.length === 2)
  const denied = await lab.drops(master, 'policy_ingress')
  for (const address of floating) t.equal(await fetchFrom('node1', 'stranger', address), '')
  t.ok(await lab.drops(master, 'policy_ingress') >= denied + 2)

  // The same capture finds the response on a network without encryption.
  const capture = lab.start('node1', 'tcpdump', '-Z', 'root', '-l', '--immediate-mode', '-nA', '-i', 'any',
    'udp port 4789')
  await until('tcpdump', () => capture.stderr.includes('listening'))
  await untilServed('node1', 'friend', floating)
  await untilServed('node1', 'client', ['10.31.0.5'])
  await until('the unencrypted response', () => capture.stdout.includes('Hostname: server'))
  t.notMatch(capture.stdout, 'Hostname: node')
  await capture.stop()

  await lab.out(master, 'ip', 'link', 'set', 'dev', 'eth1', 'down')
  t.not(await untilServed('node1', 'friend', floating, master), master)
})
