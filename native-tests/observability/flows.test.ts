// tapmesh flows lists exactly the traffic that each test makes, on every path.
import type { Test } from 'tap'
import type { ClusterFlowView } from '../../src/api/client.ts'
import { createService, NETWORK, type Service } from '../forwarding/dual-stack-service.ts'
import { untilEqual } from '../harness/cluster.ts'
import { untilBalanced } from '../harness/deploy.ts'
import { FAMILIES } from '../harness/families.ts'
import { useLab } from '../harness/lab.ts'
import type { Running } from '../harness/running.ts'
import { placeOf, untilConverged } from '../harness/services.ts'
import { untilListens } from '../harness/traffic.ts'
import { untilSame } from '../harness/until-same.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', ipv6: true,
  needs: { tools: ['dig', 'ip', 'nft', 'ping', 'python3', 'ss'] } })
const [IPV4, IPV6] = FAMILIES
/** Above every client's port, so that only its listener shows who opened a connection. */
const HIGH_PORT = 65_000
/** Echoes on TCP ports 80 and HIGH_PORT and on UDP port 80. UDP port 82 is open and silent. */
const SERVER = ['python3', '-c', `import socket, threading
def echo(c):
    while data := c.recv(99): c.sendall(data)
def serve(s):
    while True: threading.Thread(target=echo, args=(s.accept()[0],)).start()
udp, silent = [socket.socket(socket.AF_INET6, socket.SOCK_DGRAM) for _ in range(2)]
udp.bind(('::', 80)); silent.bind(('::', 82))
for port in ${HIGH_PORT}, 80:
    s = socket.create_server(('::', port), family=socket.AF_INET6, dualstack_ipv6=True)
    threading.Thread(target=serve, args=(s,)).start()
while True: udp.sendto(*udp.recvfrom(99))`]
/** Makes one connection for each "PROTOCOL HOST PORT", and waits long enough to retransmit a SYN. */
const CONNECT = `import socket, sys, concurrent.futures as f
def connect(target):
    protocol, host, port = target.split()
    s = socket.socket(socket.AF_INET6 if ':' in host else socket.AF_INET, socket.SOCK_STREAM if protocol == 'tcp' else socket.SOCK_DGRAM)
    s.settimeout(2.5)
    try: s.connect((host, int(port))); s.send(b'x'); s.recv(1)
    except OSError: pass
list(f.ThreadPoolExecutor(32).map(connect, sys.argv[1:]))`
const POOL = `import socket, sys, time
pool = [socket.create_connection((host, ${HIGH_PORT})) for host in sys.argv[1:] * 2]
while all(s.send(b'x') and s.recv(1) for s in pool): print('echo', flush=True); time.sleep(0.2)`

let web: Service
let watcher: Running

const tapmesh = (line: string, ...more: string[]): Promise<string> => lab.tapmesh('node1', ...line.split(' '), ...more)
const connect = (where: string, ...targets: string[]): Promise<string> =>
  lab.out(where, 'python3', '-c', CONNECT, ...targets)
const inBoth = (address: string): string[] => FAMILIES.map(({ inNetwork }) => inNetwork(NETWORK, address))
const everyKind = (host: string): string[] => [`tcp ${host} 80`, `udp ${host} 80`, `tcp ${host} 81`, `udp ${host} 82`]

async function flowsOf(name: string): Promise<ClusterFlowView[]> {
  return (await lab.client('node1').clusterFlows()).flows.filter(({ destination, source }) =>
    source.name === name || destination.name === name
  )
}

function expectFlows(t: Test, name: string, lines: string[]): Promise<void> {
  return untilSame(t, `the flows of ${name}`,
    async () =>
      (await flowsOf(name)).map(flow =>
        [flow.source.name, flow.destination.name, flow.publishedPort, flow.port, flow.protocol, flow.verdict,
          flow.count, flow.hasNoBackend && 'no-backend', flow.isAudited && 'audited', flow.direction, ...flow.policies]
          .filter(Boolean).join(' ')
      ).sort(), lines.toSorted())
}

