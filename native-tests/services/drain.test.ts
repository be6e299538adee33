// Tasks that stop, while they are called: no request is lost, connections that last are told in the
// end, and meanwhile people see how many there are.
// job: service-commands 1
import { untilEqual } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import { ADAPTIVE, underLoad } from '../harness/request-load.ts'
import { untilLed, untilRunning, untilSteered } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

/** Answers each line with itself until it is killed; TERM is nothing to it. */
const STUBBORN = `use IO::Socket::INET; $SIG{TERM} = "IGNORE"; $SIG{CHLD} = "IGNORE";
  my $l = IO::Socket::INET->new(LocalPort => 80, Listen => 9, ReuseAddr => 1) or die "$@";
  while (my $c = $l->accept) { next if fork; while (<$c>) { print $c $_; $c->flush } exit }`
/** One connection; says when it is open, and when it is over. */
const HOLDER = `use IO::Socket::INET; $| = 1;
  my $s = IO::Socket::INET->new(PeerAddr => $ARGV[0]) or die "$@";
  print $s "hello\\n"; my $word = <$s>; print "open\\n";
  while (1) { my $bits = ""; vec($bits, fileno($s), 1) = 1;
    if (select($bits, undef, undef, 0.5)) { sysread($s, my $b, 9) or last }
    else { syswrite($s, "x\\n") or last } }
  print "over\\n"`

const lab = useLab({ nodes: 3, peers: 'cluster', needs: { tools: ['perl', 'ip'] } })
const urls = lab.nodes.map((_, n) => `http://192.168.56.${11 + n}:8080/`)

const client = () => lab.client('node1')
const tasksOf = (name: string) => client().serviceTasks(name)

/** The messages about tasks that stop, of all nodes together. The counters of a node are read at one moment. */
async function drainCounts(): Promise<number[]> {
  const views = await Promise.all(lab.nodes.map(node => lab.status(node)))
  return ['toldOut', 'toldIn', 'askedIn'].map(name =>
    views.reduce((sum, { cluster }) => sum + (cluster?.counters[`drains.${name}`] ?? 0), 0))
}

lab.test('scaling up and down loses no request', async t => {
  await untilEqual(lab)
  const before = await drainCounts()
  await client().createService({ name: 'web', replicas: 3, ports: [{ published: 8080, target: 80 }],
    command: ['tapmesh', 'whoami', '--port', '80'] })
  await untilRunning(lab, 'node1', 'web', 3)
  await untilLed(lab, 'web', 3)
  for (const node of lab.nodes) await untilSteered(lab, node, 8080)
  const load = await underLoad(lab, urls, async () => {
    for (const count of [5, 2]) {
      await client().updateService('web', { replicas: count })
      await untilRunning(lab, 'node1', 'web', count)
      await until('those that stop have stopped', async () =>
        new Set((await tasksOf('web')).map(({ slot }) => slot)).size === count)
    }
  }, ADAPTIVE)
  t.comment(`${load.answers} answers: ${JSON.stringify(load.hosts)}`)
  t.strictSame(load.faults, [])
  const [told = 0, heard = 0, asked = 0] = (await drainCounts()).map((count, n) => count - before[n]!)
  t.comment(`three tasks stopped: ${told} messages said that, ${asked} asked for it`)
  t.ok(heard >= 2 && told <= 3 * 2 + asked, 'each other node tells the node of the task, once')
  await client().removeService('web')
  // Nodes that still count different tasks could both claim a slot of the next service.
  for (const node of lab.nodes) {
    await until(`${node} has no task`, async () => (await lab.client(node).tasks()).length === 0)
  }
  await untilEqual(lab)
})

lab.test('connections that last are counted while their task drains, and then told', async t => {
  // The grace period outlasts the test, which kills the task when it has seen the drain.
  await client().createService({ name: 'talk', replicas: 2, ports: [{ published: 8081, target: 80 }],
    stopGraceMs: 600_000, command: ['perl', '-e', STUBBORN] })
  await untilRunning(lab, 'node1', 'talk', 2)
  await untilLed(lab, 'talk', 2)
  await untilSteered(lab, 'node1', 8081)
  const holders = [1, 2, 3, 4].map(() => lab.start('client', 'perl', '-e', HOLDER,
    '192.168.56.11:8081'))
  for (const holder of holders) await until('it is open', () => holder.stdout.includes('open'))
  await client().updateService('talk', { replicas: 1 })
  const draining = await until('two flows are counted', async () =>
    (await tasksOf('talk')).find(({ flows, state }) => state === 'draining' && flows === 2))
  await untilLed(lab, 'talk', 1)
  const fresh = lab.start('client', 'perl', '-e', HOLDER, '192.168.56.11:8081')
  await until('a new connection goes elsewhere', () => fresh.stdout.includes('open'))
  t.match(await lab.tapmesh('node1', 'service', 'ps', 'talk'), /Draining, 2 flows/)
  const over = () => holders.filter(({ stdout }) => stdout.includes('over')).length
  t.equal(over(), 0)
  await lab.client(draining.node!.name).killTask(draining.container!)
  await until('the two are told', () => over() === 2)
  t.notOk(fresh.stdout.includes('over'))
  for (const one of [...holders, fresh]) await one.stop()
})

lab.test('draining the node that has all replicas loses no request', async t => {
  for (const node of ['node2', 'node3']) await client().updateNode(node, { availability: 'pause' })
  await untilEqual(lab)
  await client().createService({ name: 'slow', replicas: 3, ports: [{ published: 8080, target: 80 }],
    command: ['sh', '-c', 'sleep 3; exec tapmesh whoami --port 80'] })
  const homes = async () => (await untilRunning(lab, 'node1', 'slow', 3)).map(({ node }) => node!.name)
  t.strictSame(await homes(), ['node1', 'node1', 'node1'])
  for (const node of ['node2', 'node3']) await client().updateNode(node, { availability: 'active' })
  await untilLed(lab, 'slow', 3)
  for (const node of lab.nodes) await untilSteered(lab, node, 8080)
  const load = await underLoad(lab, urls, async untilServers => {
    await client().updateNode('node1', { availability: 'drain' })
    await until('tasks show why they still run', async () =>
      (await tasksOf('slow')).some(({ error, state }) => state === 'running' && error.startsWith('node is drained')))
    await untilServers(6)
  }, { ...ADAPTIVE, perSecond: 50 })
  t.strictSame(load.faults.slice(0, 5), [], `${load.faults.length} faults, ${load.answers} answers`)
  t.notOk((await homes()).includes('node1'))
  await client().updateNode('node1', { availability: 'active' })
  await untilEqual(lab)
})
