// Clusters with IPv6-only nodes. node2 and node3 have only IPv6; node1 and node4 have both families.
import { clusterOf, nodesOf, peersOf, tokenOf, untilEqual, untilWhole } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import { placeOf, untilRunning } from '../harness/services.ts'
import { untilReached } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 4, ipv6: '2,3', daemons: false, needs: { tools: ['ping', 'ip', 'ss', 'openssl'] } })
const IPV6_ONLY = ['node2', 'node3']

/** Starts the daemon with these underlay settings. */
async function start(node: string, underlay: string): Promise<void> {
  await lab.sh(node, `printf 'node: { name: ${node} }\\nunderlay: { ${underlay} }\\n' >/etc/tapmesh/tapmesh.yaml`)
  await lab.daemon(node, 'start')
}

async function join(node: string, manager: string, ...seeds: string[]) {
  return lab.run(node, 'tapmesh', 'join', '--token', await tokenOf(lab, manager, 'worker'), ...seeds)
}

async function untilConnected(manager: string, nodes: readonly string[]): Promise<void> {
  await untilWhole(lab, [...nodes])
  await untilEqual(lab, [...nodes])
  const tasks = await untilRunning(lab, manager, 'web', nodes.length)
  const addresses = await Promise.all(nodes.map(async node =>
    (await lab.client(node).tasks()).find(({ state }) => state === 'running')!.endpoints[0]!.address))
  await Promise.all(tasks.map(async task => {
    const place = await placeOf(lab, task)
    for (const address of addresses) await untilReached(lab, place, address)
  }))
}

const replace = (node: string, old: string, address: string) =>
  lab.sh(node, `ip address del ${old} dev eth1; ip address add ${address} dev eth1 ${address.includes(':') ? 'nodad' : ''}`)

lab.test('IPv6-only hosts form a cluster without settings, and a service spans them', async t => {
  await lab.sh('node3', 'ip address add fd00:56::99/64 dev eth1 nodad preferred_lft 0')
  await Promise.all([start('node1', 'address: 192.168.56.11'), start('node2', ''), start('node3', ''),
    start('node4', 'address: 192.168.56.14, address6: "off"')])
  t.match((await lab.run('node2', 'tapmesh', 'init')).stderr, /multiple addresses: .*fd00:56::12 \(eth1\)/)
  t.match(await lab.tapmesh('node2', 'init', '--advertise-addr', 'eth1'), / '\[fd00:56::12\]:7946'\n/)
  t.match(await join('node3', 'node2', 'node2'), { code: 0, stderr: /^tapmesh: with two nodes, .*\n$/ },
    'a host name with an AAAA record')
  await lab.tapmesh('node2', 'network', 'create', '--opt', 'encrypted', 'mynet')
  await lab.tapmesh('node2', 'service', 'create', '-d', '--name', 'web', '--mode', 'global', '--network', 'mynet',
    'sleep', '100000')
  await untilConnected('node2', IPV6_ONLY)
  t.strictSame((await nodesOf(lab, 'node3')).map(({ address }) => address), ['fd00:56::12', 'fd00:56::13'])
  t.match(JSON.parse(await lab.tapmesh('node3', 'info', '--json')).Swarm, { NodeAddr: /^fd00:56::13$/ })
})

lab.test('an IPv4-only node is refused, and a dual-stack node joins through an IPv6-only worker', async t => {
  t.match((await join('node4', 'node2', 'node2')).stderr,
    /no common address family: this node has only IPv4, and node2, node3 have only IPv6; .*underlay\.address6/)
  t.equal(await clusterOf(lab, 'node4'), null)
  t.match(await join('node1', 'node2', '[fd00:56::13]:7946'), { code: 0, stderr: /could not test 192\.168\.56\.11/ })
  await untilConnected('node2', ['node1', ...IPV6_ONLY])
  t.match(await nodesOf(lab, 'node3'), [{ name: 'node1', address: '192.168.56.11', address6: 'fd00:56::11' }])
  t.match(await peersOf(lab, 'node3'), [{ mesh: '192.168.56.11:7946', mesh6: '[fd00:56::11]:7946' }])
  t.match(await lab.tapmesh('node2', 'doctor'), /no problems/)
})