async function newTask(name: string, node = 'node1'): Promise<string> {
  await lab.bareTask(node, name, 'dual', { labels: { [name]: '' } })
  await untilEqual(lab)
  return `${node}/${name}`
}

lab.test('connections that are older than the watch appear in their direction, and stay', async t => {
  lab.start('client', ...SERVER)
  web = await createService(lab, 80, SERVER)
  await untilListens(lab, 'client', 80)
  const pool = lab.start(await newTask('pool'), 'python3', '-c', POOL, web.VIP, inBoth(web.direct)[1], IPV4.client)
  await until('the pool is open', () => pool.stdout.includes('echo'))
  // With these entries, conntrack's table is listed in several parts, and the connections of "early" start meanwhile.
  // The kernel later removes them in a burst, which must not count as lost connections.
  const early = await newTask('early')
  await lab.out(await newTask('filler'), 'python3', '-c', `import socket
for port in range(10000, 20000):
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as s:
        s.bind(('', port)); s.sendto(b'x', ('${IPV4.client}', 80)); s.recv(1)`)
  await flowsOf('early')
  const earlyPool = lab.start(early, 'python3', '-c', POOL, ...Array(10).fill(IPV4.client))
  watcher = lab.start('node1', 'tapmesh', 'flows', '--follow', 'pool')
  const expected = [`pool web ${HIGH_PORT} tcp answered 4`, `pool ${IPV4.client} ${HIGH_PORT} tcp answered 2`]
  await expectFlows(t, 'pool', expected)
  const now = new Date().toISOString()
  await until('they are seen again', async () => (await flowsOf('pool')).every(({ lastSeen }) => lastSeen > now))
  await expectFlows(t, 'pool', expected)
  await until('--follow prints them', () => watcher.stdout.includes(`pool -> web ${HIGH_PORT}/tcp answered (4)`))
  await expectFlows(t, 'early', [`early ${IPV4.client} ${HIGH_PORT} tcp answered 20`])
  await Promise.all([pool.stop(), earlyPool.stop()])
})

lab.test('direct and balanced connections count once, from either node and in both families', async t => {
  const hosts = [web.direct, web.VIP].flatMap(inBoth)
  await Promise.all([['far', 'node1'], ['near', 'node2']].map(async ([name, node]) => {
    const where = await newTask(name, node)
    for (const host of hosts) await lab.run(where, 'ping', '-c', '1', host)
    await connect(where, ...hosts.flatMap(host => [...everyKind(host), `udp ${host} 81`]))
    await expectFlows(t, name,
      ['icmp answered', '80 tcp answered', '80 udp answered', '81 tcp refused', '81 udp refused', '82 udp unanswered']
        .map(what => `${name} web ${what} 4`))
  }))
  t.match(await tapmesh('flows --filter verdict=refused --filter port=81/tcp far'),
    /DETAIL\nfar +web +81\/tcp +dual +refused +4 .* by web\.1 on node2\n?$/)
})

lab.test('egress', async t => {
  const where = await newTask('out')
  for (const { client } of FAMILIES) await lab.run(where, 'ping', '-c', '1', client)
  await connect(where, ...FAMILIES.flatMap(({ client }) => everyKind(client)))
  await lab.client('node1').removeTask('out', true)
  await expectFlows(t, 'out',
    FAMILIES.flatMap(({ client }) =>
      ['icmp answered', '80 tcp answered', '80 udp answered', '81 tcp refused', '82 udp unanswered'].map(what =>
        `out ${client} ${what} 1`
      )
    ))
})

