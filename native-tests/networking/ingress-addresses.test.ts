// Ports that are published on one address: who reaches them, and who does not.
// job: dns-and-ingress 4
import { untilEqual } from '../harness/cluster.ts'
import { WHOAMI } from '../harness/deploy.ts'
import { useLab } from '../harness/lab.ts'
import { steeredPorts, untilLed } from '../harness/services.ts'
import { until } from '../harness/wait.ts'
import { untilStable } from './converged.ts'
import { addressOf, ask } from './ingress-lab.ts'

const lab = useLab({ nodes: 3, peers: 'cluster', timers: { reconcileSeconds: 3 }, needs: { tools: ['curl', 'ip'] } })
const REFUSED = 7

const curl = async (from: string, target: string, seconds = 60) =>
  (await lab.run(from, 'curl', '-s', '--max-time', String(seconds), `http://${target}/`)).code
/** A request during a change may get no response, so each attempt is short. */
const untilCode = (from: string, target: string, code: number) =>
  until(`curl from ${from} to ${target} exits with ${code}`, async () => await curl(from, target, 5) === code)

lab.test('a port on 127.0.0.1 is reachable on each node and from no other host', async t => {
  await lab.tapmesh('node1', 'service', 'create', '-d', '--name', 'db', '-p', '127.0.0.1:9001:80',
    '-p', `${addressOf('node2')}:9002:80`, '-p', 'published=9003,target=80,host_ip=192.168.56.99', '--', ...WHOAMI)
  await untilStable(lab, 'db', 1, 80)
  await untilLed(lab, 'db', 1)
  for (const node of lab.nodes) {
    await untilCode(node, '127.0.0.1:9001', 0)
    t.equal(await curl('client', `${addressOf(node)}:9001`), REFUSED)
    t.equal(await curl(node, `${addressOf(node)}:9001`), REFUSED)
  }
  t.match(await lab.tapmesh('node1', 'service', 'ls'), '127.0.0.1:9001->80/tcp, 192.168.56.12:9002->80/tcp')
})

lab.test('a port on the address of one node is reachable only there', async t => {
  await untilCode('client', `${addressOf('node2')}:9002`, 0)
  t.equal(await curl('client', `${addressOf('node1')}:9002`), REFUSED)
  t.equal(await curl('node2', '127.0.0.1:9002'), REFUSED)
})

lab.test('a port follows its address to the node that gets it', async t => {
  await lab.sh('node3', 'ip address add 192.168.56.99/24 dev eth1')
  await untilCode('client', '192.168.56.99:9003', 0)
  t.equal(await curl('client', `${addressOf('node3')}:9003`), REFUSED)
  await lab.sh('node3', 'ip address del 192.168.56.99/24 dev eth1')
  await lab.sh('client', 'ip neighbour flush to 192.168.56.99')
})

lab.test('an update opens a port to all addresses, and restricts it again', async t => {
  const republish = async (hostIp?: string) => {
    await untilEqual(lab)
    await lab.client('node1').updateService('db',
      { portsRemove: [{ target: 80 }], portsAdd: [{ published: 9001, target: 80, hostIp }] })
  }
  await republish()
  await untilCode('client', `${addressOf('node1')}:9001`, 0)
  await republish('127.0.0.1')
  await until('only the restricted rule is left', async () =>
    (await steeredPorts(lab, 'node1')).join() === '127.0.0.1:9001/tcp')
  t.equal(await curl('client', `${addressOf('node1')}:9001`), REFUSED)
  await untilCode('node1', '127.0.0.1:9001', 0)
})

lab.test('the API refuses stale versions of a service and of a node', async t => {
  const client = lab.client('node1')
  const { version } = await client.service('db')
  await t.rejects(client.updateService('db', { replicas: 2, version: version - 1 }), { code: 'TM_CONFLICT', facts: { version } })
  await t.rejects(client.removeService('db', { version: version + 1 }), { code: 'TM_CONFLICT' })
  await client.removeService('db', { version })
  const { specVersion } = await client.node('node2')
  t.equal((await client.updateNode('node2', { availability: 'active', specVersion })).specVersion, specVersion + 1)
  await t.rejects(client.updateNode('node2', { availability: 'drain', specVersion }), { code: 'TM_CONFLICT' })
})

/** Responds to every TCP connection and UDP datagram on port 80 with its argument. */
const NAME_SERVER = `use IO::Socket::INET; $SIG{PIPE} = "IGNORE";
  my $udp = IO::Socket::INET->new(Proto => "udp", LocalPort => 80) or die;
  my $tcp = IO::Socket::INET->new(LocalPort => 80, Listen => 8) or die;
  if (fork) { $udp->send($ARGV[0]) while defined $udp->recv(my $word, 100) }
  while (my $client = $tcp->accept) {
    while (<$client>) { last if /^\\r$/ }
    print $client "HTTP/1.0 200 OK\\r\\n\\r\\n$ARGV[0]"; close $client }`

lab.test('services share a TCP and a UDP port on different addresses', async t => {
  await lab.sh('node1', 'ip address add 192.168.56.98/24 dev eth1')
  await lab.sh('node1', 'ip address add 192.168.56.99/24 dev eth1')
  const services = [
    { name: 'remote', address: addressOf('node1'), node: 'node2', options: '', from: 'client' },
    { name: 'preserving', address: '192.168.56.98', node: 'node3', options: ',source=preserve', from: 'client' },
    { name: 'direct', address: '192.168.56.99', node: 'node1', options: ',mode=host', from: 'client' },
    { name: 'loopback', address: '127.0.0.1', node: 'node1', options: ',mode=host', from: 'node1' },
  ]
  for (const { address, name, node, options } of services) {
    await lab.tapmesh('node1', 'service', 'create', '-d', '--name', name, '--constraint', `node.hostname==${node}`,
      ...['tcp', 'udp'].flatMap(protocol =>
        ['-p', `published=9010,target=80,host_ip=${address},protocol=${protocol}${options}`]),
      '--', 'perl', '-e', NAME_SERVER, name)
  }
  const get = (from: string, address: string) =>
    lab.out(from, 'curl', '-s', '--max-time', '60', `http://${address}:9010/`)
  for (const { address, from, name } of services) {
    await untilStable(lab, name, 1, 80)
    await untilCode(from, `${address}:9010`, 0)
    t.equal(await get(from, address), name)
    await until(`node1 has a rule for UDP to ${address}`, async () =>
      (await steeredPorts(lab, 'node1')).includes(`${address}:9010/udp`))
    t.equal(await ask(lab, from, `${address}:9010`), name)
    t.match(await lab.tapmesh('node1', 'lb', 'rules'), new RegExp(`${address} +udp +9010 +\\S+ +${name}$`, 'm'))
  }
  t.equal(await curl('client', `${addressOf('node2')}:9010`), REFUSED)
  for (const hostIp of [undefined, addressOf('node1')]) {
    await t.rejects(lab.client('node1').createService({ name: 'late', command: WHOAMI,
      ports: [{ published: 9010, target: 80, hostIp }] }), { code: 'TM_CONFLICT', message: /already published/ })
  }
  await lab.tapmesh('node1', 'service', 'rm', 'remote')
  await untilCode('client', `${addressOf('node1')}:9010`, REFUSED)
  t.equal(await get('client', '192.168.56.98'), 'preserving')
})
