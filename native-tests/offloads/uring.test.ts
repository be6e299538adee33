// TAP I/O through io_uring: it saves system calls, counts refused writes and leaks nothing. Where a host forbids it,
// the daemon falls back to plain calls.
// job: packet-io
import { join } from 'node:path'
import { sized } from '../../src/base/sizes.test-kit.ts'
import { useLab } from '../harness/lab.ts'
import { ping, untilReached } from '../harness/traffic.ts'
import { NO_RECONCILING, resetUnderlay } from '../harness/underlay.ts'
import { settled, until } from '../harness/wait.ts'
import { whileStopped } from './while-stopped.ts'

const lab = useLab({ nodes: 2, timers: NO_RECONCILING, needs: { tools: ['ping', 'python3', 'ethtool', 'ps'] } })
const A = '10.0.1.11'
const B = '10.0.1.12'
const BURST = 100
const refusing = (call: string, errno: string) => ['python3', join(import.meta.dirname, 'refuse-call.py'), call, errno]

/** Queues datagrams for node1 to read together. Each is longer than the previous one, so none are coalesced. */
async function burst(from: string, to: string): Promise<void> {
  await whileStopped(lab, 'node1', () => lab.out(from, 'python3', '-c', `import socket
s = socket.socket(type=socket.SOCK_DGRAM)
for n in range(${BURST}): s.sendto(bytes(1 + n), ('${to}', 9))`))
}

/** Counts the plain reads and writes of node1's packet worker, which is the thread with raised priority. */
async function plainCalls(): Promise<number> {
  const { pid } = await lab.status('node1')
  return Number(await lab.sh('node1', `thread=$(awk '$19 < 0 { print $1 }' /proc/${pid}/task/*/stat)
    awk '/^sysc/ { sum += $2 } END { print sum }' /proc/${pid}/task/$thread/io`))
}

/** The number of datagrams that a task received for closed ports. */
const arrivedAt = async (task: string) => Number(await lab.sh(task, "awk '/^Udp: [0-9]/ { print $3 }' /proc/net/snmp"))

lab.test('queued frames share system calls, in both directions', async t => {
  await resetUnderlay(lab)
  await lab.createNetwork('mynet', lab.nodes)
  await lab.bareTask('node1', 'a', `mynet,ip=${A}`)
  await lab.bareTask('node2', 'b', `mynet,ip=${B}`)
  await untilReached(lab, 'node2/b', A)
  // An ARP probe that a stopped daemon or a downed device does not reply to would make the sender discard its burst.
  for (const [where, address, mac] of [['node1/a', B, '02:42:0a:00:01:0c'], ['node2/b', A, '02:42:0a:00:01:0b']]) {
    await lab.out(where, 'ip', 'neigh', 'replace', address, 'lladdr', mac, 'dev', 'eth0', 'nud', 'permanent')
  }
  for (const [from, to, address] of [['node1/a', 'node2/b', B], ['node2/b', 'node1/a', A]]) {
    const before = await plainCalls()
    await burst(from, address)
    await until('all have arrived', async () => await arrivedAt(to) === BURST)
    const calls = await plainCalls() - before
    t.ok(calls > 0 && calls < BURST / 2, `from ${from}: ${calls} plain calls for ${BURST} frames`)
  }
})

lab.test('a frame that a device refuses counts as dropped, not as sent', async t => {
  await lab.out('node1/a', 'ip', 'link', 'set', 'dev', 'eth0', 'down')
  const before = await lab.status('node1')
  await burst('node2/b', A)
  await until('all are dropped', async () => await lab.drops('node1', 'tap_down') >= before.drops['tap_down'] + BURST)
  const after = await settled('what node1 has sent', async () => {
    const { counters } = await lab.status('node1')
    return { 'frames.tap_out': counters['frames.tap_out'], 'octets.tap_out': counters['octets.tap_out'] }
  })
  for (const name of ['frames.tap_out', 'octets.tap_out']) t.equal(after[name], before.counters[name], name)
  await lab.out('node1/a', 'ip', 'link', 'set', 'dev', 'eth0', 'up')
})

lab.test('a worker that is stopped or killed during batches releases its devices to the next one', async t => {
  t.teardown(() => lab.daemon('node1', 'stop'))
  for (const how of ['stop', 'kill'] as const) {
    const before = await lab.count('node1', 'frames.tap_in')
    const flood = lab.start('node1/a', 'ping', '-q', '-f', '-l', '64', B)
    await until('frames pass', async () => await lab.count('node1', 'frames.tap_in') > before + 1000)
    await lab.daemon('node1', how)
    await flood.stop()
    await until('nobody has the device', async () => /NO-CARRIER/.test(await lab.out('node1/a', 'ip', 'link', 'show', 'dev', 'eth0')))
    await lab.daemon('node1', 'start')
    t.equal((await lab.status('node1')).plane.ports, 1)
    await untilReached(lab, 'node1/a', B)
  }
})

// kernel.io_uring_disabled applies to the whole machine, no old kernel is available, and not every kernel counts a ring
// as locked memory. So seccomp filters return the errors of such hosts.
const HOSTS: [name: string, words: string[], log: RegExp, writes: boolean][] = [
  ['io_uring is disabled', refusing('io_uring_setup', 'EPERM'), /kernel.io_uring_disabled or a seccomp filter/, false],
  ['a seccomp filter hides it', refusing('io_uring_setup', 'ENOSYS'), /a seccomp filter blocks it/, false],
  ['the kernel is older than 6.1', refusing('io_uring_setup', 'EINVAL'), /older than Linux 6.1/, false],
  ['the kernel is that of Debian 12', refusing('preadv2', 'EOPNOTSUPP'), /require Linux 6.4 or later/, true],
  ['no memory may be locked', refusing('io_uring_setup', 'ENOMEM'), /LimitMEMLOCK/, false],
]

for (const [name, words, log, writes] of sized([HOSTS[0]!, HOSTS[3]!], HOSTS)) {
  lab.test(`${name}: the daemon falls back, and logs why`, async t => {
    const daemon = lab.start('node1', ...words, 'tapmesh', 'daemon')
    t.teardown(() => daemon.stop())
    const { plane } = await until('the daemon answers', () => lab.status('node1').catch(() => false as const))
    t.match(plane.features, { uringReads: false, uringWrites: writes })
    await until(`the log has ${log}`, () => log.test(daemon.stdout + daemon.stderr))
    await untilReached(lab, 'node2/b', A)
    const { received, text } = await ping(lab, 'node2/b', A, '-q', '-l', '32', '-c', '32', '-w', '60')
    t.ok(received >= 32, text)
  })
}

lab.test('the usual daemon starts again', () => lab.daemon('node1', 'start'))
