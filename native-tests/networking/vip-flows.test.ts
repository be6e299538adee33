// Connections through a VIP: bulk data, a backend that goes, a forged reset, and a restart of the daemon.
// job: flows 1
import { join } from 'node:path'
import { undeploy, untilBalanced } from '../harness/deploy.ts'
import { FAMILIES } from '../harness/families.ts'
import { useLab } from '../harness/lab.ts'
import { liveTasksOf, placeOf, taskOutput } from '../harness/services.ts'
import { iperf } from '../harness/traffic.ts'
import { until, within } from '../harness/wait.ts'
import { checkEven, hostnames, TASKS } from './balancing.ts'
import { untilPublished } from './ingress-lab.ts'
import { clientOn, deployVip, MYNET, setUpClients } from './vip-lab.ts'

const CONNECTIONS = 60
const IPERF_PORT = 5201
const UDP_PORT = 5353
/** A datagram is answered with the host's name, its sender and nothing else. */
const UDP_SERVER = `use Socket; use Sys::Hostname;
  socket(S, AF_INET, SOCK_DGRAM, 0); bind(S, sockaddr_in(${UDP_PORT}, INADDR_ANY)) or die "$!";
  while (defined(my $from = recv(S, my $word, 2000, 0))) { send(S, hostname(), 0, $from) }`
const CLIENT_PORT = 4444
const MADE_UP_RESET = join(import.meta.dirname, 'made-up-reset.py')
/** Answers HTTP requests with its host name, and never closes an idle connection. Port 81 is IPv4 only. */
const PATIENT_SERVER = `import socket, socketserver, threading
class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        while request := self.rfile.readline():
            while self.rfile.readline().strip(): pass
            self.wfile.write(b'HTTP/1.0 200 OK\\r\\n\\r\\nHostname: %s\\n' % socket.gethostname().encode())
            if b'HTTP/1.0' in request: break
class DualStack(socketserver.ThreadingTCPServer):
    address_family = socket.AF_INET6
threading.Thread(target=socketserver.ThreadingTCPServer(('', 81), Handler).serve_forever).start()
DualStack(('::', 80), Handler).serve_forever()`

const lab = useLab({ nodes: 3, peers: 'cluster',
  needs: { tools: ['ping', 'curl', 'iperf3', 'perl', 'python3', 'ip', 'ss'], rawSocket: true } })

/** The iperf3 server refuses a client until it has closed the previous connections and listens again. */
async function untilIdle(place: string, finishedRuns: number): Promise<void> {
  const [node = '', task = ''] = place.split('/')
  await until('iperf3 waits for a client', async () =>
    ((await taskOutput(lab, node, task)).match(/Server listening/g)?.length ?? 0) > finishedRuns)
}

lab.test('much data passes, in both directions, and its checksums hold', async t => {
  await setUpClients(lab)
  const address = await deployVip(lab, { name: 'perf', command: ['iperf3', '--server', '--forceflush'] }, IPERF_PORT)
  const [task] = await liveTasksOf(lab, 'node1', 'perf')
  const place = await placeOf(lab, task!)
  let runs = 0
  for (const node of lab.nodes) {
    for (const [family, words] of FAMILIES.flatMap(one => [[one, []], [one, ['-R']]] as const)) {
      await untilIdle(place, runs++)
      const { end } = await iperf(lab, clientOn(node), family.inNetwork(MYNET, address), '-n', '32M', ...words)
      t.ok(end.sum_received.bytes > 10_000_000,
        `${node} ${family.name} ${words.join('')}: ${end.sum_received.bytes} bytes`)
    }
  }
  for (const where of [place, ...lab.nodes.map(clientOn)]) {
    const { kernel } = JSON.parse(await lab.out(where, 'nstat', '-asjz')) as
      { kernel: Record<string, number> }
    t.equal(kernel['TcpInCsumErrors'], 0, where)
  }
  await undeploy(lab, 'perf')
}, { tools: ['nstat'] })

lab.test('a datagram from a port that stays the same leaves a backend that is gone', async t => {
  const address = await deployVip(lab, { name: 'names', replicas: 2, command: ['perl', '-e', UDP_SERVER] }, UDP_PORT)
  const watch = lab.start(clientOn('node1'), 'perl', '-e', `use Socket; $| = 1;
    socket(S, AF_INET, SOCK_DGRAM, 0); bind(S, sockaddr_in(${CLIENT_PORT}, INADDR_ANY));
    my $to = sockaddr_in(${UDP_PORT}, inet_aton("${address}"));
    while (1) { my $name; send(S, "x", 0, $to); my $bits = ""; vec($bits, fileno(S), 1) = 1;
      select($bits, undef, undef, 0.1) and defined(recv(S, $name, 99, 0)) and print "$name\\n";
      select(undef, undef, undef, 0.02) }`)
  await until('the service answers', () => watch.stdout.includes('\n'))
  const first = watch.stdout.split('\n')[0]!
  const tasks = await liveTasksOf(lab, 'node1', 'names')
  const asked = await Promise.all(tasks.map(async task => {
    const all = await lab.client(task.node!.name).tasks()
    return { node: task.node!.name, view: all.find(one => one.name.endsWith(task.id))! }
  }))
  const gone = asked.find(({ view }) => view.id.startsWith(first))!
  await lab.client(gone.node).killTask(gone.view.name)
  await until('the other one answers', () =>
    watch.stdout.trim().split('\n').at(-1) !== first)
  await watch.stop()
  t.ok(watch.stdout.trim().split('\n').length > 1)
  await undeploy(lab, 'names')
})

