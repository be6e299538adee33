// A TAP's own queue that is full: what the kernel dropped in front of the daemon
// is counted, to the frame.
// job: packet-io
import { useLab } from '../harness/lab.ts'
import { untilReached } from '../harness/traffic.ts'
import { NO_RECONCILING, resetUnderlay } from '../harness/underlay.ts'
import { until } from '../harness/wait.ts'
import { whileStopped } from './while-stopped.ts'

const lab = useLab({ nodes: 2, timers: NO_RECONCILING, needs: { tools: ['ping', 'perl', 'ip', 'ethtool'] } })
const A = 'node1/a'
const B_ADDRESS = '10.0.1.12'
const B_MAC = '02:42:0a:00:01:0c'
/** Frames that the queue of a device holds: its length when we made it. */
const QUEUE_FRAMES = 1000
const IFF_BACKPRESSURE = 0x80
const SENT = 3000
/** What the kernel of the task may say of its own accord meanwhile. */
const STRAY_FRAMES_MAX = 10

/** Sends datagrams from node1/a to node2/b, each from a new socket, so that backpressure cannot stop it. */
async function send(count: number): Promise<void> {
  await lab.out(A, 'perl', '-MSocket', '-e', `my $to = sockaddr_in(9, inet_aton("${B_ADDRESS}"));
    for (1..${count}) { socket(S, AF_INET, SOCK_DGRAM, 0); defined(send(S, "x$_", 0, $to)) or die "send: $!" }`)
}

async function hasBackpressure(): Promise<boolean> {
  const flags = await lab.out('node1', 'ip', 'netns', 'exec', 'tm-a', 'cat', '/sys/class/net/eth0/tun_flags')
  return (Number(flags) & IFF_BACKPRESSURE) !== 0
}

type Counted = { sent: number; dropped: number; left: number }

async function counted(): Promise<Counted> {
  const { counters, drops } = await lab.status('node1')
  return {
    sent: counters['frames.tap_in']!, dropped: drops['tap_queue_full']!,
    left: counters['frames.underlay_out']!,
  }
}

lab.test('a network with a task on each node', async t => {
  await resetUnderlay(lab)
  await lab.createNetwork('mynet', lab.nodes)
  await lab.bareTask('node1', 'a', 'mynet,ip=10.0.1.11')
  await lab.bareTask('node2', 'b', `mynet,ip=${B_ADDRESS}`)
  await untilReached(lab, A, B_ADDRESS)
  await lab.out(A, 'ip', 'neigh', 'replace', B_ADDRESS, 'lladdr', B_MAC, 'dev', 'eth0')
  t.equal((await counted()).dropped, 0)
})

lab.test('what a full queue drops is counted, and nothing else is lost', async t => {
  // With backpressure the qdisc fills too. pfifo_fast is as long as the device's queue, and others differ.
  const isFifo = (await lab.out(A, 'ip', 'link', 'show', 'dev', 'eth0')).includes('pfifo_fast')
  const queued = !await hasBackpressure() ? QUEUE_FRAMES : isFifo ? 2 * QUEUE_FRAMES : null
  const before = await counted()
  await whileStopped(lab, 'node1', () => send(SENT))
  const after = await until('all frames are accounted for', async () => {
    const now = await counted()
    return now.sent - before.sent + now.dropped - before.dropped >= SENT && now
  })
  const dropped = after.dropped - before.dropped
  t.ok(queued === null || Math.abs(SENT - queued - dropped) < STRAY_FRAMES_MAX, `${dropped} of ${SENT} dropped`)
  await until('what was queued has gone into the tunnel', async () =>
    (await counted()).left - before.left > QUEUE_FRAMES - STRAY_FRAMES_MAX)
})

lab.test('where the kernel has backpressure, a single socket must wait instead', async t => {
  const before = await counted()
  let accepted = 0
  await whileStopped(lab, 'node1', async () => {
    accepted = Number(await lab.out(A, 'perl', '-MSocket', '-e', `socket(S, AF_INET, SOCK_DGRAM, 0); my $n = 0;
      $n++ while $n < ${SENT} && send(S, "x", MSG_DONTWAIT, sockaddr_in(9, inet_aton("${B_ADDRESS}"))); print $n`))
  })
  t.equal(accepted < SENT, await hasBackpressure(), `${accepted} accepted`)
  await until('all frames are accounted for', async () => {
    const now = await counted()
    return now.sent - before.sent + now.dropped - before.dropped >= accepted
  })
})

lab.test('it stays counted when the task is gone, and begins at zero with a new one', async t => {
  const { dropped } = await counted()
  await lab.client('node1').removeTask('a', true)
  t.equal((await counted()).dropped, dropped)
  await lab.bareTask('node1', 'a', 'mynet,ip=10.0.1.11')
  await untilReached(lab, A, B_ADDRESS)
  t.equal((await counted()).dropped, dropped)
})

lab.test('what was dropped while no daemon ran is not the new one\'s to count', async t => {
  await lab.daemon('node1', 'kill')
  await lab.run(A, 'ping', '-c3', '-i0.01', '-W0.1', B_ADDRESS)
  await lab.daemon('node1', 'start')
  await untilReached(lab, A, B_ADDRESS)
  t.equal((await counted()).dropped, 0)
})
