// The traffic counters of a link, in the API and in the metrics, are what was sent.
// job: balancing 5
import { ConflictError } from '../../src/api/client.ts'
import { useLab } from '../harness/lab.ts'
import { until } from '../harness/wait.ts'
import { linkSums, setUpPair } from './link-counters.ts'

const lab = useLab({ nodes: 3, peers: 'cluster', ipv6: true,
  needs: { tools: ['ping', 'sysctl', 'ip'] } })
const PINGS = 50
/** Headers of Ethernet, IPv4 and ICMP, and 1,000 bytes of data. */
const PING_BYTES = 14 + 20 + 8 + 1000
const ENDS = [['node1', 'node2'], ['node2', 'node1']] as const

lab.test('what is counted by peer is what was sent, on both sides', async t => {
  const address = await setUpPair(lab)
  const before = await Promise.all(ENDS.map(([node, peer]) => linkSums(lab, node, peer)))
  await lab.out('node1/a', 'ping', '-q', '-i', '0.01', '-c', String(PINGS), '-W60', '-s', '1000', address)
  for (const [n, [node, peer]] of ENDS.entries()) {
    const old = before[n]!
    const now = await until(`${node} has counted all`, async () => {
      const sums = await linkSums(lab, node, peer)
      return Math.min(sums.inFrames - old.inFrames, sums.outFrames - old.outFrames) >= PINGS && sums
    })
    t.same(now, { inFrames: old.inFrames + PINGS, inOctets: old.inOctets + PINGS * PING_BYTES,
      outFrames: old.outFrames + PINGS, outOctets: old.outOctets + PINGS * PING_BYTES }, node)
    t.match(await lab.client(node).metrics(),
      `\ntapmesh_link_transmit_frames_total{network="mynet",peer="${peer}"} ${now.outFrames}\n`)
  }
  const remote = await until('node1 responds within 3 s', () => lab.client('node2').traffic('node1').catch(error => {
    if (!(error instanceof ConflictError)) throw error
  }))
  t.match(remote, { nodes: [{ node: 'node1', tasks: [{ task: 'a', network: 'mynet' }] }] })
})
