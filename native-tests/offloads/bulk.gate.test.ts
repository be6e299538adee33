// A bulk transfer with the default offloads. segmentation.test.ts covers the variations.
// job: forwarding 6
import { useLab } from '../harness/lab.ts'
import { download, streamHash, streamServer, untilStreams, upload } from '../harness/stream-server.ts'
import { NO_RECONCILING, resetUnderlay } from '../harness/underlay.ts'

const lab = useLab({ nodes: 3, timers: NO_RECONCILING, needs: { tools: ['curl', 'ethtool'] } })
const NODES = ['node1', 'node2']
const URL = 'http://10.0.1.11:8000'
const BYTES = 20_000_000
const SEGMENT_BYTES = 1398

lab.test('20 MB arrive intact in both directions, mostly in GSO packets', async t => {
  await resetUnderlay(lab, NODES)
  await lab.createNetwork('mynet', NODES)
  await lab.runTask('node1', 'a', 'mynet,ip=10.0.1.11', ...streamServer(8000))
  await lab.bareTask('node2', 'b', 'mynet,ip=10.0.1.12')
  await untilStreams(lab, 'node2/b', URL)
  const before = await lab.status('node1')
  const hash = streamHash(BYTES)
  t.equal(await download(lab, 'node2/b', URL, BYTES), hash)
  t.equal(await upload(lab, 'node2/b', URL, BYTES), hash)
  const after = await lab.status('node1')
  for (const name of ['frames.segmented', 'frames.coalesced']) {
    const frames = after.counters[name]! - before.counters[name]!
    t.ok(frames > BYTES / SEGMENT_BYTES / 2, `${frames} ${name}`)
  }
  for (const reason of ['malformed', 'too_large', 'truncated', 'underlay_too_large', 'underlay_refused']) {
    t.equal(after.drops[reason], before.drops[reason], reason)
  }
})
