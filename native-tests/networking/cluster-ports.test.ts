// Nothing that a task or a client of a published port writes reaches a node's tunnel or gossip port. Each case sends
// marked packets, and then one to a harmless port by the same route: once that has arrived, so would the others.
import { appendFileSync } from 'node:fs'
import { FAMILIES } from '../harness/families.ts'
import { useLab } from '../harness/lab.ts'
import { untilReached } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'
import { deployStable } from './converged.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', ipv6: true,
  needs: { tools: ['ip', 'nft', 'ping', 'python3', 'setpriv'] } })
const [TUNNEL, GOSSIP, HARMLESS, PUBLISHED, HOST_ECHO] = [4789, 7946, 9, 7007, 7008]
const NODE_PORT = 30_000
const [IPV4] = FAMILIES
const TASK = 'node1/task'
/** No daemon sends this mark, or a TCP segment with this TTL. */
const [MARK, TTL] = ['MARK', 200]

const ECHO = `
import socket, sys
s = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
s.bind(('::', int(sys.argv[1])))
while True: s.sendto(*s.recvfrom(100))`

const ASK = `
import socket, sys
for port in ${TUNNEL}, ${GOSSIP}:
  s = socket.socket(socket.AF_INET6 if ':' in sys.argv[1] else socket.AF_INET, socket.SOCK_DGRAM)
  s.bind(('', port))
  s.settimeout(1)
  s.sendto(b'${MARK}', (sys.argv[1], int(sys.argv[2])))
  s.recv(9)`

/** Each packet is "PROTOCOL,SOURCE PORT,ADDRESS,PORT", with an optional source address that the host need not have. */
const SEND = `
import socket, sys
for packet in sys.argv[1:]:
  protocol, source_port, host, port, source = (packet + ',').split(',')[:5]
  is6 = ':' in host
  s = socket.socket(socket.AF_INET6 if is6 else socket.AF_INET, socket.SOCK_DGRAM if protocol == 'udp' else socket.SOCK_STREAM)
  s.setsockopt(*((socket.IPPROTO_IPV6, socket.IPV6_UNICAST_HOPS) if is6 else (socket.IPPROTO_IP, socket.IP_TTL)), ${TTL})
  if source: s.setsockopt(*((socket.IPPROTO_IPV6, 75) if is6 else (socket.IPPROTO_IP, 19)), 1) # IP_TRANSPARENT
  s.bind((source, int(source_port)))
  s.setblocking(False)
  s.connect_ex((host, int(port)))
  try:
    if protocol == 'udp': s.send(b'${MARK}')
  except PermissionError: pass
  s.close()`

/** Collects the destination ports of the marked packets that pass every other rule of the host. */
const WITNESS = `table inet witness {
  set ports { type inet_service; flags dynamic; }
  chain input {
    type filter hook input priority 1000
    meta l4proto udp @th,64,32 0x${Buffer.from(MARK).toString('hex')} add @ports { udp dport }
    ip ttl > ${TTL - 5} tcp flags syn add @ports { tcp dport }
    ip6 hoplimit > ${TTL - 5} tcp flags syn add @ports { tcp dport }
  }
}`

const clusterRules = (): Promise<string> => lab.out('node1', 'nft', 'list', 'table', 'inet', 'tapmesh_cluster')

async function portsSeen(host: string): Promise<number[]> {
  const { nftables } = JSON.parse(await lab.out(host, 'nft', '-j', 'list', 'set', 'inet', 'witness', 'ports'))
  return (nftables[1].set.elem ?? []).toSorted((a, b) => a - b)
}

/** @returns the ports of `host` that the packets reach, once they have reached all of `awaited` */
async function reached(host: string, from: string, packets: string[], awaited = [HARMLESS], prefix: string[] = []) {
  await lab.out(host, 'nft', 'flush', 'set', 'inet', 'witness', 'ports')
  return until(`packets from ${from} reach ports ${awaited} of ${host}`, async () => {
    await lab.out(from, ...prefix, '/usr/bin/python3', '-c', SEND, ...packets)
    const ports = await portsSeen(host)
    return awaited.every(port => ports.includes(port)) && ports
  })
}