lab.test('egress counts connections that reuse one port at once, and a late reply', async t => {
  const where = await newTask('reuse')
  const late = lab.start('client', 'python3', '-c', `import socket
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.bind(('', 83)); print('bound', flush=True)
packet = s.recvfrom(9); socket.create_server(('', 84)).accept(); s.sendto(*packet)`)
  await until('the server is bound', () => late.stdout.includes('bound'))
  await lab.out(where, 'python3', '-c', `import socket, struct
for port in [80, 81] * 50:
    with socket.socket() as s:
        s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack('ii', 1, 0)); s.bind(('', 20000 + port))
        if s.connect_ex(('${IPV4.client}', port)) == 0: s.send(b'x'); s.recv(1)`)
  await connect(where, `udp ${IPV4.client} 83`)
  const expected = (verdict: string): string[] =>
    ['80 tcp answered 50', '81 tcp refused 50', `83 udp ${verdict} 1`].map(what => `reuse ${IPV4.client} ${what}`)
  await expectFlows(t, 'reuse', expected('unanswered'))
  await connect('client', 'tcp 127.0.0.1 84')
  await expectFlows(t, 'reuse', expected('answered'))
})

lab.test('a denial is listed once with its policy, until a newer verdict supersedes it', async t => {
  const where = await newTask('guest')
  await tapmesh('policy create in --to service=web')
  await tapmesh('policy create out --egress --from label=guest --to service=web --port 80/tcp')
  const targets = [`tcp ${web.VIP} 80`, `udp ${web.direct} 80`, `tcp ${IPV4.client} 80`]
  await connect(where, ...targets)
  await expectFlows(t, 'guest', ['guest web 80 tcp denied 1 ingress in', 'guest web 80 udp denied 1 egress out',
    `guest ${IPV4.client} 80 tcp denied 1 egress out`])
  await tapmesh('policy rm in out')
  await tapmesh('policy create in --audit --to service=web')
  await tapmesh('policy create out --audit --egress --from label=guest --to service=web')
  await connect(where, ...targets)
  await expectFlows(t, 'guest', ['guest web 80 tcp answered 1 audited ingress in',
    'guest web 80 udp answered 1 audited ingress in', `guest ${IPV4.client} 80 tcp answered 1 audited egress out`])
  await tapmesh('policy rm in out')
})

lab.test('an open egress connection that a policy revokes is only denied', async t => {
  const sender = lab.start(await newTask('cut'), 'bash', '-c',
    `while echo; do sleep 0.2; done >/dev/udp/${IPV4.client}/80`)
  await expectFlows(t, 'cut', [`cut ${IPV4.client} 80 udp answered 1`])
  await tapmesh('policy create cut --egress --from label=cut')
  // Conntrack also refreshes an entry for packets that are then dropped. Its table is read every few seconds.
  await until('the denial has lasted',
    async () =>
      (await flowsOf('cut')).some(({ firstSeen, lastSeen, verdict }) =>
        verdict === 'denied' && Date.parse(lastSeen) - Date.parse(firstSeen) > 6000
      ))
  await expectFlows(t, 'cut', [`cut ${IPV4.client} 80 udp denied 1 egress cut`])
  await sender.stop()
  await tapmesh('policy rm cut')
})

