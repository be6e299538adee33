// Captures at each hop on three nodes: tshark must decode what was sent, in path order. It leaves the daemon of node2
// down, so it is the last file of its lab.
// job: traces 2
import { nodesOf, untilWhole } from '../harness/cluster.ts'
import { deployNetwork } from '../harness/deploy.ts'
import { useLab } from '../harness/lab.ts'
import { tcpdump, tsharkFields, TUNNELLED } from '../harness/tcpdump.ts'
import { ONE_REPLY, ping, untilReached } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'
import { formMixedCluster } from './mixed-cluster.ts'

const lab = useLab({ nodes: 3, peers: 'none',
  needs: { tools: ['ping', 'tcpdump', 'tshark', 'capinfos', 'mount'], libpcap: true } })
const A = 'node1/a'
const B = '10.0.1.12'
const FILE = '/run/all.pcapng'
const FIELDS = ['frame.interface_name', 'ip.src', 'ip.dst', 'icmp.type', 'frame.len', 'frame.cap_len']
/** Ethernet, IPv4 and ICMP. */
const HEADER_BYTES = 42
const CAPTURED_BYTES = 80

/** Each ping of a series is identified by its length. */
const dataBytes = (sequence: number): number => 199 + sequence

/** The hops of one ping and its reply. */
const way = (sequence: number): string[][] => [
  ...['node1 from-task', 'node1 to-tunnel', 'node2 from-tunnel', 'node2 to-task'].map(hop => [hop, '10.0.1.11', B, '8']),
  ...['node2 from-task', 'node2 to-tunnel', 'node1 from-tunnel', 'node1 to-task'].map(hop => [hop, B, '10.0.1.11', '0']),
].map(row => [...row, String(HEADER_BYTES + dataBytes(sequence)), String(CAPTURED_BYTES)])

/** Each request is sent after the previous reply. */
async function pings(count: number): Promise<{ received: number }> {
  let received = 0
  for (let n = 1; n <= count; n++) received += (await ping(lab, A, B, ...ONE_REPLY, `-s${dataBytes(n)}`)).received
  return { received }
}

/** The fields that tshark reads from a capture file on node1. */
async function fieldsOf(path: string, fields: readonly string[]): Promise<string[][]> {
  return tsharkFields(Buffer.from(await lab.sh('node1', `base64 ${path}`), 'base64'), fields)
}

/** Starts `tapmesh capture` on a node, and waits until all nodes are capturing. */
async function capture(node: string, ...words: string[]) {
  const running = lab.start(node, 'tapmesh', 'capture', ...words)
  await until('it captures', () => running.stderr.includes('capturing on'))
  return running
}

lab.test('two managers and a worker, and a task on each', async () => {
  await formMixedCluster(lab)
  await deployNetwork(lab, 'mynet')
  for (const [n, name] of ['a', 'b', 'c'].entries()) {
    await lab.bareTask(`node${n + 1}`, name, `mynet,ip=10.0.1.1${n + 1}`)
  }
  await untilReached(lab, 'node3/c', B)
  await untilReached(lab, A, B)
})

lab.test('a file has each hop of each packet, in path order, with its original length', async t => {
  const running = await capture('node1', '--node', 'all', '--network', 'mynet', '-c', '24', '-w', FILE, 'icmp')
  t.match(running.stderr, 'capturing on node1, node2, node3, all hops, filter "icmp"')
  t.equal((await pings(3)).received, 3)
  t.equal(await running.exited(), 0, running.stderr)
  t.match(running.stderr, /24 packets captured, clocks aligned to within \d+ µs/)
  t.same(await fieldsOf(FILE, FIELDS), [1, 2, 3].flatMap(way))
  t.match(await lab.out('node1', 'capinfos', FILE), /Strict time order: +True/)
})

lab.test('packets stream through a pipe into tshark', async t => {
  const running = lab.start('node1', 'bash', '-c',
    `tapmesh capture --node all -c 8 -w - icmp | tshark -n -r - -T fields ${FIELDS.map(field => `-e ${field}`).join(' ')}`)
  await until('it captures', () => running.stderr.includes('capturing on'))
  t.equal((await pings(1)).received, 1)
  t.equal(await running.exited(), 0, running.stderr)
  t.same(running.stdout.trim().split('\n').map(line => line.split('\t')), way(1))
})

lab.test('text output for selected hops; drops include their reason', async t => {
  const running = await capture('node1', '--hop', 'to-tunnel,dropped', '--node', 'node2,self', '-c', '2', 'icmp or udp port 9')
  t.equal((await pings(1)).received, 1)
  t.equal(await running.exited(), 0)
  const time = String.raw`\d\d:\d\d:\d\d\.\d{6}`
  // Without from-tunnel records no packet aligns the two clocks, so the lines may come in either order.
  t.equal(running.stdout.trimEnd().split('\n').length, 2)
  t.match(running.stdout, new RegExp(`^${time} node1 to-tunnel 192\\.168\\.56\\.12: .* 10\\.0\\.1\\.11 > ${B}: ICMP echo request, `, 'm'))
  t.match(running.stdout, new RegExp(`^${time} node2 to-tunnel 192\\.168\\.56\\.11: .*: ICMP echo reply, `, 'm'))
  // The filter excludes drops of frames that kernels send on their own.
  const dropped = ['--hop', 'dropped', '--node', 'all', '-c', '1', 'host 10.0.1.99']
  const drops = await capture('node1', ...dropped)
  const written = await capture('node1', '-w', FILE, ...dropped)
  // From an address that is not the task's own.
  await lab.out('node2/b', 'ip', 'address', 'add', '10.0.1.99/24', 'dev', 'eth0')
  await lab.run('node2/b', 'ping', '-c1', '-W1', '-I', '10.0.1.99', '10.0.1.11')
  t.same([await drops.exited(), await written.exited()], [0, 0])
  const [reason] = /(?<=node2 dropped )\w+(?=: )/.exec(drops.stdout) ?? []
  t.match(reason, /^spoofed_/)
  t.same(await fieldsOf(FILE, ['frame.interface_name', 'frame.comment']), [['node2 dropped', reason]])
  await lab.out('node2/b', 'ip', 'address', 'del', '10.0.1.99/24', 'dev', 'eth0')
})