async function untilEchoed(from: string, address: string, port: number): Promise<void> {
  await until(`${from} gets echoes from port ${port}`,
    async () => (await lab.run(from, 'python3', '-c', ASK, address, String(port))).code === 0)
}

const toEveryPort = (
  address: string,
): string[] => [`udp,0,${address},${TUNNEL}`, `udp,0,${address},${GOSSIP}`, `tcp,0,${address},${GOSSIP}`,
  `udp,0,${address},${HARMLESS}`]

lab.test('set up a task, a published echo service and an echo server on a host', async t => {
  await lab.client('node1').createNetwork({ name: 'dual', ipv6: true })
  await deployStable(lab, { name: 'echo', constraints: ['node.hostname==node2'], command: ['python3', '-c', ECHO, '7'],
    ports: [{ published: PUBLISHED, target: 7, protocol: 'udp' }] })
  await lab.bareTask('node1', 'task', 'dual')
  lab.start('node2', 'python3', '-c', ECHO, String(HOST_ECHO))
  for (const host of [...lab.nodes, 'client']) await lab.out(host, 'nft', WITNESS)
  for (const family of FAMILIES) await untilReached(lab, TASK, family.ofNode('node2'))
  await until('the rules of node1 have node2', async () => {
    const rules = await clusterRules()
    return FAMILIES.every(family => rules.includes(family.ofNode('node2')))
  })
  t.pass()
})

for (const family of FAMILIES) {
  const [node1, node2] = [family.ofNode('node1'), family.ofNode('node2')]

  lab.test(`${node2}: a task's egress reaches no cluster port of any node`, async t => {
    t.same(await reached('node2', TASK, toEveryPort(node2)), [HARMLESS], 'another node')
    t.same(await reached('node1', TASK, toEveryPort(node1)), [HARMLESS], 'its own node')
  })

  lab.test(`${node2}: a task reaches the gossip port of a host that is no node, but not the tunnel port`, async t => {
    t.same(await reached('client', TASK, toEveryPort(family.client)), [HARMLESS, GOSSIP])
  })

  lab.test(`${node2}: the replies to a task's datagrams from a cluster port reach the task, not its node`, async t => {
    await lab.out('node1', 'nft', 'flush', 'set', 'inet', 'witness', 'ports')
    for (const port of [PUBLISHED, HOST_ECHO]) await untilEchoed(TASK, node2, port)
    t.same(await portsSeen('node1'), [])
  })

  lab.test(`${node2}: a client cannot have a published port reply to a cluster port`, async t => {
    const packets = [TUNNEL, GOSSIP, HARMLESS].map(port => `udp,${port},${node2},${PUBLISHED},${node1}`)
    t.same(await reached('node1', 'client', packets), [HARMLESS])
  })

  lab.test(`${node2}: an unprivileged process on the host network reaches no tunnel port`, async t => {
    const asNobody = ['setpriv', '--reuid=65534', '--regid=65534', '--clear-groups']
    t.same(await reached('node2', 'node1', toEveryPort(node2), [HARMLESS], asNobody), [HARMLESS, GOSSIP])
  })
}

lab.test('trace predicts the drops', async t => {
  const whatIf = async (protocol: string, to: string) =>
    (await lab.run('node1', 'tapmesh', 'trace', '--what-if', `${protocol} task > ${to}`)).stdout
  t.match(await whatIf('udp', `${IPV4.client}:${TUNNEL}`), /must not reach a tunnel port/)
  t.match(await whatIf('tcp', `${IPV4.ofNode('node2')}:${GOSSIP}`), /must not reach a gossip port/)
  t.match(await whatIf('tcp', `${IPV4.client}:${GOSSIP}`), /would leave through egress/)
})

