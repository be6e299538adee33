// What the release tests of queueing share: a CUBIC stream over a slow FIFO link, and the checks of its outcome.
import { join } from 'node:path'
import type { Test } from 'tap'
import { untilEqual } from '../harness/cluster.ts'
import type { Lab } from '../harness/lab.ts'
import { untilListens, untilReached } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'

export const TOOLS = ['tc', 'ping', 'python3']
/** Without queueing, one stream keeps several times as much in the qdisc. */
export const BACKLOG_BYTES_MAX = 256 << 10
const PROGRAM = join(import.meta.dirname, 'cubic-stream.py')
const DOTS_PER_MEBIBYTE = 16
const SUBNETS = { plain: 1, encrypted: 2 }

/** `from` and `to` are places of the lab, and `address` is that of `to`. */
export type Path = Readonly<{ from: string; to: string; address: string }>

export function pathOf(network: keyof typeof SUBNETS, from: number, to: number): Path {
  return { from: `node${from}/${network}${from}`, to: `node${to}/${network}${to}`,
    address: `10.${SUBNETS[network]}.0.10${to}` }
}

/** Gives each node a slow link, and a task in each network. */
export async function setUp(lab: Lab): Promise<void> {
  for (const [name, subnet] of Object.entries(SUBNETS)) {
    await lab.client('node1').createNetwork({ name, subnet: `10.${subnet}.0.0/24`, ipv6: true,
      encrypted: name !== 'plain' })
    await untilEqual(lab)
    for (const [i, node] of lab.nodes.entries())
      await lab.bareTask(node, `${name}${i + 1}`, `${name},ip=10.${subnet}.0.10${i + 1}`)
  }
  for (const node of lab.nodes) {
    await lab.sh(node, `tc qdisc add dev eth1 root handle 1: htb default 1
      tc class add dev eth1 parent 1: classid 1:1 htb rate 50mbit quantum 1514
      tc qdisc add dev eth1 parent 1:1 pfifo limit 10000`)
  }
}

/** Summed over the nodes. Older releases lack the first two. */
async function countersOf(lab: Lab) {
  const sums = { dropped: 0, marked: 0, replayed: 0 }
  for (const { counters, drops } of await Promise.all(lab.nodes.map(node => lab.status(node)))) {
    sums.dropped += drops['congestion'] ?? 0
    sums.marked += counters['congestion.marked'] ?? 0
    sums.replayed += drops['sealed_replayed']!
  }
  return sums
}

export async function startStream(lab: Lab, { from, to, address }: Path, pauseSeconds = 0) {
  await untilReached(lab, from, address)
  const receiver = lab.start(to, 'python3', PROGRAM, 'receive')
  await untilListens(lab, to, 9000)
  const sender = lab.start(from, 'python3', PROGRAM, 'send', address, String(pauseSeconds))
  return {
    /** Waits until so much more has arrived. Returns the median backlog of the sender's qdisc meanwhile, in bytes. */
    async carry(mebibytes: number): Promise<number> {
      const end = receiver.stderr.length + mebibytes * DOTS_PER_MEBIBYTE
      const backlogs: number[] = []
      await until(`${mebibytes} MiB arrive in ${to}`, async () => {
        backlogs.push(JSON.parse(await lab.sh(from.split('/')[0]!, 'tc -s -j qdisc show dev eth1 root'))[0].backlog)
        return receiver.stderr.length >= end
      })
      return backlogs.toSorted((a, b) => a - b)[backlogs.length >> 1]!
    },
    async finish(t: Test): Promise<void> {
      sender.write('\n')
      t.same([await sender.exited(), await receiver.exited(), receiver.stdout], [0, 0, sender.stdout],
        'the data is intact')
    },
  }
}

/** Runs a stream. Returns its backlog after slow start, and the increase of the counters. */
export async function transfer(t: Test, lab: Lab, path: Path, { hasEcn = false, isSteady = false } = {}) {
  await lab.out(path.from, 'sysctl', `net.ipv4.tcp_ecn=${hasEcn ? 1 : 2}`)
  const before = await countersOf(lab)
  const stream = await startStream(lab, path, isSteady ? 0.01 : 0)
  if (!isSteady) await stream.carry(8)
  const backlogBytes = await stream.carry(isSteady ? 2 : 6)
  await stream.finish(t)
  const after = await countersOf(lab)
  t.equal(after.replayed, before.replayed, 'no packet is taken for a replay')
  return { backlogBytes, dropped: after.dropped - before.dropped, marked: after.marked - before.marked }
}

export async function checkQueueing(t: Test, lab: Lab, path: Path): Promise<void> {
  for (const hasEcn of [false, true]) {
    const { backlogBytes, dropped, marked } = await transfer(t, lab, path, { hasEcn })
    t.ok(backlogBytes < BACKLOG_BYTES_MAX, `the qdisc holds ${backlogBytes} bytes`)
    // Retransmissions are not ECN-capable (RFC 3168 section 6.1.5), so one can be dropped.
    t.ok(hasEcn ? marked > dropped : dropped > 0 && marked === 0, `ECN ${hasEcn}: ${dropped} drops, ${marked} marks`)
  }
  t.has(await transfer(t, lab, path, { isSteady: true }), { dropped: 0, marked: 0 },
    'a steady flow with room gets no signal')
}