lab.test('a VIP and published ports, without a backend, with one, and denied', async t => {
  await tapmesh(
    'service create -d --name door --network dual --replicas 0 --constraint node.hostname==node2 -p 8080:80 -p 8081:81/udp -p published=8082,target=65000,source=preserve --',
    ...SERVER,
  )
  const vip = await untilBalanced(lab, 'door', 'dual', 0)
  const untilPublished = () =>
    Promise.all(
      lab.nodes.map(node =>
        until(`${node} publishes the ports`,
          async () => (await lab.out(node, 'nft', 'list', 'ruleset')).includes('8082'))
      ),
    )
  await untilPublished()
  await connect('node1/client', `tcp ${vip} 80`)
  await lab.out('node1/far', 'dig', '+time=50', '@127.0.0.11', 'door')
  await connect('client', `tcp ${IPV4.ofNode('node1')} 8080`)
  await expectFlows(t, 'door', ['far door dns refused 1 no-backend', 'client door 80 tcp refused 1 no-backend',
    `${IPV4.client} door 8080 80 tcp refused 1 no-backend`])

  await tapmesh('service scale -d door=1')
  const door = await placeOf(lab, (await untilConverged(lab, 'door', 1))[0])
  await untilListens(lab, door, 80)
  for (const network of ['dual', 'ingress']) await untilBalanced(lab, 'door', network, 1)
  for (const where of ['node1/client', door]) await connect(where, `tcp ${vip} 80`)
  const targets = FAMILIES.flatMap(({ ofNode }) => lab.nodes.map(ofNode)).flatMap(
    host => [`tcp ${host} 8080`, `udp ${host} 8081`, `tcp ${host} 8082`],
  )
  const expected = (tcp: string,
    udp: string): string[] => ['client door 80 tcp answered 1', 'door door 80 tcp answered 1',
    ...FAMILIES.flatMap(({ client }) =>
      [`8080 80 tcp ${tcp}`, `8081 81 udp ${udp}`, `8082 ${HIGH_PORT} tcp ${tcp}`].map(what => `${client} door ${what}`)
    )]
  await connect('client', ...targets)
  await expectFlows(t, 'door', expected('answered 2', 'refused 2'))

  await tapmesh('policy create shut --to service=door')
  await connect('client', ...targets)
  await expectFlows(t, 'door', expected('denied 2 ingress shut', 'denied 2 ingress shut'))
  await tapmesh('policy rm shut')
})

lab.test('routed pods, on one node and across nodes', async t => {
  await lab.client('node1').exposeNetwork('dual')
  for (const [n, name] of ['db', 'api'].entries()) {
    await lab.out('node1', 'ip', 'netns', 'add', name)
    await lab.client('node1').runTask({ name, netns: `/run/netns/${name}`, routed: true, remove: true,
      labels: { 'io.kubernetes.pod.name': name, 'io.kubernetes.pod.namespace': 'shop' },
      networks: [{ network: 'dual', address: `10.77.0.${200 + n}` }] })
  }
  lab.start('node1/db', ...SERVER)
  await untilListens(lab, 'node1/db', 80)
  await untilEqual(lab)
  const db = inBoth('10.77.0.200').map(host => `tcp ${host} 80`)
  await connect('node1/api', ...db, `tcp ${web.VIP} 80`, `tcp ${IPV6.inNetwork(NETWORK, web.direct)} 80`,
    `tcp ${IPV4.client} 80`)
  for (const where of ['node2/near', 'node1']) await connect(where, ...db)
  await expectFlows(t, 'shop/api', ['shop/api shop/db 80 tcp answered 2', 'shop/api web 80 tcp answered 2',
    `shop/api ${IPV4.client} 80 tcp answered 1`])
  await expectFlows(t, 'shop/db', ['shop/api', 'near', 'node1'].map(source => `${source} shop/db 80 tcp answered 2`))
})

lab.test('a port scan is one row, beside the open port', async t => {
  await connect(await newTask('scan'), ...Array.from({ length: 3000 }, (_, n) => `tcp ${web.direct} ${n + 1}`))
  await expectFlows(t, 'scan', ['scan web tcp refused 2999', 'scan web 80 tcp answered 1'])
  t.same((await lab.client('node1').clusterFlows()).notes, [])
})

lab.test('collection ends after its watcher is killed', async t => {
  // Netfilter sockets (protocol 12) in conntrack's groups for new and destroyed entries.
  const collects = async (node: string): Promise<boolean> =>
    / 12 +\d+ +00000005 /.test(await lab.out(node, 'cat', '/proc/net/netlink'))
  t.ok(await collects('node2'))
  await watcher.stop('SIGKILL')
  for (const node of lab.nodes) await until(`${node} stops collecting`, async () => !await collects(node))
  t.same(await flowsOf('scan'), [])
})