lab.test("an invalid filter fails with libpcap's message", async t => {
  t.match(await lab.run('node1', 'tapmesh', 'capture', '--node', 'all', 'tcp prt 80'),
    { code: 1, stderr: /can't parse filter expression: syntax error/ })
})

lab.test('a full disk: the file stays well formed, and is named', async t => {
  await lab.sh('node1', 'mkdir /run/small; mount -t tmpfs -o size=8k small /run/small')
  for (const words of [['--hop'], ['-i', 'eth1', 'udp port 4789']]) {
    const running = await capture('node1', '-w', '/run/small/x', ...words)
    const load = lab.start(A, 'ping', '-q', '-i0.005', '-s900', B)
    t.equal(await running.exited(), 1)
    await load.stop()
    t.match(running.stderr, /disk full: cannot write \/run\/small\/x; free up space in/)
    t.match(await lab.run('node1', 'capinfos', '-c', '/run/small/x'), { code: 0, stdout: /Number of packets/, stderr: '' })
  }
  await lab.out('node1', 'umount', '/run/small')
  await untilReached(lab, A, B) // After this reply, no long ping is left for the next test to capture.
})

lab.test('on the underlay, timestamps match those of tcpdump', async t => {
  // Each capture reads the clock itself, unless some socket has SO_TIMESTAMP, as that of ping has. The kernel applies
  // the option asynchronously, so the short pings below are not enough.
  const stamping = lab.start('node1', 'ping', '127.0.0.1')
  await until('ping has its second reply', () => stamping.stdout.includes('icmp_seq=2'))
  const beside = await tcpdump(lab, 'node1', 'eth1', `${TUNNELLED} and greater 290`)
  const running = await capture('node1', '-c', '8', '-w', '/run/times.pcap', `${TUNNELLED} and greater 290`)
  const lines = await capture('node1', '-c', '8', `${TUNNELLED} and greater 290`)
  t.equal((await pings(4)).received, 4)
  t.same([await running.exited(), await lines.exited()], [0, 0])
  await beside.atLeast(8)
  await stamping.stop()
  const times = await beside.decode(['frame.time_epoch'])
  t.equal(times.length, 8)
  t.same(await fieldsOf('/run/times.pcap', ['frame.time_epoch']), times)
  t.same(lines.stdout.match(/(?<=^\d\d:\d\d:\d\d\.)\d{6}/gm), times.map(([time]) => time!.split('.')[1]!.slice(0, 6)))
})

lab.test('a worker captures only its own packets, and reports that', async t => {
  const running = await capture('node3', '--node', 'all', '-c', '4', 'icmp')
  t.equal((await ping(lab, 'node3/c', B)).received, 1)
  t.equal(await running.exited(), 0)
  t.match(running.stderr, 'note: this node is a worker: only its own packets are shown')
  t.match(running.stderr, 'capturing on node3, all hops')
  t.same(running.stdout.match(/node\d \S+/g), ['node3 from-task', 'node3 to-tunnel', 'node3 from-tunnel', 'node3 to-task'])
  t.match(await lab.run('node3', 'tapmesh', 'capture', '--node', 'node1'),
    { code: 1, stderr: /only managers can capture or trace packets/ })
})

lab.test('past packets: the error explains how to record them, and then they are shown', async t => {
  t.match(await lab.run('node1', 'tapmesh', 'capture', '--past'),
    { code: 1, stderr: /node1: the flight recorder is off; set plane\.recorderBytes/, stdout: '' })
  await lab.sh('node1', "printf 'plane:\\n  recorderOctets: 4194304\\n' >>/etc/tapmesh/tapmesh.yaml")
  await lab.daemon('node1', 'restart')
  await untilWhole(lab)
  await until('node1 sees all nodes ready', async () =>
    (await nodesOf(lab, 'node1')).every(({ status }) => status === 'Ready'))
  await untilReached(lab, A, B)
  t.equal((await pings(2)).received, 2)
  const past = await lab.run('node1', 'tapmesh', 'capture', '--past', '--node', 'all', 'icmp and greater 242')
  t.match(past, { code: 0, stderr: /^node1: the last \d+\.\d s\n/m })
  t.match(past.stderr, /^node2: the flight recorder is off/m)
  t.same(past.stdout.match(/node\d \S+/g), ['from-task', 'from-tunnel', 'from-task', 'from-tunnel'].map(hop => `node1 ${hop}`))
})

lab.test('a node that goes down is named, and the capture continues on the others', async t => {
  const running = await capture('node1', '--node', 'all', 'icmp')
  await lab.daemon('node2', 'kill')
  await until('node2 is missed', () => /^note: .*node2/m.test(running.stderr))
  await lab.run(A, 'ping', '-c1', '-W1', B)
  await until('the ping is seen', () => running.stdout.includes('node1 from-task a: '))
  await running.stop()
  t.match(running.stderr, /\d+ packets? captured/)
})
