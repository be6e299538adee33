// Faults on purpose, as the tools of a user see them: ping, iperf3, tcpdump and the list of nodes.
// May run beside another test.
import type { FaultView } from '../../src/daemon/faults/views.ts'
import { aliveFor, peersOf, untilEqual, untilWhole } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import { tcpdump } from '../harness/tcpdump.ts'
import { iperf, iperfServer, ping, untilReached } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 3, peers: 'cluster', needs: { tools: ['ping', 'iperf3', 'tcpdump', 'tshark'] } })
const [A, B] = ['node1/a', 'node2/b']
const [B_ADDRESS, C_ADDRESS] = ['10.0.1.12', '10.0.1.13']
/** What the kernel and two daemons need for a ping besides, when nobody else wants the processor. */
const REST_MS = 3
const EARLY_MS = 0.6

/** Make a fault on node1 for as long as `body` takes; answers what it did. */
async function withFault(words: string, body: () => Promise<void>): Promise<FaultView['counts']> {
  const id = await lab.tapmesh('node1', 'fault', 'add', ...words.split(' '))
  try {
    await body()
    return (await lab.api<FaultView[]>('node1', 'faults')).find(one => one.id === id)!.counts
  } finally {
    await lab.tapmesh('node1', 'fault', 'rm', id)
  }
}

/** Times of pings from a to b, by number. */
async function timesOf(count: number, gapSeconds: number): Promise<Map<number, number>> {
  const { text } = await ping(lab, A, B_ADDRESS, `-c${count}`, `-i${gapSeconds}`, '-W2')
  return new Map([...text.matchAll(/icmp_seq=(\d+) .*time=([\d.]+) ms$/gm)]
    .map(([, number, ms]) => [Number(number), Number(ms)]))
}

lab.test('a task on each node, which say nothing by themselves', async () => {
  await lab.tapmesh('node1', 'network', 'create', 'mynet')
  await untilEqual(lab)
  for (const [n, name] of ['a', 'b', 'c'].entries()) {
    await lab.bareTask(`node${n + 1}`, name, `mynet,ip=10.0.1.1${n + 1}`)
    await lab.sh(`node${n + 1}/${name}`, 'echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6')
  }
  await untilReached(lab, A, C_ADDRESS)
  // Nor do they ask whether the other is still there.
  await lab.sh(A, `ip neigh replace ${B_ADDRESS} lladdr 02:42:0a:00:01:0c dev eth0 nud permanent`)
  await lab.sh(B, 'ip neigh replace 10.0.1.11 lladdr 02:42:0a:00:01:0b dev eth0 nud permanent')
  await untilReached(lab, A, B_ADDRESS)
})

lab.test('ping shows the delay and the jitter', async t => {
  await withFault('--to node2 --delay 20ms', async () => {
    const least = Math.min(...(await timesOf(40, 0.02)).values())
    t.ok(least > 20 - EARLY_MS && least < 20 + REST_MS, `${least} ms`)
  })
  await withFault('--to node2 --delay 20ms±5ms', async () => {
    const times = [...(await timesOf(100, 0.01)).values()].sort((a, b) => a - b)
    t.ok(times[0]! > 15 - EARLY_MS && times[0]! < 16 + REST_MS, `${times[0]} ms at least`)
    t.ok(times.at(-1)! > 24 - EARLY_MS, `${times.at(-1)} ms at most`)
  })
})

lab.test('the same seed loses the same pings', async t => {
  const missing = async (seed: number): Promise<number[]> => {
    let times = new Map<number, number>()
    const { lost, passed } = await withFault(`--to node2 --loss 10% --seed ${seed}`, async () => {
      times = await timesOf(300, 0.003)
    })
    t.equal(passed, times.size)
    t.equal(lost, 300 - times.size)
    return Array.from({ length: 300 }, (_, n) => n + 1).filter(number => !times.has(number))
  }
  const first = await missing(1)
  t.equal(first.length, 30)
  t.same(await missing(1), first)
  t.notSame(await missing(2), first)
})

