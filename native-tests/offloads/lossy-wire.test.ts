// A wire that loses 1 % and reorders 2 % of the datagrams: TCP completes, octet for octet, and the
// daemons have nothing to complain of. Kernels without netem can do this too, for the wire is a
// program (lossy-relay.ts), which each node takes for the other one.
// job: segmentation
import { soakSized } from '../../src/base/sizes.test-kit.ts'
import { useLab } from '../harness/lab.ts'
import { countsOf, startRelay } from './lossy-relay.ts'
import { download, streamHash, streamServer, untilStreams, upload } from '../harness/stream-server.ts'
import { iperf, iperfServer, ping } from '../harness/traffic.ts'
import { resetUnderlay, setVteps } from '../harness/underlay.ts'

const lab = useLab({ nodes: 2, needs: { tools: ['ping', 'curl', 'iperf3', 'ethtool'] } })
const SEED = Number(process.env['TAPMESH_SEED'] ?? 4789)
const RELAY = '192.168.56.1'
const NODES = ['192.168.56.11', '192.168.56.12'] as const
const B = 'node2/b'
const A_ADDRESS = '10.0.1.11'
const URL = `http://${A_ADDRESS}:8000`
const OCTETS = soakSized(2_000_000, 10_000_000)
const HASH = streamHash(OCTETS)
/** Frames are dropped for these reasons whenever a daemon waits too long for the CPU. */
const FULL_QUEUES = ['underlay_receive_full', 'tap_queue_full', 'congestion']
/** What each node had dropped before this file began. */
const earlierDrops = new Map<string, Readonly<Record<string, number>>>()

lab.test('two nodes that know only the relay', async () => {
  await resetUnderlay(lab)
  for (const node of lab.nodes) {
    await setVteps(lab, node, [RELAY])
    // Otherwise the relay would get whole GSO packets.
    await lab.out(node, 'ethtool', '-K', 'eth1', 'tso', 'off')
    earlierDrops.set(node, (await lab.status(node)).drops)
  }
  await lab.createNetwork('mynet', lab.nodes)
  await lab.runTask('node1', 'a', `mynet,ip=${A_ADDRESS}`, ...streamServer(8000))
  await lab.bareTask('node2', 'b', 'mynet,ip=10.0.1.12')
})

const WIRES = [
  ['that loses', { loss: 10, reorder: 0 }], ['that reorders', { loss: 0, reorder: 20 }],
  ['that does both', { loss: 10, reorder: 20 }],
] as const
for (const [what, faults] of WIRES) {
  lab.test(`TCP both ways over a wire ${what}`, async t => {
    const relay = await startRelay(lab, 'client', NODES, { ...faults, seed: SEED })
    await untilStreams(lab, B, URL)
    t.equal(await download(lab, B, URL, OCTETS), HASH)
    t.equal(await upload(lab, B, URL, OCTETS), HASH)
    const url6 = 'http://[fe80::42:aff:fe00:10b%25eth0]:8000'
    t.equal(await download(lab, B, url6, OCTETS), HASH)
    const server = await iperfServer(lab, 'node1/a')
    const { end } = await iperf(lab, B, A_ADDRESS, '-n', String(OCTETS), '-P', '8')
    t.ok(end.sum_sent.bytes >= OCTETS, `${end.sum_sent.bytes} octets`)
    await server.stop()
    // When 40 replies are in, each of the first 20 requests has been answered or lost.
    const { text } = await ping(lab, B, A_ADDRESS, '-c40', '-i0.02', '-w60', '-s', '4000')
    const received = [...text.matchAll(/bytes from .* icmp_seq=(\d+)/g)].filter(([, n]) => Number(n) <= 20).length
    t.ok(received > 10, `${received} of 20 pings of 4000 octets`)
    const { passed, lost, reordered } = await countsOf(relay)
    // The three files. iperf3 ends when it has written all, of which any part may not have left its sockets.
    t.ok(passed > 3 * OCTETS / 1400, `TAPMESH_SEED=${SEED}: ${passed} passed`)
    t.ok(faults.loss === 0 || lost > passed / 200, `${lost} lost`)
    t.ok(faults.reorder === 0 || reordered > passed / 200, `${reordered} reordered`)
    await relay.stop()
  })
}

lab.test('the daemons dropped nothing', async t => {
  for (const node of lab.nodes) {
    const dropped = Object.entries((await lab.status(node)).drops).filter(([reason, count]) =>
      count > earlierDrops.get(node)![reason]! && reason !== 'unknown_mac' && !FULL_QUEUES.includes(reason))
    t.same(dropped, [], node)
  }
})
