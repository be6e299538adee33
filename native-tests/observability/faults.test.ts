// Injected faults, as the tools of a user see them: ping, iperf3 and tcpdump.
// job: flows 3
import { useLab } from '../harness/lab.ts'
import { tcpdump, type Tcpdump } from '../harness/tcpdump.ts'
import { iperf, iperfServer, untilReached } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'
import { A, B, B_ADDRESS, EARLY_MS, roundTrips, sendPings, setUpQuietTasks, withFault } from './fault-lab.ts'

const lab = useLab({ nodes: 3, peers: 'cluster', needs: { tools: ['ping', 'ip', 'iperf3', 'tcpdump'] } })
/** Offset of the ICMP sequence number in an Ethernet frame. */
const SEQUENCE_AT = 40

/** With a short snapshot length, tcpdump's buffer holds all frames of a test. */
const watch = (where: string, type: string): Promise<Tcpdump> =>
  tcpdump(lab, where, 'eth0', `icmp[icmptype] == ${type}`, '-s', '128')

async function sequenceNumbers(capture: Tcpdump, count: number): Promise<number[]> {
  await capture.atLeast(count)
  await capture.stop()
  return capture.frames().map(frame => frame.readUInt16BE(SEQUENCE_AT))
}

lab.test('a task on each node, which sends nothing by itself', () => setUpQuietTasks(lab))

lab.test('the same seed loses the same pings', async t => {
  const missing = async (seed: number): Promise<number[]> => {
    const replies = await watch(A, 'icmp-echoreply')
    const fault = `--to node2 --network mynet --loss 10% --seed ${seed}`
    const { lost, passed } = await withFault(lab, fault, async counts => {
      await sendPings(lab, 300, 0.003)
      await until('the fault has seen all', () => counts().then(now => now.lost + now.passed >= 300))
    })
    const answered = new Set(await sequenceNumbers(replies, passed))
    t.equal(passed, answered.size)
    t.equal(lost, 300 - answered.size)
    return Array.from({ length: 300 }, (_, n) => n + 1).filter(number => !answered.has(number))
  }
  const first = await missing(1)
  t.equal(first.length, 30)
  t.same(await missing(1), first)
  t.notSame(await missing(2), first)
})

lab.test('tcpdump sees duplicated and reordered packets', async t => {
  // On the underlay, datagrams of equal size travel in a UDP GSO batch, which tcpdump shows as one packet.
  const seen = await watch(B, 'icmp-echo')
  const { doubled, passed, reordered } = await withFault(lab,
    '--to node2 --network mynet --delay 100ms --duplicate 10% --reorder 10% --seed 1', async counts => {
      await sendPings(lab, 200, 0.002)
      await until('the fault has seen all', async () => (await counts()).passed >= 200)
    })
  const numbers = await sequenceNumbers(seen, 200 + doubled)
  t.equal(passed, 200)
  t.equal(numbers.length, 200 + doubled)
  t.equal(new Set(numbers).size, 200)
  t.ok(doubled > 5 && reordered > 5, `${doubled} doubled, ${reordered} reordered`)
  t.ok(numbers.some((number, n) => n > 0 && number < numbers[n - 1]!), numbers.join(' '))
})

lab.test('ping shows the delay and the jitter', async t => {
  await withFault(lab, '--to node2 --delay 20ms', async () => {
    const [least] = await roundTrips(lab, 40)
    t.ok(least! > 20 - EARLY_MS, `${least} ms`)
  })
  await withFault(lab, '--to node2 --delay 20ms±5ms', async () => {
    const times = await roundTrips(lab, 100)
    t.ok(times[0]! > 15 - EARLY_MS, `${times[0]} ms at least`)
    t.ok(times.at(-1)! > 24 - EARLY_MS, `${times.at(-1)} ms at most`)
  })
})

lab.test('iperf3 gets no more than the rate', async t => {
  const server = await iperfServer(lab, B)
  await withFault(lab, '--to node2 --rate 10mbit', async () => {
    // Timed from outside: iperf3's own interval is too short if its server starts the clock late.
    const startMs = performance.now()
    const { end } = await iperf(lab, A, B_ADDRESS, '-t', '3')
    const mbit = end.sum_received.bytes * 8 / (performance.now() - startMs) / 1000
    t.ok(mbit > 0 && mbit < 10, `${mbit} Mbit/s`)
  })
  await server.stop()
})

lab.test('a fault ends by itself, and with the daemon', async t => {
  await lab.tapmesh('node1', 'fault', 'add', '--loss', '100%', '--for', '2s')
  await until('it is over', async () => (await lab.client('node1').faults()).length === 0)
  await untilReached(lab, A, B_ADDRESS)
  await lab.client('node1').addFault({ lossPercent: 100 })
  await lab.daemon('node1', 'kill')
  await lab.daemon('node1', 'start')
  t.same(await lab.api('node1', 'faults'), [])
  await untilReached(lab, A, B_ADDRESS)
  const log = await lab.log('node1')
  t.match(log, /"lossPercent":100.*fault injected/)
  t.match(log, /injected fault ended/)
})

const REFUSED: [words: string, code: number, says: RegExp][] = [
  ['', 2, /no fault specified/],
  ['--loss 5', 2, /--loss "5" is not a percentage .* such as 5%/],
  ['--delay 20ms 5ms 25%', 2, /not a duration/],
  ['--rate 10mbps', 2, /bytes per second.*10mbit/],
  ['--partition --loss 5%', 2, /--partition cannot be combined with other faults/],
  ['--to node9 --loss 5%', 1, /node "node9" not found/],
  ['--to node1 --loss 5%', 1, /it is the local node/],
]
lab.test('an invalid fault is refused in one line, and nothing is created', async t => {
  for (const [words, code, says] of REFUSED) {
    const answer = await lab.run('node1', 'tapmesh', 'fault', 'add', ...words.split(' ').filter(word => word !== ''))
    t.equal(answer.code, code, words)
    t.match(answer.stderr, says, words)
    t.match(answer.stderr, /^tapmesh: [^\n]+\n$/, `${words}: one line`)
  }
  t.same(await lab.api('node1', 'faults'), [])
})
