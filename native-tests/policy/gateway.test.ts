// Filtering at the border of the cluster: policies on egress interfaces and routed pods, and `allow` of published ports.
import { FAMILIES } from '../harness/families.ts'
import { useLab } from '../harness/lab.ts'
import type { Running } from '../harness/running.ts'
import { untilConverged } from '../harness/services.ts'
import { untilListens } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 3, peers: 'cluster', ipv6: true, timers: { reconcileSeconds: 1 },
  needs: { tools: ['ip', 'mount', 'nft', 'python3', 'ss'] } })
const [IPV4, IPV6] = FAMILIES
const APP = 'node1/app'
/** Echoes on TCP ports 7001 and 7002, in both families. */
const SERVER = ['python3', '-c', `import socket, threading
def echo(c):
    while data := c.recv(99): c.sendall(data)
def serve(s):
    while True: threading.Thread(target=echo, args=(s.accept()[0],)).start()
for port in 7001, 7002:
    s = socket.create_server(('::', port), family=socket.AF_INET6, dualstack_ipv6=True)
    threading.Thread(target=serve, args=(s,)).start()`]
/** Prints those of its arguments, "HOST PORT", that accept a connection within a second. */
const PROBE = `import socket, sys, concurrent.futures as f
def probe(target):
    try: return socket.create_connection(tuple(target.split()), 1) and target
    except OSError: pass
print(*filter(None, f.ThreadPoolExecutor(16).map(probe, sys.argv[1:])), sep=',', end='')`
/** Uses one connection until it stalls. */
const STREAM = `import socket, sys, time
s = socket.create_connection(tuple(sys.argv[1:]), 2)
try:
    while s.send(b'x') and s.recv(1): print('echo', flush=True); time.sleep(0.05)
except TimeoutError: print('stalled', flush=True)`

async function reached(where: string, ...targets: string[]): Promise<string[]> {
  return (await lab.out(where, 'python3', '-c', PROBE, ...targets)).split(',').filter(target => target !== '')
}

/** Opens a connection, and waits until `revoke` has ended it. */
async function untilRevoked(where: string, host: string, port: number, revoke: () => Promise<unknown>): Promise<void> {
  const stream = lab.start(where, 'python3', '-c', STREAM, host, String(port))
  await until('the connection works', () => stream.stdout.includes('echo'))
  await revoke()
  await until('the connection stalls', () => stream.stdout.includes('stalled'))
}

const tapmesh = (line: string, ...more: string[]): Promise<string> => lab.tapmesh('node1', ...line.split(' '), ...more)
const OUTSIDE = FAMILIES.flatMap(({ client }) => [`${client} 7001`, `${client} 7002`])
const HOST = `${IPV4.ofNode('node1')} 7001`
const servers: Running[] = []

lab.test('a policy covers the egress interface, in both directions and both families', async t => {
  servers.push(...['client', 'node1'].map(where => lab.start(where, ...SERVER)))
  await Promise.all(['client', 'node1'].map(where => untilListens(lab, where, 7002)))
  await tapmesh('network create --attachable --ipv6 --subnet 10.71.0.0/24 --subnet fd00:71::/64 border')
  await tapmesh('policy create out --egress --from label=app --port 7001/tcp',
    '--to', 'cidr=192.168.56.0/24,except=192.168.56.8/29', '--to', `cidr=${IPV6.client}/128`)
  await lab.bareTask('node1', 'app', 'border', { labels: { app: '' }, command: SERVER })
  t.same(await reached(APP, ...OUTSIDE, HOST), [OUTSIDE[0], OUTSIDE[2]], 'from its first packet')
  const inside = `${(await lab.task('node1', 'app')).wayOut!.address} 7001`
  await untilListens(lab, APP, 7002)
  t.same(await reached('node1', inside), [inside], 'replies pass')
  await untilRevoked('node1', inside.split(' ')[0]!, 7001, () => tapmesh('policy create in --to label=app'))

  await lab.daemon('node1', 'stop')
  t.same(await reached(APP, ...OUTSIDE, HOST), [OUTSIDE[0], OUTSIDE[2]], 'without a daemon')
  await lab.daemon('node1', 'start')
  await tapmesh('policy create none --egress --from label=app')
  await untilRevoked(APP, IPV6.client, 7001, () => tapmesh('policy rm out'))
  await tapmesh('policy rm in none')
})

