// Connections that are older than a policy, and clients that are gone before their connections are read.
import { untilEqual } from '../harness/cluster.ts'
import { deployNetwork } from '../harness/deploy.ts'
import { useLab } from '../harness/lab.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 1, peers: 'cluster', needs: { tools: ['nft', 'python3'] } })
const SERVER = `
import socket, threading
def echo(peer):
    while data := peer.recv(99): peer.send(data)
server = socket.create_server(('', 50051))
print('listening', flush=True)
while True: threading.Thread(target=echo, args=server.accept()[:1], daemon=True).start()`
/** It is idle until the file exists. */
const CLIENT = `
import os, socket, sys, time
peer = socket.create_connection((sys.argv[1], 50051))
print('connected', flush=True)
while not os.path.exists('/run/send'): time.sleep(0.05)
peer.send(b'survived')
print(peer.recv(99).decode(), flush=True)`
/** Each datagram starts a connection, because it has a source port of its own. */
const BURST = `
import socket, sys
for port in range(10000, 10000 + int(sys.argv[2])):
  with socket.socket(type=socket.SOCK_DGRAM) as s:
    s.bind(('', port))
    s.sendto(b'', ('192.168.56.1', int(sys.argv[1])))`
const CLIENTS = 8
let address = ''

lab.test('an allowed connection to a high port survives the first policies of both of its ends', async t => {
  await deployNetwork(lab, 'net')
  for (const role of ['db', 'app']) await lab.bareTask('node1', role, 'net', { labels: { role } })
  await untilEqual(lab)
  address = (await lab.task('node1', 'db')).endpoints[0]!.address
  const server = lab.start('node1/db', 'python3', '-c', SERVER)
  await until('the server', () => server.stdout.includes('listening'))
  const client = lab.start('node1/app', 'python3', '-c', CLIENT, address)
  await until('the connection', () => client.stdout.includes('connected'))
  const ingress = [{ peers: [{ labels: ['role=app'] }],
    ports: [{ protocol: 'tcp' as const, first: 50_051, last: 50_051 }] }]
  await lab.client('node1').createPolicy({ name: 'db', targets: [{ labels: ['role=db'] }], ingress, egress: [] })
  await lab.client('node1').createPolicy({ name: 'app', targets: [{ labels: ['role=app'] }], ingress: [] })
  await lab.sh('node1/app', 'touch /run/send')
  const denials = async () => await lab.drops('node1', 'policy_ingress') + await lab.drops('node1', 'policy_egress')
  await until('a reply or a denial', async () => client.stdout.includes('survived') || await denials() > 0)
  t.match(client.stdout, 'survived')
})

lab.test('clients that share a name and an address, and leave at once, are suggested by their labels', async t => {
  const client = lab.client('node1')
  for (const name of ['db', 'app']) await client.removePolicy(name)
  await client.createPolicy({ name: 'audit', targets: [{ labels: ['role=db'] }], ingress: [], audit: true })
  const shared = address.replace(/\d+$/, '200')
  for (let n = 0; n < CLIENTS; n++) {
    await lab.bareTask('node1', 'job', `net,ip=${shared}`, { labels: { job: String(n) } })
    await lab.out('node1/job', 'bash', '-c', `: >/dev/tcp/${address}/50051`)
    await client.removeTask('job', true)
  }
  const { stderr, stdout } = await lab.run('node1', 'tapmesh', 'policy', 'suggest', 'audit')
  t.same(stdout.match(/label=job=\d+|cidr=\S+/g), Array.from({ length: CLIENTS }, (_, n) => `label=job=${n}`))
  t.equal(stderr, '')
})

lab.test('the egress of selected tasks that leave at once is recorded', async t => {
  const client = lab.client('node1')
  await client.createPolicy({ name: 'out', targets: [{ labels: ['port'] }], egress: [], audit: true })
  const ports = Array.from({ length: CLIENTS }, (_, n) => 7001 + n)
  for (const port of ports) {
    await lab.bareTask('node1', 'job', 'net', { labels: { port: String(port) } })
    await lab.out('node1/job', 'bash', '-c', `echo >/dev/udp/192.168.56.1/${port}`)
    await client.removeTask('job', true)
  }
  const { stdout } = await lab.run('node1', 'tapmesh', 'policy', 'suggest', 'out')
  t.same(stdout.match(/\d+(?=\/udp)/g)?.map(Number).sort((a, b) => a - b), ports)
})

lab.test('a query has every connection made before it, or counts it as lost', async t => {
  await lab.bareTask('node1', 'job', 'net', { labels: { port: 'any' } })
  const burst = (port: number, count: number) => lab.out('node1/job', 'python3', '-c', BURST, `${port}`, `${count}`)
  const counts = async (port: number): Promise<[recorded: number, lost: number]> => {
    const { connections, nodes } = await lab.client('node1').connections({ policy: 'out' })
    return [connections.find(one => one.port === port)?.count ?? 0, nodes[0]!.lost]
  }
  for (const port of [8001, 8002, 8003]) {
    await burst(port, 1)
    t.same(await counts(port), [1, 0])
  }
  // The socket overflows, and no later packet reveals the gap.
  await lab.sh('node1', 'kill -STOP $(cat /run/tapmesh/tapmesh.pid)')
  await burst(8004, 15_000).finally(() => lab.sh('node1', 'kill -CONT $(cat /run/tapmesh/tapmesh.pid)'))
  const [recorded, lost] = await counts(8004)
  t.ok(recorded > 2000 && lost > 0, `${recorded} recorded, ${lost} lost`)
  t.equal(recorded + lost, 15_000)
})
