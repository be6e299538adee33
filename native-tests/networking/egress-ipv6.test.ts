// IPv6 between tasks and their host: exposed networks, routed pods, firewalls, older kernels, and hosts that lack one
// of the address families.
import { FAMILIES } from '../harness/families.ts'
import { useLab } from '../harness/lab.ts'
import { ping, untilReached } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'
import { isEchoed, NODE } from './egress-lab.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', ipv6: true, timers: { reconcileSeconds: 1 },
  needs: { tools: ['ping', 'ip', 'nft', 'ip6tables-nft', 'mount', 'python3', 'sysctl'] } })
const [IPV4, IPV6] = FAMILIES
const WEB = `${NODE}/web`
const SETTINGS = 'cd /proc/sys/net/ipv6/conf; grep . {all,default,eth?}/{forwarding,accept_ra}'
/** A router advertisement from the lab's client, with a lifetime of 600 seconds. */
const ADVERTISE = `import socket
s = socket.socket(socket.AF_INET6, socket.SOCK_RAW, socket.IPPROTO_ICMPV6)
s.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_HOPS, 255)
s.sendto(bytes.fromhex('86000000401802580000000000000000'), ('ff02::1', 0, 0, socket.if_nametoindex('eth1')))`

const leftOn = (node: string): Promise<string> => lab.out(node, 'bash', '-c', `nft list tables ip6
  ip -6 rule | grep '^100[01]:'; grep -sl 1 /proc/sys/net/ipv6/conf/{all,eth?}/{,force_}forwarding || :`)
const untilClean = (node: string) => until(`${node} has undone its changes`, async () => await leftOn(node) === '')

/** Pings until the rule with this comment on node1 has dropped a packet. */
async function untilDropped(comment: string, where: string, ...words: string[]): Promise<void> {
  await until(`node1 drops packets: ${comment}`, async () => {
    await lab.run(where, 'ping', '-c1', '-W0.2', ...words)
    return new RegExp(`packets [1-9].*"${comment}`).test(await lab.out(NODE, 'nft', 'list', 'ruleset', 'ip6'))
  })
}

lab.test('an IPv6 firewall is named with a fix, and leaves IPv4 open', async t => {
  await lab.client(NODE).createNetwork({ name: 'dual', subnet: '10.70.0.0/24', subnet6: 'fd00:70::/64', ipv6: true })
  await lab.bareTask(NODE, 'web', 'dual,ip=10.70.0.100')
  await untilReached(lab, WEB, IPV6.inet)
  await lab.out(NODE, 'ip6tables-nft', '-P', 'FORWARD', 'DROP')
  const { obstacles, wayOut } = await until('it is named', async () => {
    const status = await lab.status(NODE)
    return status.obstacles.length > 0 && status
  })
  t.match(wayOut, { state: 'open', ipv6: { state: 'closed', reason: /FORWARD of ip6tables-nft drops .* over IPv6/ } })
  await lab.sh(NODE, obstacles[0]!.help.join(' && '))
  t.ok(await isEchoed(lab, WEB, IPV6.inet))
  await lab.out(NODE, 'nft', 'flush', 'ruleset')
  await untilReached(lab, WEB, IPV6.inet)
})

lab.test('a task has no default route for a family that its host cannot route', async t => {
  for (const [{ flag, inet, name }, other, gateway] of [[IPV6, IPV4, 'fd00:2::2'], [IPV4, IPV6, '10.0.2.2']] as const) {
    await lab.out(NODE, 'ip', flag, 'route', 'del', 'default')
    await until(`${name} fails at once`, async () => (await lab.run(WEB, 'ip', 'route', 'get', inet)).code !== 0)
    for (const target of [other.inet, IPV4.client, IPV6.client]) t.ok(await isEchoed(lab, WEB, target), target)
    if (flag === '-6') t.match(await lab.tapmesh(NODE, 'status'), /^Egress +this host has no IPv6 default route/m)
    await lab.out(NODE, 'ip', flag, 'route', 'add', 'default', 'via', gateway)
    await untilReached(lab, WEB, inet)
  }
})

