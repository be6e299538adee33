// A task that sends to a port of its node before the port is published gets replies afterwards.
import { useLab } from '../harness/lab.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 1, peers: 'cluster', ipv6: true, needs: { tools: ['python3'] } })

const SERVER = `import socket
udp = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
udp.bind(('::', 53))
while True: udp.sendto(*udp.recvfrom(100))`

/** Uses one source port until it has a reply. */
const CLIENT = `import socket, sys, time
udp = socket.socket(socket.AF_INET6 if ':' in sys.argv[1] else socket.AF_INET, socket.SOCK_DGRAM)
udp.settimeout(0.2)
while True:
    udp.sendto(b'reply', (sys.argv[1], 5353))
    print('sent', flush=True)
    try: sys.exit(print(udp.recv(100).decode()))
    except OSError: pass`

lab.test('UDP flows that started before the port was published', async t => {
  await lab.tapmesh('node1', 'network', 'create', '--ipv6', 'dual')
  await lab.tapmesh('node1', 'run', '-d', '--name', 'early', '--network', 'dual')
  const clients = ['192.168.56.11', 'fd00:56::11'].map(address => ({
    address,
    running: lab.start('node1/early', 'python3', '-c', CLIENT, address),
  }))
  t.teardown(() => Promise.all(clients.map(({ running }) => running.stop())))
  await until('both have sent', () => clients.every(({ running }) => running.stdout.includes('sent')))
  await lab.tapmesh('node1', 'service', 'create', '-d', '--name', 'echo', '--network', 'dual', '--publish',
    'mode=host,published=5353,target=53,protocol=udp,source=preserve', '--', 'python3', '-c', SERVER)
  await Promise.all(
    clients.map(({ address, running }) =>
      t.resolves(until(`a reply from ${address}`, () => running.stdout.includes('reply')), address)
    ),
  )
})

// Otherwise the conversation would start, and its client address would change when the daemon deletes the conntrack entry.
lab.test('until the host masquerades such a client, replies to it do not use the ingress network', async t => {
  await lab.tapmesh('node1', 'service', 'create', '-q', '--name', 'mesh', '--network', 'dual', '--publish',
    'published=5354,target=53,protocol=udp,source=preserve', '--', 'python3', '-c', SERVER)
  const [server] = /mesh\.1\.\w+/.exec(await lab.tapmesh('node1', 'ps'))!
  const routeOf = async (task: string, ...query: string[]) =>
    JSON.parse(await lab.tapmesh('node1', 'exec', task, 'ip', '-j', 'route', 'get', ...query))[0]
  for (const host of ['192.168.56.11', 'fd00:56::11']) {
    const { prefsrc: client } = await routeOf('early', host)
    const { dev: egress } = await routeOf(server, host)
    t.not((await routeOf(server, host, 'ipproto', 'udp', 'sport', '53')).dev, egress, host)
    t.equal((await routeOf(server, client, 'ipproto', 'udp', 'sport', '53')).dev, egress, client)
  }
})