lab.test('tcpdump sees what was doubled, and what has passed others', async t => {
  // On the underlay datagrams of one size travel as a train, which tcpdump shows as one.
  const seen = await tcpdump(lab, B, 'eth0', 'icmp[icmptype] == icmp-echo')
  const { doubled, passed, reordered } = await withFault(
    '--to node2 --delay 10ms --duplicate 10% --reorder 10% --seed 1', async () => {
      await timesOf(200, 0.002)
    })
  await seen.atLeast(200 + doubled)
  const numbers = (await seen.decode(['icmp.seq'])).map(([number]) => Number(number))
  t.equal(passed, 200)
  t.equal(numbers.length, 200 + doubled)
  t.equal(new Set(numbers).size, 200)
  t.ok(doubled > 5 && reordered > 5, `${doubled} doubled, ${reordered} reordered`)
  t.ok(numbers.some((number, n) => n > 0 && number < numbers[n - 1]!), numbers.join(' '))
})

lab.test('iperf3 gets the rate, and no more', async t => {
  const server = await iperfServer(lab, B)
  await withFault('--to node2 --rate 10mbit', async () => {
    const { end } = await iperf(lab, A, B_ADDRESS, '-t', '3')
    const mbit = end.sum_received.bits_per_second / 1e6
    t.ok(mbit > 8 && mbit < 10, `${mbit} Mbit/s`)
  })
  await server.stop()
})

lab.test('a cable between two nodes is pulled, and the third reaches both', async t => {
  const { lost } = await withFault('--partition --to node2', async () => {
    t.equal((await ping(lab, A, B_ADDRESS, '-c2', '-i0.1', '-W1')).received, 0)
    t.equal((await ping(lab, B, '10.0.1.11', '-c2', '-i0.1', '-W1')).received, 0)
    t.equal((await ping(lab, 'node3/c', B_ADDRESS)).received, 1)
    await until('both doubt their tunnel', async () => {
      const [one, two] = await Promise.all(['node1', 'node2'].map(node => peersOf(lab, node)))
      return one!.find(({ name }) => name === 'node2')!.doubtful && two!.find(({ name }) => name === 'node1')!.doubtful
    })
  })
  t.ok(lost >= 4)
  await untilReached(lab, A, B_ADDRESS)
})

lab.test('a node that is cut off is dead for the others, answers its own user, and comes back', async t => {
  await lab.tapmesh('node3', 'fault', 'add', '--partition')
  await until('node1 sees node3 dead', async () =>
    (await peersOf(lab, 'node1')).find(({ name }) => name === 'node3')?.state === 'dead')
  await until('node3 sees nobody', async () => await aliveFor(lab, 'node3') === 0)
  t.match(await lab.tapmesh('node3', 'status'), /^Faults +1 on purpose; see: tapmesh fault ls$/m)
  t.match(await lab.tapmesh('node3', 'fault', 'rm', '--all'), /^1$/m)
  await untilWhole(lab)
  await untilReached(lab, A, C_ADDRESS)
})

lab.test('a fault ends by itself, and with the daemon', async t => {
  await lab.tapmesh('node1', 'fault', 'add', '--loss', '100%', '--for', '2s')
  await until('it is over', async () => (await lab.api<FaultView[]>('node1', 'faults')).length === 0)
  await untilReached(lab, A, B_ADDRESS)
  await lab.tapmesh('node1', 'fault', 'add', '--loss', '100%')
  await lab.daemon('node1', 'kill')
  await lab.daemon('node1', 'start')
  t.same(await lab.api('node1', 'faults'), [])
  await untilReached(lab, A, B_ADDRESS)
  const log = await lab.log('node1')
  t.match(log, /"lossPercent":100.*a fault was made on purpose/)
  t.match(log, /a fault on purpose is over/)
})

const REFUSED: [words: string, code: number, says: RegExp][] = [
  ['', 2, /say what is to happen/],
  ['--loss 5', 2, /--loss "5" is not a share such as 5%/],
  ['--delay 20ms 5ms 25%', 2, /not a time/],
  ['--rate 10mbps', 2, /octets a second.*10mbit/],
  ['--partition --loss 5%', 2, /nothing passes a partition/],
  ['--to node9 --loss 5%', 1, /no node .*"node9"/],
  ['--to node1 --loss 5%', 1, /this node itself/],
]
lab.test('what cannot be is refused in one line, and nothing is made', async t => {
  for (const [words, code, says] of REFUSED) {
    const answer = await lab.run('node1', 'tapmesh', 'fault', 'add', ...words.split(' ').filter(word => word !== ''))
    t.equal(answer.code, code, words)
    t.match(answer.stderr, says, words)
    t.match(answer.stderr, /^tapmesh: [^\n]+\n$/, `${words}: one line`)
  }
  t.same(await lab.api('node1', 'faults'), [])
})
