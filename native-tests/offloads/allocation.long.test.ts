// The packet workers of a real daemon allocate nothing. src/path/garbage.test.ts covers more kinds of traffic, but
// without sockets, TAP devices and system calls.
import { join } from 'node:path'
import { sized } from '../../src/base/sizes.test-kit.ts'
import { untilEqual } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import { iperf, iperfServer, ping, untilReached } from '../harness/traffic.ts'
import { DEADLINE_MS, until } from '../harness/wait.ts'

const lab = useLab({ nodes: 3, peers: 'cluster', ipv6: '3', needs: { tools: ['ping', 'iperf3'] } })
/** The addresses of the task on node1. */
const PLAIN = ['10.0.1.11', 'fd00:1::b']
const ENCRYPTED = ['10.9.0.11', 'fd00:9::b']
const CONFIG = '/etc/tapmesh/tapmesh.yaml'
/** The young generation is so large that V8 collects nothing, and so a heap grows by what its thread allocates. */
const DAEMON = [process.execPath, '--min-semi-space-size=64', '--max-semi-space-size=64', '--no-incremental-marking',
  '--no-memory-reducer', '--import', join(import.meta.dirname, 'heap-probe.ts'),
  join(import.meta.dirname, '..', '..', 'src', 'api', 'cli', 'main.ts'), 'daemon', '--config', CONFIG]

// A measurement lasts until the sum of `counters` has grown by `count`, however slow the machine is. The smallest
// object has 16 bytes; `bytesMax` leaves room for rarely run code, which V8 does not compile.
const PER_BATCH = { name: 'batch', counters: ['plane.breaths'], count: 2000, bytesMax: 4 }
/** For a longer run, set PACKETS and raise TAP_TIMEOUT. */
const PER_FRAME = { name: 'frame', counters: ['frames.underlay_in', 'frames.underlay_out'],
  count: Number(process.env['PACKETS'] ?? sized(300_000, 1_000_000)), bytesMax: 0.25 }
/** Interpreted code allocates its numbers, so a measurement is repeated until V8 has compiled the code it runs. */
const ATTEMPTS_MAX = 60

function kindsOfTraffic(client, [ipv4, ipv6]) {
  const stream = (...words) => () => iperf(lab, client, ...words, '-t', '1')
  const echoes = address => () => ping(lab, client, address, '-q', '-f', '-c', '5000')
  // Paced bursts give more batches for less CPU than a flood does.
  const tcp = ['--parallel', '2', '--bitrate', '500M']
  const udp = ['--udp', '--length', '64', '--bitrate', '20M', '--pacing-timer', '250']
  const fullLoad = async () => {
    for (const direction of [[], ['-R']]) {
      for (const address of [ipv4, ipv6]) await stream(address, '--parallel', '2', ...direction)()
      await stream(direction.length === 0 ? ipv4 : ipv6, '--udp', '--length', '64', '--bitrate', '0', ...direction)()
    }
  }
  return [
    ['single frames, IPv4', echoes(ipv4)],
    ['single frames, IPv6', echoes(ipv6)],
    ['TCP from the tunnel, IPv4', stream(ipv4, ...tcp)],
    ['TCP from the tunnel, IPv6', stream(ipv6, ...tcp)],
    ['TCP to the tunnel, IPv4', stream(ipv4, ...tcp, '-R')],
    ['TCP to the tunnel, IPv6', stream(ipv6, ...tcp, '-R')],
    ['small datagrams from the tunnel', stream(ipv4, ...udp)],
    ['small datagrams to the tunnel', stream(ipv6, ...udp, '-R')],
    ['full load', fullLoad, PER_FRAME],
  ]
}

/** A worker reports only while it runs, and an idle one sleeps for a minute, so `wake` sends it a packet. */
async function heapSizes(daemon, wake) {
  const from = daemon.stdout.length
  daemon.write('\n')
  const [, sizes] = await until('the heap sizes', async () => {
    await wake()
    return /^heaps (.*)\n/m.exec(daemon.stdout.slice(from))
  })
  return JSON.parse(sizes)
}

async function countOf(unit) {
  const { counters } = await lab.status('node1')
  return unit.counters.reduce((sum, name) => sum + counters[name], 0)
}

/** Bytes that the workers allocate per unit; Infinity if a collection or a new thread hides it. */
async function measure(daemon, wake, send, unit) {
  const before = await heapSizes(daemon, wake)
  const first = await countOf(unit)
  let count = 0
  for (; count < unit.count; count = await countOf(unit) - first) await send()
  const growth = (await heapSizes(daemon, wake)).map((size, n) => size - before[n])
  return growth.every(bytes => bytes >= 0) ? growth.reduce((sum, bytes) => sum + bytes) / count : Infinity
}

/** Starts the daemon of node1, which must be stopped, and checks it with every kind of traffic. */
async function check(t, workers, client, addresses) {
  await lab.sh('node1', `sed -i '/^plane:/,$d' ${CONFIG}
    printf 'plane:\\n  workers: ${workers}\\n' >>${CONFIG}`)
  const daemon = lab.start('node1', ...DAEMON)
  const wake = () => ping(lab, client, addresses[0], '-q', '-c', '1')
  try {
    // Unlike the lab's packaged daemons, this one must first compile its source.
    await until('the daemon answers', () => lab.status('node1').catch(() => false), 4 * DEADLINE_MS)
    for (const address of addresses) await untilReached(lab, client, address)
    for (const [kind, send, unit = PER_BATCH] of kindsOfTraffic(client, addresses)) {
      const attempts = []
      do attempts.push(await measure(daemon, wake, send, unit))
      while (attempts.at(-1) > unit.bytesMax && attempts.length < ATTEMPTS_MAX)
      t.ok(attempts.at(-1) <= unit.bytesMax,
        `${kind}: ${attempts.map(bytes => bytes.toFixed(2)).join(', ')} bytes per ${unit.name}`)
    }
  } finally {
    await daemon.stop()
  }
}

lab.test('two networks, and a task on each node', async () => {
  await lab.createNetwork('plain', ['node1'], { subnet: '10.0.1.0/24', ipv6: true, subnet6: 'fd00:1::/64' })
  await lab.createNetwork('private', ['node1'], { subnet: '10.9.0.0/24', ipv6: true, subnet6: 'fd00:9::/64',
    encrypted: true })
  await untilEqual(lab)
  await lab.bareTask('node1', 'a', `plain,ip=${PLAIN[0]}`)
  await lab.bareTask('node2', 'b', 'plain,ip=10.0.1.12')
  await lab.bareTask('node3', 'c', 'plain,ip=10.0.1.13')
  await lab.client('node1').connectTask('private', { task: 'a', address: ENCRYPTED[0] })
  await lab.client('node2').connectTask('private', { task: 'b' })
  await iperfServer(lab, 'node1/a')
  await lab.daemon('node1', 'stop')
})

const SETUPS = [
  ['one worker, over an IPv4 underlay', 1, 'node2/b', PLAIN],
  ['two workers, over an IPv6 underlay', 2, 'node3/c', PLAIN],
  ['an encrypted network', 1, 'node2/b', ENCRYPTED],
]
for (const [name, ...setup] of SETUPS.slice(0, Number(process.env['SETUPS'] ?? sized(1, SETUPS.length)))) {
  lab.test(name, t => check(t, ...setup))
}