lab.test('the cluster survives restarts and new addresses of either family', async t => {
  await Promise.all(IPV6_ONLY.map(node => lab.daemon(node, 'stop')))
  await replace('node3', 'fd00:56::13/64', 'fd00:56::23/64')
  await Promise.all(IPV6_ONLY.map(node => lab.daemon(node, 'start')))
  await replace('node1', 'fd00:56::11/64', 'fd00:56::21/64')
  await until('node2 knows the new addresses', async () =>
    (await nodesOf(lab, 'node2')).map(one => one.address6 ?? one.address).join() === 'fd00:56::21,fd00:56::12,fd00:56::23')
  await untilConnected('node2', ['node1', ...IPV6_ONLY])
  await until('the certificate of node3 has its new address', async () => /FD00:56:0:0:0:0:0:23/.test(
    await lab.sh('node3', 'openssl x509 -in /var/lib/tapmesh/identity/node.crt -noout -text')))
  t.equal((await clusterOf(lab, 'node1'))!.addressFaults, undefined)
})

lab.test('an IPv6-only node is refused until every IPv4 node has IPv6', async t => {
  await Promise.all(['node1', 'node3'].map(node => lab.client(node).leaveCluster(true)))
  t.match(await lab.tapmesh('node1', 'init'), / 192\.168\.56\.11:7946 '\[fd00:56::21\]:7946'\n/)
  t.match(await join('node4', 'node1', '192.168.56.11'), { code: 0 })
  await untilEqual(lab, ['node1', 'node4'])
  t.match((await join('node3', 'node1', 'fd00:56::21')).stderr,
    /no common address family: node3 has only IPv6, and node4 has only IPv4; .*set underlay\.address6 to auto/)
  t.match((await join('node3', 'node1', 'fd00:56::14')).stderr, /refused: .*set underlay\.address6 to auto/)
  t.match((await join('node3', 'node1', '192.168.56.11')).stderr, /this node has only IPv6/)

  await replace('node1', 'fd00:56::21/64', 'fd00:56::11/64')
  await until('node4 knows the new address', async () => (await nodesOf(lab, 'node4'))[0]!.address6 === 'fd00:56::11')
  t.match(await lab.out('node1', 'ss', '-6Huln', 'sport = :4789'), '[fd00:56::21]:4789',
    'the packet workers of an IPv4 cluster are not restarted')

  await lab.daemon('node4', 'stop')
  await start('node4', 'device: eth1, address6: auto')
  await until('node1 knows that address', async () => (await nodesOf(lab, 'node1'))[1]!.address6 === 'fd00:56::14')
  t.match(await join('node3', 'node1', '192.168.56.14:7946', '[fd00:56::14]:7946'), { code: 0 })
  await lab.tapmesh('node1', 'network', 'create', 'other')
  await lab.tapmesh('node1', 'service', 'create', '-d', '--name', 'web', '--mode', 'global', '--network', 'other',
    'sleep', '100000')
  await untilConnected('node1', ['node1', 'node3', 'node4'])
  t.match(await peersOf(lab, 'node1'), [{ name: 'node3' }, { source: '192.168.56.14:7946' }], 'two IPv4 nodes use IPv4')
})

lab.test('an IPv6-only node follows the IPv4 address of a dual-stack node', async t => {
  await replace('node4', '192.168.56.14/24', '192.168.56.24/24')
  await until('node3 knows the new address', async () =>
    (await peersOf(lab, 'node3')).some(({ mesh, state }) => mesh === '192.168.56.24:7946' && state === 'alive'))
  await untilConnected('node1', ['node1', 'node3', 'node4'])
  await lab.sh('node4', 'ip address del fd00:56::14/64 dev eth1')
  await until('node4 reports the lost family', async () =>
    /node4 has only IPv4, and node3 has only IPv6/.test(await lab.tapmesh('node4', 'status')))
  t.equal((await clusterOf(lab, 'node1'))!.addressFaults, undefined)
})
