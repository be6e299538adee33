// Mixed load for half a minute: nothing leaks, nothing is lost that is not counted. SOAK_SECONDS
// makes it longer, SOAK_WORKERS gives each daemon several packet workers.
import t from 'tap'
import type { StatusView } from '../../src/daemon/diagnostics/status/views.ts'
import { useLab } from '../harness/lab.ts'
import { until } from '../harness/wait.ts'
import { comeAndGo, type Cost, costOf, mixedLoad, PINGS_PER_SECOND, startPair, tunnelOf } from './soak-load.ts'

const SECONDS = Number(process.env['SOAK_SECONDS'] ?? 30)
const WORKERS = Number(process.env['SOAK_WORKERS'] ?? 1)
// The counters of all nodes must add up, so this file is the first one in a shared lab.
const lab = useLab({ nodes: 3, needs: { tools: ['ping', 'iperf3'] } })
/** What the heap of a daemon may grow by before it is collected. */
const GROWTH_OCTETS_MAX = 48 << 20
/** What memory in use may grow by from the second quarter of the run to the last. */
const CREEP_OCTETS_MAX = 8 << 20

t.setTimeout((SECONDS + 1500) * 1000)

const median = (values: number[]): number => values.toSorted((a, b) => a - b)[values.length >> 1]!
const megabytes = (octets: number): string => (octets / 2 ** 20).toFixed(1)

/** Drops in front of us, which frames.tap_in and frames.underlay_in know nothing of. */
const OUTSIDE = ['tap_queue_full', 'underlay_receive_full']

/**
 * Frames that came to a node from its tasks and the tunnel, and those that left it or were dropped.
 * Each node has at most one task, and two VTEPs to which a frame for all is copied.
 */
function balance({ counters: c, drops }: StatusView): { came: number; went: number } {
  const copies = c['frames.flooded']! / 2
  const dropped = Object.entries(drops).filter(([reason]) => !OUTSIDE.includes(reason))
    .reduce((sum, [, count]) => sum + count, 0)
  return {
    came: c['frames.tap_in']! + c['frames.segmented']! + copies + c['frames.underlay_in']!
      + c['icmp.too_large_sent']!,
    went: c['frames.tap_out']! + c['frames.underlay_out']! + c['tcp.acks_folded']!
      + c['tcp.fins_folded']! + c['mld.suppressed']! + dropped,
  }
}

/** The daemon subscribes to the changes in a task's namespace at its first periodic check, and keeps the socket. */
const untilWatched = (task: string) => until(`the daemon watches the namespace of ${task}`,
  async () => await lab.sh(task, `awk 'NR > 1 && $2 == 0 && $4 != "00000000"' /proc/net/netlink`) !== '')

let before: Cost[]

lab.test('two nodes that talk, and a third that comes and goes', async t => {
  for (const node of WORKERS > 1 ? lab.nodes : []) {
    await lab.sh(node, `printf 'plane:\\n  workers: ${WORKERS}\\n' >>/etc/tapmesh/tapmesh.yaml`)
    await lab.daemon(node, 'restart')
  }
  await startPair(lab)
  let warm = false
  // One task with a command and one without, so that the daemon has opened all that it keeps.
  const guests = comeAndGo(lab, count => warm && count >= 2)
  await lab.out('node1/a', 'ping', '-q', '-i', '0.002', '-c', '1000', '10.0.1.12')
  await Promise.all(['node1/a', 'node2/b'].map(untilWatched))
  warm = true
  t.ok((await guests).length > 0)
  before = await Promise.all(lab.nodes.map(node => costOf(lab, node)))
})

lab.test(`${SECONDS} s of iperf3 both ways, ping, and endpoints that come and go`, async t => {
  const { bytes, looks, pings } = await mixedLoad(lab, SECONDS)
  t.comment(`${looks.length} guests came and went`)
  for (const [n, node] of lab.nodes.entries()) {
    const quarter = (which: number) => median(looks.slice(looks.length * (which - 1) / 4,
      looks.length * which / 4).map(look => look[n]!))
    t.comment(`${node}: ${[1, 2, 3, 4].map(which => megabytes(quarter(which))).join(', ')} MiB`)
    t.ok(SECONDS < 300 || quarter(4) - quarter(2) < CREEP_OCTETS_MAX, `${node} does not grow`)
  }
  for (const [direction, count] of Object.entries(bytes)) t.ok(count > 0, `${direction}: ${count} bytes`)
  t.equal(pings.sent, SECONDS * PINGS_PER_SECOND)
  t.ok(pings.received > 0, `${pings.received} of ${pings.sent} pings`)
})

lab.test('no daemon has grown, and none holds more than before', async t => {
  for (const [n, node] of lab.nodes.entries()) {
    const was = before[n]!
    const is = await until(`${node} holds what it held`, async () => {
      const cost = await costOf(lab, node)
      return cost.descriptors <= was.descriptors && cost
    })
    const grown = is.octets - was.octets
    t.ok(grown < GROWTH_OCTETS_MAX, `${node}: ${megabytes(was.octets)} MiB before, `
      + `${megabytes(grown)} more now`)
    t.equal((await lab.status(node)).plane.ports, node === 'node3' ? 0 : 1)
  }
})

lab.test('what was sent into the tunnel has come out of it, or was counted', async t => {
  const statuses = await until('nothing is under way', async () => {
    const seen = await Promise.all(lab.nodes.map(node => lab.status(node)))
    const { sent, arrived, full } = tunnelOf(seen)
    return sent === arrived + full && seen.every(status => {
      const { came, went } = balance(status)
      return came === went
    }) && seen
  }).catch(() => Promise.all(lab.nodes.map(node => lab.status(node))))
  const { sent, arrived, full } = tunnelOf(statuses)
  t.equal(arrived + full, sent, `${sent} frames were sent, ${full} met a full socket`)
  t.ok(arrived > 0, `${arrived} of ${sent} frames`)
  for (const status of statuses) {
    const { node, drops } = status
    const { came, went } = balance(status)
    t.equal(went, came, `${node}: all that came went on or was dropped for a reason`)
    t.comment(`${node}: ${came} frames, dropped: ${JSON.stringify(Object.fromEntries(
      Object.entries(drops).filter(([, count]) => count > 0)))}`)
    for (const reason of ['malformed', 'bad_flags', 'bad_vni', 'unknown_vtep', 'spoofed_mac',
      'spoofed_address', 'truncated', 'underlay_refused', 'too_large']) {
      t.equal(drops[reason], 0, `${node}: ${reason}`)
    }
  }
  for (const node of lab.nodes) {
    const bad = (await lab.log(node)).split('\n').filter(line => /"level":(50|60)/.test(line))
    t.same(bad, [], `${node} has logged no error`)
  }
})
