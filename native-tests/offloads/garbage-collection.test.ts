// Forwarding makes no garbage, in the daemon itself: the collector has nothing to do in any packet
// worker while frames of all sizes pass. PACKETS makes it longer, for example to 10000000
// (raise TAP_TIMEOUT with it).
import { join } from 'node:path'
import type { Test } from 'tap'
import { tokenOf, untilEqual } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import type { Running } from '../harness/running.ts'
import { iperf, iperfServer, ping, untilReached } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'

const PACKETS = Number(process.env['PACKETS'] ?? 1_000_000)
/** Code that was seldom run is interpreted, and boxes its numbers: rounds until it is compiled. */
const WARM_ROUNDS_MAX = 12
/** A round lasts a fixed time, so a slow machine gets more of them. */
const WARM_FRAMES_MAX = 12_000_000
/** What the start left may fill the young generation to the brim: then the next window counts. */
const WINDOWS_MAX = 2
const lab = useLab({ nodes: 2, needs: { tools: ['ping', 'iperf3'] } })
const A = 'node1/a'
const B = 'node2/b'
const A_ADDRESS = '10.0.1.11'
/** Of task a, in the network that is tried. */
let target = A_ADDRESS
let target6 = 'fd00:1::b'
const CONFIG = '/etc/tapmesh/tapmesh.yaml'
const MAIN = join(import.meta.dirname, '..', '..', 'src', 'api', 'cli', 'main.ts')
/**
 * As bin/tapmesh starts it, and each collection is a line that names its heap. Only allocation causes one: by default
 * V8 also starts collections from elapsed time, and finishes them seconds later.
 */
const TRACED = [process.execPath, '--trace-gc', '--max-semi-space-size=1', '--no-incremental-marking',
  '--no-memory-reducer', MAIN, 'daemon', '--config', CONFIG]

/** The heaps in order of their first collection, and how often each was collected. */
function collections(text: string): Map<string, number> {
  const counts = new Map<string, number>()
  for (const [, heap = ''] of text.matchAll(/^\[\d+:(0x[0-9a-f]+)\] .*(?:Scavenge|Mark-Compact)/gm)) {
    counts.set(heap, (counts.get(heap) ?? 0) + 1)
  }
  return counts
}

/** Frames in and out of the tunnel, and breaths, of node1. */
async function work(): Promise<{ frames: number; breaths: number }> {
  const { counters } = await lab.status('node1')
  const frames = counters['frames.underlay_in']! + counters['frames.underlay_out']!
  return { frames, breaths: counters['plane.breaths']! }
}

/** A little of everything, in both families: long streams, small datagrams, and frames that come alone. */
async function round(): Promise<void> {
  for (const direction of [[], ['-R']]) {
    for (const address of [target, target6]) await iperf(lab, B, address, '-t', '1', '-P', '2', ...direction)
    await iperf(lab, B, direction.length === 0 ? target : target6, '--udp', '--length', '64', '--bitrate', '0', '-t', '1',
      ...direction)
  }
  for (const address of [target, target6]) await ping(lab, B, address, '-q', '-f', '-c', '5000')
}

/** Start the daemon of node1, which does not run, so that its collections are told. */
async function startTraced(workers: number): Promise<Running> {
  await lab.sh('node1', `sed -i '/^plane:/,$d' ${CONFIG}
    printf 'plane:\\n  workers: ${workers}\\n' >>${CONFIG}`)
  const daemon = lab.start('node1', ...TRACED)
  await until('the daemon answers', () => lab.status('node1').catch(() => false))
  return daemon
}

/** Collections of each heap, main thread first, while PACKETS and more pass. */
async function collectionsOfWindow(t: Test, daemon: Running, heaps: string[]): Promise<number[]> {
  const begin = daemon.stdout.length
  const before = await work()
  let now = before
  while (now.frames - before.frames < PACKETS) {
    await round()
    now = await work()
  }
  const after = collections(daemon.stdout.slice(begin))
  const counts = [...new Set([...heaps, ...after.keys()])].map(heap => after.get(heap) ?? 0)
  t.comment(`${now.frames - before.frames} frames in ${now.breaths - before.breaths} breaths: `
    + `${counts.join(' + ')} collections, main thread first`)
  return counts
}

/** Let traffic pass until a whole round of it leaves the heaps of the workers alone. */
async function warmUp(t: Test, daemon: Running, workers: number): Promise<string[]> {
  for (let rounds = 1; rounds <= WARM_ROUNDS_MAX || (await work()).frames < WARM_FRAMES_MAX; rounds++) {
    const begin = daemon.stdout.length
    await round()
    // The first is the main thread's. Each worker has loaded its program, which left garbage; so has
    // the thread that looks after the files of tasks.
    const heaps = [...collections(daemon.stdout).keys()]
    const seen = collections(daemon.stdout.slice(begin))
    if (heaps.length > workers && heaps.slice(1).every(heap => !seen.has(heap))) {
      t.comment(`warm after ${rounds} rounds`)
      return heaps
    }
  }
  t.fail(`the workers still make garbage after ${WARM_ROUNDS_MAX} rounds and ${WARM_FRAMES_MAX} frames`)
  return []
}

async function check(t: Test, workers: number): Promise<void> {
  const daemon = await startTraced(workers)
  await untilReached(lab, B, target)
  const heaps = await warmUp(t, daemon, workers)
  let counts = await collectionsOfWindow(t, daemon, heaps)
  for (let n = 1; n < WINDOWS_MAX && counts.slice(1).some(count => count === 1); n++) {
    t.ok(counts.slice(1).every(count => count <= 1), 'no more than what was left from the start')
    counts = await collectionsOfWindow(t, daemon, heaps)
  }
  for (const [n, count] of counts.slice(1).entries()) t.equal(count, 0, `worker ${n}`)
  await daemon.stop()
}

lab.test('a network with a task on each node', async () => {
  await lab.createNetwork('mynet', lab.nodes, { ipv6: true, subnet6: 'fd00:1::/64' })
  await lab.bareTask('node1', 'a', `mynet,ip=${A_ADDRESS}`)
  await lab.bareTask('node2', 'b', 'mynet,ip=10.0.1.12')
  await untilReached(lab, B, A_ADDRESS)
  await iperfServer(lab, A)
  await lab.daemon('node1', 'stop')
})

for (const workers of [1, 2]) {
  lab.test(`no collection in ${workers} workers over ${PACKETS} packets`, t => check(t, workers))
}

lab.test(`no collection in a sealed network over ${PACKETS} packets`, async t => {
  target = '10.9.0.11'
  target6 = 'fd00:9::b'
  await lab.daemon('node1', 'start')
  await lab.client('node2').initCluster({})
  await lab.client('node1').joinCluster({ token: await tokenOf(lab, 'node2', 'worker'), seeds: ['192.168.56.12'] })
  await lab.createNetwork('private', ['node2'], { encrypted: true, subnet: '10.9.0.0/24', ipv6: true,
    subnet6: 'fd00:9::/64' })
  await untilEqual(lab)
  await lab.client('node1').connectTask('private', { task: 'a', address: target })
  await lab.client('node2').connectTask('private', { task: 'b' })
  await lab.daemon('node1', 'stop')
  await check(t, 1)
})