let kept = ''

lab.test('a first call from or to each of three nodes reaches three tasks', async t => {
  const ports = [{ published: 8085, target: 80 }]
  kept = await deployVip(lab, { name: 'kept', replicas: TASKS, ports, command: ['python3', '-c', PATIENT_SERVER] }, 80)
  await untilPublished(lab, 'kept', TASKS, ports)
  const [inside, outside]: string[][] = [[], []]
  for (const [n, node] of lab.nodes.entries()) {
    inside!.push(...await hostnames(lab, clientOn(node), kept, 1))
    outside!.push(...await hostnames(lab, 'client', `192.168.56.${11 + n}:8085`, 1))
  }
  for (const names of [inside!, outside!]) t.equal(new Set(names).size, TASKS, names.join(', '))
})

lab.test('a reset with a made-up number ends no connection, through a VIP or a port', async t => {
  for (const words of [[clientOn('node2'), kept, '80'], ['client', '192.168.56.12', '8085']]) {
    const [where, ...target] = words
    const asks = lab.start(where!, 'python3', MADE_UP_RESET, ...target)
    await until('it is answered after the reset', () =>
      asks.stdout.match(/answered/g)?.length === 2)
    const source = asks.stdout.split('\n')[0]
    const { flows } = await lab.client('node2').flows({ service: 'kept' })
    t.same(flows.filter(({ client }) => client === source).map(({ state }) => state), ['established'])
    asks.write('go on\n')
    t.equal(await within('it ends', asks.ended), 0)
    t.equal(asks.stdout.match(/answered/g)?.length, 3)
  }
  await undeploy(lab, 'kept')
}, { tools: ['python3'] })

lab.test('IPv4 and IPv6 connections survive a stop and a start of their daemon, also with other settings', async t => {
  const vip = await deployVip(lab, { name: 'web', replicas: TASKS, command: ['python3', '-c', PATIENT_SERVER] }, 80)
  const hold = lab.start(clientOn('node2'), 'perl', '-e', `use IO::Socket::IP; $| = 1;
    my @sockets = map { IO::Socket::IP->new(PeerHost => $_, PeerPort => 80) or die "$@" } @ARGV;
    while (<STDIN>) {
      print join(" ", map { syswrite($_, "GET / HTTP/1.1\\n\\n"); sysread($_, my $b, 999) ? "answered" : "$!" } @sockets), "\\n"
    }`, ...FAMILIES.map(family => family.inNetwork(MYNET, vip)))
  let requests = 0
  const request = (): Promise<string> => {
    const line = requests++
    hold.write('go on\n')
    return until('the request ends', () => hold.stdout.split('\n').slice(0, -1)[line])
  }
  t.equal(await request(), 'answered answered')
  const file = '/etc/tapmesh/tapmesh.yaml'
  for (const change of ['true', `echo 'plane: { workers: 2, flows: 4096 }' >>${file}`, `sed -i '$d' ${file}`]) {
    await lab.sh('node2', change)
    await lab.daemon('node2', 'restart')
    t.equal(await request(), 'answered answered', change)
    await untilBalanced(lab, 'web', 'mynet', 3)
    await until('its backend has it', async () =>
      (await lab.client('node2').balanced()).find(({ service }) => service === 'web')!.backends
        .some(({ active }) => active >= 1))
  }
  checkEven(t, await hostnames(lab, clientOn('node2'), vip, CONNECTIONS), 'after the restarts')
  await hold.stop()
})

lab.test('a task that listens on IPv4 only refuses IPv6 clients, so that they fall back', async t => {
  const { vip, vip6 } = (await lab.client('node1').balanced()).find(({ service }) => service === 'web')!
  for (const node of lab.nodes) {
    const curl = (...words: string[]) => lab.run(clientOn(node), 'curl', '-v', '--http1.0', '--max-time', '60',
      '--happy-eyeballs-timeout-ms', '60000', '--resolve', `both:81:[${vip6}],${vip}`, ...words, 'http://both:81/')
    t.match((await curl('-6')).stderr, /Connection refused/)
    t.match((await curl()).stdout, /^Hostname: /)
  }
})
