// Published ports when a node with tasks dies. That daemon stays down, so this is the last file of its lab.
// job: node-failure 2
import { untilServing } from '../harness/deploy.ts'
import { useLab } from '../harness/lab.ts'
import { underLoad } from '../harness/request-load.ts'
import { DEADLINE_MS, until } from '../harness/wait.ts'
import { TASKS } from './balancing.ts'
import { addressOf, publish, WEB } from './ingress-lab.ts'
import { killUntilDead } from './node-loss.ts'

const LATER_DATAGRAMS = 10
/** Returns each datagram with the host's name appended. */
const UDP_SERVER = `use Socket; use Sys::Hostname;
  socket(S, AF_INET, SOCK_DGRAM, 0); bind(S, sockaddr_in(5300, INADDR_ANY)) or die "$!";
  while (defined(my $from = recv(S, my $word, 2000, 0))) { send(S, "$word " . hostname(), 0, $from) }`
/** Sends the time from one port every 50 ms. Prints "sent TIME" for a request and "got TIME NAME" for a response. */
const UDP_CLIENT = `use Socket; use Time::HiRes qw(time sleep); $| = 1;
  socket(S, AF_INET, SOCK_DGRAM, 0); bind(S, sockaddr_in(4444, INADDR_ANY)) or die "$!";
  my $to = sockaddr_in(5353, inet_aton($ARGV[0]));
  while (1) { my $at = int(time * 1000); send(S, $at, 0, $to); print "sent $at\\n"; sleep 0.05;
    while (defined(recv(S, my $response, 99, MSG_DONTWAIT))) { print "got $response\\n" } }`

const lab = useLab({ nodes: 3, peers: 'cluster', timers: { failureDetectionMultiplier: 2 },
  needs: { tools: ['perl', 'ip', 'ss'], rawSocket: true } })

/** The datagrams that were sent after `sinceMs`, each with the name that has replied to it so far. */
function datagramsOf(text: string, sinceMs: number): (string | undefined)[] {
  const names = new Map([...text.matchAll(/^got (\d+) (\w+)\n/gm)].map(([, at, name]) => [at, name]))
  return [...text.matchAll(/^sent (\d+)\n/gm)].filter(([, at]) => Number(at) > sinceMs).map(([, at]) => names.get(at))
}

lab.test('a node is killed: requests fail until that is known, and none after', async t => {
  await publish(lab, WEB)
  const tasks = await publish(lab, { name: 'names', replicas: 2, constraints: ['node.hostname!=node1'],
    maxReplicasPerNode: 1, ports: [{ published: 5353, target: 5300, protocol: 'udp' }],
    command: ['perl', '-e', UDP_SERVER] })
  const asking = lab.start('client', 'perl', '-e', UDP_CLIENT, addressOf('node1'))
  const first = await until('datagrams are answered', () => datagramsOf(asking.stdout, 0).find(Boolean))
  const victim = tasks.find(({ container }) => container!.startsWith(first))!.node!.name
  const urls = lab.nodes.filter(node => node !== victim).map(node => `http://${addressOf(node)}:8080/`)
  let [killed, known] = [0, 0]
  const load = await underLoad(lab, urls, async () => {
    killed = Date.now()
    await killUntilDead(lab, victim)
    known = Date.now()
    await untilServing(lab, 'web', TASKS, 80)
    await until('the first datagrams after that are answered', () =>
      datagramsOf(asking.stdout, known).slice(0, LATER_DATAGRAMS).filter(Boolean).length === LATER_DATAGRAMS)
  }, { perSecond: 50, timeoutMs: DEADLINE_MS })
  await asking.stop()
  t.comment(`${load.answers} answers, ${load.faults.length} faults: ${JSON.stringify(load.faults.slice(0, 3))}`)
  t.strictSame(load.faults.filter(({ beganAt, endedAt }) => beganAt > known || endedAt < killed), [])
  const later = datagramsOf(asking.stdout, known)
  const answered = later.slice(0, later.findLastIndex(Boolean) + 1)
  t.same([...new Set(answered)].map(name => /^[0-9a-f]{12}$/.test(name ?? '') && name !== first), [true],
    `the next datagram goes elsewhere, and so do all others: ${answered.join(' ')}`)
})