lab.test('hosts and routed pods have IPv6 in an exposed network, with the limits of IPv4', async t => {
  await until('node2 has it', async () => (await lab.client('node2').networks()).some(({ name }) => name === 'dual'))
  const hosts: string[] = []
  for (const [node, address] of [[NODE, '10.70.0.17'], ['node2', '10.70.0.18']] as const) {
    const network = await lab.client(node).exposeNetwork('dual')
    hosts.push(network.exposure!.address6!)
    await lab.out(node, 'ip', 'netns', 'add', 'pod')
    await lab.client(node).runTask({ name: 'pod', netns: '/run/netns/pod', routed: true, remove: true,
      networks: [{ network: 'dual', address }] })
  }
  for (const where of [NODE, 'node2', WEB, `${NODE}/pod`, 'node2/pod']) {
    await Promise.all([...hosts, 'fd00:70::11', 'fd00:70::12', 'fd00:70::64'].map(to => untilReached(lab, where, to)))
  }
  t.ok(await isEchoed(lab, `${NODE}/pod`, IPV6.inet), 'egress of a pod')
  await lab.out(`${NODE}/pod`, 'ip', 'address', 'add', 'fd00:70::99/128', 'dev', 'eth0', 'nodad')
  await untilDropped('drop spoofed source', `${NODE}/pod`, '-I', 'fd00:70::99', 'fd00:70::64')
  await lab.out(WEB, 'ip', 'route', 'add', 'fd00:56::/64', 'via', hosts[0]!)
  await untilDropped('do not route for tasks', WEB, IPV6.client)
  await untilDropped('drop traffic to other addresses of the host', WEB, IPV6.ofNode(NODE))
  await lab.out('client', 'ip', 'route', 'add', 'fd00:70::/64', 'via', IPV6.ofNode(NODE))
  await untilDropped('drop other overlay traffic', 'client', 'fd00:70::64')
  await lab.client(NODE).exposeNetwork('dual', { route: true })
  await untilReached(lab, 'client', 'fd00:70::64')
  await lab.client(NODE).removeTask('web', true)
  for (const node of lab.nodes) {
    await lab.client(node).removeTask('pod', true)
    await lab.client(node).hideNetwork('dual')
  }
  for (const node of lab.nodes) await untilClean(node)
})

lab.test('before Linux 6.17, the host still follows router advertisements and is no router for others', async t => {
  // The daemon checks for force_forwarding in this directory.
  await lab.out(NODE, 'mount', '-t', 'tmpfs', 'none', '/proc/sys/net/ipv6/conf/lo')
  const hasRoute = async () => await lab.out(NODE, 'ip', '-6', 'route', 'show', 'default', 'proto', 'ra') !== ''
  const advertise = () => until('the host takes the route', async () => {
    await lab.run('client', 'python3', '-c', ADVERTISE)
    return hasRoute()
  })
  await lab.out(NODE, 'sysctl', '-qw', 'net.ipv6.conf.eth1.accept_ra=1')
  // The kernel deletes the route when a neighbour advertisement of the client lacks the router flag.
  await lab.out('client', 'sysctl', '-qw', 'net.ipv6.conf.eth1.forwarding=1')
  await advertise()
  const settings = () => lab.out(NODE, 'bash', '-c', SETTINGS)
  const before = await settings()
  await lab.bareTask(NODE, 'web', 'dual')
  t.equal(await settings(), before.replace('all/forwarding:0', 'all/forwarding:1'))
  t.ok(await hasRoute(), 'the route stays')
  await lab.out(NODE, 'ip', '-6', 'route', 'flush', 'proto', 'ra')
  await advertise()
  await untilReached(lab, WEB, IPV6.inet)
  await lab.out('client', 'ip', 'route', 'add', IPV6.inet, 'via', IPV6.ofNode(NODE))
  await untilDropped('do not forward unrelated traffic', 'client', IPV6.inet)
  await lab.daemon(NODE, 'kill')
  t.ok(await isEchoed(lab, WEB, IPV6.inet), 'without a daemon')
  await lab.daemon(NODE, 'start')
  await lab.client(NODE).removeTask('web', true)
  await untilClean(NODE)
  t.equal(await settings(), before)

  await lab.bareTask(NODE, 'web', 'dual')
  await lab.out(NODE, 'sysctl', '-qw', 'net.ipv6.conf.all.forwarding=1')
  await until('the limits end, because the administrator has made the host a router', async () =>
    !(await lab.out(NODE, 'nft', 'list', 'tables')).includes('ip6 tapmesh_forward'))
  await lab.client(NODE).removeTask('web', true)
  await until('IPv6 egress has ended', async () => await lab.out(NODE, 'nft', 'list', 'tables', 'ip6') === '')
  t.match(await settings(), 'all/forwarding:1')
})

lab.test('a host with IPv6 disabled reports that, and IPv4 works', async t => {
  await lab.out('node2', 'sysctl', '-qw', 'net.ipv6.conf.all.disable_ipv6=1')
  await lab.bareTask('node2', 'plain', 'dual')
  t.ok(await isEchoed(lab, 'node2/plain', IPV4.inet))
  t.match((await ping(lab, 'node2/plain', IPV6.inet)).text, 'Network is unreachable')
  t.match(await lab.tapmesh('node2', 'status'), /^Egress +IPv6 closed: IPv6 is disabled on this host/m)
  await lab.client('node2').exposeNetwork('dual')
  await untilReached(lab, 'node2', (await lab.task('node2', 'plain')).endpoints[0]!.address)
})