lab.test('an audit policy reports connections on the egress interface, and drops none', async t => {
  await tapmesh(`policy create watch --audit --egress --from label=app --to cidr=${IPV4.client}/32 --port 7001/tcp`)
  t.same(await reached(APP, ...OUTSIDE), OUTSIDE)
  const { connections } = await lab.client('node1').connections({ policy: 'watch' })
  t.same(connections.map(({ allowedBy, peer, port, target, verdict }) =>
    `${target.task} ${peer.address} ${port} ${verdict} ${allowedBy}`).sort(),
  OUTSIDE.map((target, n) => `app ${target} ${n === 0 ? 'allowed watch' : 'audited null'}`))
  await tapmesh('policy rm watch')
  t.notMatch(await lab.out('node1', 'nft', 'list', 'tables'), /tapmesh_policy/)
})

lab.test('without nft, a selected task loses its egress interface', async t => {
  await lab.out('node1', 'mount', '--bind', '/dev/null', '/usr/sbin/nft')
  const { stderr } = await lab.run('node1', 'tapmesh', 'policy', 'create', 'out', '--egress', '--from', 'label=app',
    '--to', `cidr=${IPV4.client}/32`, '--port', '7001/tcp')
  t.match(stderr, /node1/)
  t.same(await reached(APP, ...OUTSIDE), [])
  await lab.out('node1', 'umount', '-l', '/usr/sbin/nft')
  await until('it is restored', async () => (await reached(APP, OUTSIDE[0]!)).length === 1)
  await tapmesh('policy rm out')
  await lab.client('node1').removeTask('app', true)
  await Promise.all(servers.map(server => server.stop()))
})

lab.test('a policy covers routed pods on one node', async t => {
  await lab.client('node1').exposeNetwork('border')
  await tapmesh('policy create db --to label=db --from label=api --port 7001/tcp')
  const pods = ['db', 'api', 'other']
  for (const [n, name] of pods.entries()) {
    await lab.out('node1', 'ip', 'netns', 'add', name)
    await lab.client('node1').runTask({ name, netns: `/run/netns/${name}`, routed: true, remove: true,
      labels: { [name]: '' }, networks: [{ network: 'border', address: `10.71.0.${17 + n}` }] })
  }
  const server = lab.start('node1/db', ...SERVER)
  await untilListens(lab, 'node1/db', 7002)
  const targets = ['10.71.0.17 7001', 'fd00:71::11 7001', '10.71.0.17 7002']
  t.same(await Promise.all(['node1/api', 'node1/other', 'node1'].map(where => reached(where, ...targets))),
    [targets.slice(0, 2), [], targets])
  await server.stop()
  await tapmesh('policy rm db')
  for (const name of pods) {
    await lab.client('node1').removeTask(name, true)
    await lab.out('node1', 'ip', 'netns', 'delete', name)
  }
  await lab.client('node1').hideNetwork('border')
  await tapmesh('network rm border')
})

lab.test('a published port accepts only the clients in its allow list', async t => {
  const port = (number: number, mode: string, ...allow: string[]): string =>
    [`published=${number},target=7001,mode=${mode}`, ...allow.map(cidr => `allow=${cidr}`)].join()
  await tapmesh('service create --detach --name door --constraint node.hostname==node2',
    '--publish', port(8001, 'ingress', IPV4.client, IPV6.client), '--publish', port(8002, 'host', IPV4.client), '--', ...SERVER)
  await untilConverged(lab, 'door', 1)
  const targets = FAMILIES.flatMap(({ ofNode }) => [`${ofNode('node1')} 8001`, `${ofNode('node2')} 8002`])
  await until('the listed clients connect', async () => (await reached('client', ...targets.slice(0, 3))).length === 3)
  t.same(await Promise.all([reached('client', targets[3]!), reached('node3', ...targets.filter(one => one.endsWith('8002')))]),
    [[], []])
  await untilRevoked('client', IPV4.ofNode('node1'), 8001,
    () => tapmesh('service update --detach door --publish-add', port(8001, 'ingress', IPV6.client)))
  t.same(await reached('client', targets[0]!, targets[2]!), [targets[2]])
  t.ok(await lab.drops('node1', 'client_not_allowed') > 0)
  await tapmesh('service rm door')
})
