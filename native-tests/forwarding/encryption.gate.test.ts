// Encrypted networks between a manager and two workers: what the wire shows, which nodes have the key, and what is
// dropped. It leaves the nodes in a cluster, so it comes last in a shared lab.
// job: forwarding 7
import { rowsOf } from '../harness/cluster.ts'
import { FAMILIES } from '../harness/families.ts'
import { EXPERIMENT, sendDatagrams, vxlan } from '../harness/frames.ts'
import { useLab } from '../harness/lab.ts'
import { tcpdump } from '../harness/tcpdump.ts'
import { ping } from '../harness/traffic.ts'
import { NO_RECONCILING, resetUnderlay } from '../harness/underlay.ts'
import { until } from '../harness/wait.ts'
import {
  A, B, checkStreams, KEYS, keysOn, NODE2, PLAIN, PRIVATE, recorded, setUp, showsMarker, silenceTasks, untilDropped, VNI,
} from './encrypted-network.ts'

const lab = useLab({ nodes: 3, timers: NO_RECONCILING, needs: {
  tools: ['ping', 'curl', 'tcpdump', 'nft', 'ethtool', 'perl'], links: ['vxlan'], rawSocket: true,
} })

lab.test('what cannot be encrypted is refused, with advice', async t => {
  await resetUnderlay(lab, [])
  const create = (option: string) => lab.run('node1', 'tapmesh', 'network', 'create', '--opt', option, 'x')
  t.match(await create('encrypted=maybe'),
    { code: 2, stderr: /expected encrypted, encrypted=true or encrypted=false/ })
  t.match(await create('encrypted'), { code: 1, stderr: /tapmesh init/ })
  await lab.client('node1').initCluster({ insecure: true })
  t.match(await create('encrypted'), { code: 1, stderr: /without --insecure/ })
  await lab.client('node1').leaveCluster(true)
})

lab.test('a cluster with dual-stack networks', () => setUp(lab, true))

for (const { name, host, inNetwork } of FAMILIES) {
  const url = `http://${host(inNetwork(PRIVATE, B))}:8000`

  lab.test(`${name}: a marker is on the wire of a plain network, and not on that of an encrypted one`, async t => {
    t.equal(await showsMarker(lab, 'node1/c', `http://${host(inNetwork(PLAIN, '10.8.0.12'))}:8000`), true)
    t.equal(await showsMarker(lab, 'node1/a', url), false)
  })

  lab.test(`${name}: an encrypted stream arrives intact in both directions`, t => checkStreams(t, lab, 'node1/a', url))
}

lab.test("a key's state and age are shown; only serving nodes have it, and none reveals it", async t => {
  await silenceTasks(lab)
  await until('node1 and node2 report the network as encrypted', async () => {
    const views = await Promise.all(['node1', 'node2'].map(node => lab.client(node).network('private')))
    return views.every(({ sealing }) => sealing?.state === 'sealed')
  })
  t.match(await lab.tapmesh('node2', 'status'), /^Encrypted +private: active with 1 peer, key .* old$/m)
  t.match(await lab.tapmesh('node3', 'status'), /^Encrypted +private: no local endpoints$/m)
  t.match(await lab.tapmesh('node1', 'peers'), /ENCRYPTED[^]*node2 .*private \(key .* old\)/)
  t.match(JSON.parse(await lab.tapmesh('node1', 'network', 'inspect', 'private')),
    [{ Options: { encrypted: '' }, Mtu: 1416, Sealing: { State: 'sealed', Peers: [{ Name: 'node2' }] } }])
  const [secret] = await keysOn(lab, 'node1')
  t.same([await keysOn(lab, 'node2'), await keysOn(lab, 'node3')], [[secret], []])
  t.equal(await lab.out('node2', 'stat', '-c%a', KEYS), '600\n')
  t.notMatch(JSON.stringify([await lab.status('node2'), await rowsOf(lab, 'node3', 'sealing'),
    await lab.log('node2')]), secret)
  t.match(await lab.tapmesh('node1', 'trace', '--what-if', `tcp ${A}:1234 > ${B}:8000`), /would reach b/)
})

lab.test('replayed, modified, foreign, misdirected and cleartext datagrams are dropped silently', async t => {
  const { datagram, inner } = await recorded(lab)
  const foreign = (await recorded(lab, 'e', 'f')).datagram
  datagram.copy(foreign, 4, 4, 8)
  // Use a datagram that never arrived, so that only its authentication tag can cause the drop.
  await lab.out('node2', 'nft', 'add table ip held; add chain ip held in { type filter hook input priority 0; }; add rule ip held in udp dport 4789 udp length 111 @th,64,8 0x40 drop')
  const fresh = (await recorded(lab)).datagram
  await lab.out('node2', 'nft', 'delete table ip held')
  const inside = await tcpdump(lab, 'node2/b', 'eth0', `ether proto 0x${EXPERIMENT}`)
  const answers = await tcpdump(lab, 'node2', 'eth1',
    `src ${NODE2} and (icmp[0] = 3 or (udp port 4789 and udp[12:4] >> 8 = ${VNI}))`)
  // Each from another port, so that both workers get some.
  for (let n = 0; n < 8; n++) await untilDropped(lab, /sealed_replayed/, 'node1', [datagram])
  await untilDropped(lab, /sealed|bad_|malformed/, 'node1',
    Array.from(fresh, (octet, n) => fresh.with(n, octet ^ 1 << n % 8)))
  await untilDropped(lab, /unknown_vtep/, 'node3', [fresh])
  await untilDropped(lab, /sealed_unknown_key/, 'node1', [foreign])
  await untilDropped(lab, /not_sealed/, 'node1', [vxlan(VNI, inner), vxlan(VNI, inner, '48')])
  await sendDatagrams(lab, 'node1', NODE2, fresh.toString('hex'))
  await inside.atLeast(1)
  await Promise.all([inside.stop(), answers.stop()])
  t.same([inside.frames().length, answers.frames().length], [1, 0], 'only the true one arrives')
})

lab.test('a kernel VXLAN device cannot be added as a peer, is sent nothing, and drops encrypted datagrams', async t => {
  const [address] = /192\.168\.56\.\d+/.exec(await lab.out('client', 'ip', '-br', 'address'))
  t.match(await lab.run('node1', 'tapmesh', 'vtep', 'add', '--network', 'private', address),
    { code: 1, stderr: /is encrypted/ })
  await lab.client('node1').addVtep({ address })
  await lab.sh('client', `ip link add name vx0 type vxlan id ${VNI} dstport 4789; ip link set dev vx0 up`)
  const { datagram, inner } = await recorded(lab)
  const capture = await tcpdump(lab, 'client', 'vx0', 'not ip6')
  await ping(lab, 'node1/a', '10.9.0.255', '-b', '-c1', '-W0.1')
  await sendDatagrams(lab, 'node1', address, datagram.toString('hex'), vxlan(VNI, inner))
  await capture.atLeast(1)
  await capture.stop()
  t.same(capture.frames().map(one => one.toString('hex')), [inner], 'only what was sent in clear by hand')
  await lab.client('node1').removeVtep({ address })
})