lab.test('a task reaches no static VTEP, on whichever port', async t => {
  await lab.tapmesh('node1', 'vtep', 'add', `${IPV4.client}:8472`)
  await until('the rule is in place', async () => (await clusterRules()).includes('dport 8472'))
  t.same(await reached('client', TASK, [8472, HARMLESS].map(port => `udp,0,${IPV4.client},${port}`)), [HARMLESS])
  await lab.tapmesh('node1', 'vtep', 'rm', `${IPV4.client}:8472`)
})

lab.test('the rules hold without a daemon, and return after a flush', async t => {
  const packets = toEveryPort(IPV4.ofNode('node2'))
  await lab.out('node1', 'nft', 'delete', 'table', 'inet', 'tapmesh_cluster')
  await until('the table is back',
    async () => (await lab.out('node1', 'nft', 'list', 'tables')).includes('tapmesh_cluster'))
  await lab.daemon('node1', 'stop')
  t.same(await reached('node2', TASK, packets), [HARMLESS])
  await lab.daemon('node1', 'start')
})

lab.test('a pod reaches a translated address on the tunnel port, unless it leads to a node or out of the cluster', async t => {
  const client = lab.client('node1')
  await client.createNetwork({ name: 'translated', subnet: '10.245.0.0/16' })
  const host = (await client.exposeNetwork('translated')).exposure!.address!
  for (const [name, address] of [['front', '10.245.1.1'], ['back', '10.245.1.2']] as const) {
    await lab.out('node1', 'ip', 'netns', 'add', name)
    await client.runTask({ name, netns: `/run/netns/${name}`, routed: true,
      networks: [{ network: 'translated', address }] })
  }
  const targets = { 'node1/back': '10.245.1.2', node1: host, node2: IPV4.ofNode('node2'), client: IPV4.client }
  // As kube-proxy does for Services.
  await lab.out('node1', 'nft', `table ip services { chain in { type nat hook prerouting priority -100
    ${Object.values(targets).map((to, n) => `ip daddr 10.96.0.${n + 1} dnat to ${to}`).join('\n')}
  }; }`)
  await lab.out('node1/back', 'nft', WITNESS)
  for (const [n, [name, address]] of Object.entries(targets).entries()) {
    const expected = name === 'node1/back' ? [HARMLESS, TUNNEL] : [HARMLESS]
    for (const to of [`10.96.0.${n + 1}`, address]) {
      const packets = [`udp,0,${to},${TUNNEL}`, `udp,${TUNNEL},${to},${TUNNEL}`, `udp,0,${to},${HARMLESS}`]
      t.same(await reached(name, 'node1/front', packets, expected), expected, `${name} at ${to}`)
    }
  }
  await lab.out('node1', 'nft', 'delete', 'table', 'ip', 'services')
  await lab.tapmesh('node1', 'rm', '-f', 'front', 'back')
})

lab.test('with egress disabled, a routed pod reaches no cluster port, but those ports of other pods', async t => {
  await lab.tapmesh('node1', 'rm', '-f', 'task')
  appendFileSync(lab.path('node1', '/etc/tapmesh/tapmesh.yaml'), '\negress: {enabled: false}\n')
  await lab.daemon('node1', 'restart')
  const client = lab.client('node1')
  await client.createNetwork({ name: 'pods', subnet: '10.244.0.0/16' })
  const host = (await client.exposeNetwork('pods')).exposure!.address!
  for (const [name, address] of [['one', '10.244.1.1'], ['two', '10.244.1.2']] as const) {
    await lab.out('node1', 'ip', 'netns', 'add', name)
    await client.runTask({ name, netns: `/run/netns/${name}`, routed: true, networks: [{ network: 'pods', address }] })
  }
  t.same(await reached('node2', 'node1/one', toEveryPort(IPV4.ofNode('node2'))), [HARMLESS], 'another node')
  t.same(await reached('node1', 'node1/one', toEveryPort(host)), [HARMLESS], 'its own node')
  await untilEchoed('node1/one', IPV4.ofNode('node2'), HOST_ECHO)
  await lab.out('node1/two', 'nft', WITNESS)
  // Packet workers keep the order only within a flow.
  const all = [HARMLESS, TUNNEL, GOSSIP]
  t.same(await reached('node1/two', 'node1/one', toEveryPort('10.244.1.2'), all), all, 'another pod')
})

