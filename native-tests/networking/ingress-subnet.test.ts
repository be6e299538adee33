// The ingress network gets a larger subnet, and then another one, while its ports stay published.
import { tokenOf, untilEqual, untilWhole } from '../harness/cluster.ts'
import { WHOAMI } from '../harness/deploy.ts'
import { FAMILIES } from '../harness/families.ts'
import { useLab } from '../harness/lab.ts'
import { liveTasksOf, placeOf, untilRunning } from '../harness/services.ts'
import { until } from '../harness/wait.ts'
import { addressOf, ingressAddressOf } from './ingress-lab.ts'

// No periodic repair helps.
const lab = useLab({ nodes: 3, peers: 'none', ipv6: true, timers: { reconcileSeconds: 600 },
  needs: { tools: ['curl', 'ip', 'perl'] } })
const IPV6 = FAMILIES[1]
const UDP_ECHO = `use IO::Socket::INET; my $s = IO::Socket::INET->new(Proto => "udp", LocalPort => 53);
  while (defined $s->recv(my $word, 99)) { $s->send($word) }`
/** Always from the same port, so that it is one flow. */
const UDP_CLIENT = `use IO::Socket::INET; alarm 1; my $s = IO::Socket::INET->new(Proto => "udp", LocalPort => 61999,
  PeerAddr => "$ARGV[0]:53"); $s->send("x"); $s->recv(my $word, 99); exit($word ne "x")`
/** Connects, and sends its request only when the file "ARGV[0]" is gone. */
const PATIENT_CLIENT = `use IO::Socket::INET; alarm 120; my $s = IO::Socket::INET->new("${addressOf('node2')}:8080");
  open(my $f, ">", $ARGV[0]); sleep 1 while -e $ARGV[0]; print $s "GET / HTTP/1.0\\r\\n\\r\\n"; print scalar <$s>`

const replace = (subnet: string): Promise<string> =>
  lab.tapmesh('node1', 'network', 'create', '--ingress', '--replace', '--subnet', subnet, 'ingress')
const join = async (node: string) =>
  lab.run(node, 'tapmesh', 'join', '--token', await tokenOf(lab, 'node1', 'worker'), addressOf('node1'))
const taskIds = async (): Promise<string[]> => (await liveTasksOf(lab, 'node1', 'web')).map(({ id }) => id).sort()

async function untilServed(nodes: readonly string[], withUdp = true): Promise<void> {
  for (const node of nodes) {
    // Round robin: both tasks respond.
    for (const target of [`${addressOf(node)}:8080`, `${IPV6.host(IPV6.ofNode(node))}:8081`]) {
      const url = `http://${target}/`
      await until(`${target} is served`,
        async () => (await lab.run('client', 'sh', '-c', 'curl -sfm 2 "$0" && curl -sfm 2 "$0"', url)).code === 0)
    }
    if (!withUdp) continue
    await until(`${node} serves UDP`,
      async () => (await lab.run('client', 'perl', '-e', UDP_CLIENT, addressOf(node))).code === 0)
  }
}

/** Waits until no task has an address or a route that matches `former`. */
async function untilTasksHave(cidr: RegExp, former: RegExp): Promise<void> {
  for (const task of await liveTasksOf(lab, 'node1', 'web')) {
    const place = await placeOf(lab, task)
    await until(`${task.name} has only the new subnet`, async () => {
      const text = await lab.sh(place, 'ip -4 address; ip -4 route show table all; ip -4 rule')
      return cidr.test(text) && !former.test(text)
    })
  }
}

lab.test('a node that joins a full ingress network reports it', async t => {
  await lab.tapmesh('node1', 'init')
  await lab.tapmesh('node1', 'network', 'create', '--ingress', '--opt', 'encrypted', '--subnet', '10.11.0.8/29',
    'ingress')
  await lab.client('node1').createNetwork({ name: 'dual', ipv6: true })
  t.notMatch((await join('node2')).stderr, /ingress/)
  await untilWhole(lab, ['node1', 'node2'])
  await lab.client('node1').createService({ name: 'web', replicas: 2, networks: [{ network: 'dual' }],
    command: ['sh', '-c', `perl -e "$0" & exec ${WHOAMI.join(' ')}`, UDP_ECHO],
    ports: [{ published: 8080, target: 80 }, { published: 8081, target: 80, source: 'preserve' },
      { published: 53, target: 53, protocol: 'udp' }] })
  await untilRunning(lab, 'node1', 'web', 2)
  await untilServed(['node1', 'node2'])
  t.match(await join('node3'), { code: 0, stderr: /serves no published port.*--replace/s })
  await untilWhole(lab)
})

lab.test('a subnet that contains the old one keeps addresses and open connections', async t => {
  const [tasks, address] = [await taskIds(), await ingressAddressOf(lab, 'node2')]
  const flag = await lab.sh('client', 'mktemp -u')
  const response = lab.out('client', 'perl', '-e', PATIENT_CLIENT, flag)
  await until('the client has connected', async () => (await lab.run('client', 'test', '-e', flag)).code === 0)
  await replace('10.11.0.0/24')
  await untilTasksHave(/inet 10\.11\.0\.\d+\/24/, /\/29/)
  await untilServed(lab.nodes)
  await lab.out('client', 'rm', flag)
  t.match(await response, /200 OK/)
  t.same([await taskIds(), await ingressAddressOf(lab, 'node2')], [tasks, address])
})

lab.test('tasks and nodes move to another subnet', async t => {
  const tasks = await taskIds()
  await replace('10.12.0.0/16')
  await untilTasksHave(/inet 10\.12\.0\.\d+\/16/, /10\.11\./)
  await untilServed(lab.nodes)
  t.same(await taskIds(), tasks)
  for (const node of lab.nodes) t.match(await ingressAddressOf(lab, node), /^10\.12\./)
})

lab.test('a daemon that was down during the move catches up', async t => {
  const tasks = await taskIds()
  await lab.daemon('node2', 'kill')
  await replace('10.13.0.0/16')
  await lab.daemon('node2', 'start')
  await untilEqual(lab)
  await untilTasksHave(/inet 10\.13\.0\.\d+\/16/, /10\.12\./)
  // After a restart, an old UDP flow waits for its backend for ORPHAN_SECONDS.
  await untilServed(lab.nodes, false)
  t.same(await taskIds(), tasks)
})
