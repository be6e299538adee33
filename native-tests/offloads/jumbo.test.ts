// An underlay with an MTU of 9000: tasks have 8950, and segments and trains are of that size.
// job: segmentation
import { soakSized } from '../../src/base/sizes.test-kit.ts'
import { useLab } from '../harness/lab.ts'
import { download, streamHash, streamServer, untilStreams, upload } from '../harness/stream-server.ts'
import { tcpdump } from '../harness/tcpdump.ts'
import { ONE_REPLY, ping } from '../harness/traffic.ts'
import { echoUdp } from '../harness/udp-echo.ts'
import { resetUnderlay, setOffloads, setUnderlayMtu } from '../harness/underlay.ts'

const lab = useLab({ nodes: 2, needs: {
  tools: ['ping', 'curl', 'perl', 'ethtool', 'tcpdump', 'nsenter'],
} })
const UNDERLAY_MTU = 9000
const MTU = 8950
const A = 'node1/a'
const B = 'node2/b'
const A_ADDRESS = '10.0.1.11'
const A_IPV6 = 'fe80::42:aff:fe00:10b'
const URL = `http://${A_ADDRESS}:8000`
const OCTETS = soakSized(10_000_000, 100_000_000)
const HASH = streamHash(OCTETS)

lab.test('tasks have the MTU of the underlay less 50', async t => {
  await resetUnderlay(lab)
  await setUnderlayMtu(lab, UNDERLAY_MTU)
  for (const node of lab.nodes) t.equal((await lab.status(node)).underlay.mtu, UNDERLAY_MTU)
  await lab.createNetwork('mynet', lab.nodes)
  await lab.runTask('node1', 'a', `mynet,ip=${A_ADDRESS}`, ...streamServer(8000))
  await lab.bareTask('node2', 'b', 'mynet,ip=10.0.1.12')
  t.match(await lab.out(A, 'ip', 'link', 'show', 'dev', 'eth0'), `mtu ${MTU}`)
  await untilStreams(lab, B, URL)
})

lab.test('8950 octets pass in one piece, and no more', async t => {
  for (const [target, most] of [[A_ADDRESS, MTU - 28], [`${A_IPV6}%eth0`, MTU - 48]] as const) {
    t.equal((await ping(lab, B, target, ...ONE_REPLY, '-M', 'do', '-s', String(most))).received, 1, target)
    const refused = await ping(lab, B, target, '-c1', '-W0.1', '-M', 'do', '-s', String(most + 1))
    t.match(refused, { received: 0, text: /message too long/i })
    t.equal((await ping(lab, B, target, ...ONE_REPLY, '-s', '60000')).received, 1)
  }
})

for (const setting of ['on', 'off'] as const) {
  lab.test(`${OCTETS / 1e6} MB both ways, by checksum: offloads of the underlay ${setting}`, async t => {
    await setOffloads(lab, setting, lab.nodes)
    const before = await lab.status('node1')
    t.equal(await download(lab, B, URL, OCTETS), HASH)
    t.equal(await upload(lab, B, URL, OCTETS), HASH)
    t.equal(await download(lab, B, `http://[${A_IPV6}%25eth0]:8000`, OCTETS), HASH)
    const after = await lab.status('node1')
    for (const name of ['frames.segmented', 'frames.coalesced'] as const) {
      const grown = after.counters[name]! - before.counters[name]!
      // Without trains, how many segments are read together depends on the scheduler.
      t.ok(grown > (name === 'frames.coalesced' && setting === 'off' ? 0 : OCTETS / MTU / 2), `${grown} ${name}`)
    }
    t.equal(await echoUdp(lab, { from: B, to: A, address: A_ADDRESS, length: MTU - 28, count: 600 }), 600)
    for (const node of lab.nodes) {
      t.match((await lab.status(node)).drops, { malformed: 0, too_large: 0, truncated: 0,
        underlay_too_large: 0, underlay_refused: 0, tap_down: 0 })
    }
  })
}

lab.test('datagrams fill the wire: 9000 octets each', async t => {
  const filter = 'udp dst port 4789 and src host 192.168.56.11'
  const capture = await tcpdump(lab, 'node2', 'eth1', filter, '-s', '96')
  await download(lab, B, URL, 1_000_000)
  await capture.stop()
  const lengths = capture.frames().map(frame => frame.readUInt16BE(16))
  t.equal(Math.max(...lengths), UNDERLAY_MTU)
  t.ok(lengths.filter(length => length === UNDERLAY_MTU).length > 20)
})

lab.test('the underlay returns to an MTU of 1500', () => setUnderlayMtu(lab, 1500))