// With egress enabled, packets for the tunnel port bypass conntrack, so no engine masquerades them.
lab.test('a container that another engine masquerades reaches no cluster port of another node', async t => {
  await lab.sh('node1',
    `ip netns add tm-foreign; ip link add name foreign0 type bridge; sysctl -qw net.ipv4.ip_forward=1
    ip link add name foreign1 up master foreign0 type veth peer name eth0 netns tm-foreign
    ip address add 172.30.0.1/24 dev foreign0; ip link set dev foreign0 up
    ip -n tm-foreign address add 172.30.0.2/24 dev eth0; ip -n tm-foreign link set dev eth0 up
    ip -n tm-foreign route add default via 172.30.0.1
    nft 'table ip foreign { chain out { type nat hook postrouting priority 100; ip saddr 172.30.0.0/24 masquerade; }; }'`)
  t.same(await reached('node2', 'node1/foreign', toEveryPort(IPV4.ofNode('node2'))), [HARMLESS])
})

lab.test('a node port leads to the tunnel port of a pod, but not of a node', async t => {
  const client = lab.client('node1')
  await client.exposeNetwork('translated', { pods: true })
  await client.runTask({ name: 'back', netns: '/run/netns/back', routed: true,
    networks: [{ network: 'translated', address: '10.245.1.2' }] })
  const targets = { 'node1/back': '10.245.1.2', node1: IPV4.ofNode('node1'), node2: IPV4.ofNode('node2') }
  const rules = Object.values(targets).flatMap((to, n) =>
    [TUNNEL, HARMLESS].map((port, i) => `udp dport ${NODE_PORT + 2 * n + i} dnat to ${to}:${port}`)
  )
  await lab.out('node1', 'sysctl', '-q', 'net.ipv4.ip_forward=1')
  await lab.out('node1', 'nft', `table ip services {
    chain in { type nat hook prerouting priority -100; ${rules.join('; ')}; }
    chain out { type nat hook postrouting priority 100; ct status dnat masquerade; }; }`)
  await until('the rule',
    async () => (await lab.sh('node1', 'nft list table ip tapmesh_host')).includes('lead to the tunnel'))
  for (const [n, name] of Object.keys(targets).entries()) {
    const expected = name === 'node1/back' ? [HARMLESS, TUNNEL] : [HARMLESS]
    const packets = [0, 1].map(i => `udp,0,${IPV4.ofNode('node1')},${NODE_PORT + 2 * n + i}`)
    t.same(await reached(name, 'client', packets, expected), expected, name)
  }
})

// It cuts node1 off from node2.
lab.test("a node's own outgoing packets pass a bridge", async t => {
  await lab.sh('node1', `ip netns add tm-beyond; ip link add name lan up type bridge nf_call_iptables 1
    ip link add name near up type veth peer name near-port; ip link set dev near-port up master lan
    ip link add name far-port up master lan type veth peer name eth0 netns tm-beyond
    ip -n tm-beyond address add ${IPV4.ofNode('node2')}/24 dev eth0; ip -n tm-beyond link set dev eth0 up
    ip route add ${IPV4.ofNode('node2')} dev near src ${IPV4.ofNode('node1')}`)
  await lab.out('node1/beyond', 'nft', WITNESS)
  t.same(await reached('node1/beyond', 'node1', toEveryPort(IPV4.ofNode('node2'))), [HARMLESS, TUNNEL, GOSSIP])
})
