// Sealed networks between a manager and two workers: what the wire shows, what is dropped, and that all else works.
// May run beside another test; takes long.
import t from 'tap'
import type { NetworkView } from '../../src/daemon/views.ts'
import { rowsOf, tokenOf, untilEqual, untilWhole } from '../harness/cluster.ts'
import { EXPERIMENT, frame, sendDatagrams, sendFrames, vxlan } from '../harness/frames.ts'
import { Lab, useLab } from '../harness/lab.ts'
import { RELEASE, useRelease } from '../harness/release.ts'
import { untilLed, untilRunning, untilSteered } from '../harness/services.ts'
import { download, streamHash, streamServer, untilStreams, upload } from '../harness/stream-server.ts'
import { tcpdump, TUNNELLED } from '../harness/tcpdump.ts'
import { curl, iperfServer, ping, untilReached } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 3, peers: 'none', needs: {
  tools: ['ping', 'curl', 'iperf3', 'tcpdump', 'nft', 'ethtool'], links: ['vxlan'], commit: RELEASE, libpcap: true, rawSocket: true,
} })
const old = new Lab({ nodes: 3, tree: useRelease(lab.lacks === false) })
t.setTimeout(900_000)

const [NODE1, NODE2, NODE3] = ['192.168.56.11', '192.168.56.12', '192.168.56.13']
const [A, B] = ['10.9.0.11', '10.9.0.12']
const URL = `http://${B}:8000`
const VNI = 5000
const STATE = '/var/lib/tapmesh'
const KEYS = `${STATE}/identity/network-keys`
const MARKER = 'what-tasks-say-to-each-other'
const OCTETS = 10_000_000
const SETTLED_MS = 60_000
/** Ethernet, IPv4 and UDP. */
const OUTER_OCTETS = 42

const networkOn = (node: string) => lab.api<NetworkView>(node, 'networks/private')
const sealedDrops = async (node: string) => Object.entries((await lab.status(node)).drops).filter(([name]) => name.includes('sealed'))

async function keysOn(node: string): Promise<string[]> {
  const { id } = await networkOn(node)
  return JSON.parse(await lab.out(node, 'cat', KEYS)).keys.filter(key => key.network === id).map(key => key.secret)
}

/** Whether the marker is to be read on the underlay of node2, when a task there is asked for it. */
async function showsMarker(where: string, url: string): Promise<boolean> {
  const capture = await tcpdump(lab, 'node2', 'eth1', TUNNELLED)
  await curl(lab, where, '-o', '/dev/null', '-H', `X-Marker: ${MARKER}`, `${url}/1000`)
  await until('the answer is captured', () => capture.frames().some(({ length }) => length > 1000))
  await capture.stop()
  return capture.file().includes(MARKER)
}

async function checkStreams(t, where: string, url: string, octets = OCTETS): Promise<void> {
  t.equal(await download(lab, where, url, octets), streamHash(octets), `from ${url}`)
  t.equal(await upload(lab, where, url, octets), streamHash(octets), `to ${url}`)
}

/** A frame from task to task that has no answer, and its datagram. */
async function recorded(from = 'a', to = 'b'): Promise<{ datagram: Buffer; inner: string }> {
  const [source, target] = [await lab.task('node1', from), await lab.task('node2', to)].map(task => task.endpoints[0].mac)
  const inner = frame(target, source, EXPERIMENT, '00'.repeat(47))
  const capture = await tcpdump(lab, 'node2', 'eth1', `dst ${NODE2} and ${TUNNELLED} and udp[4:2] = ${8 + 26 + 61 + 16}`)
  await sendFrames(lab, `node1/${from}`, 'eth0', inner)
  await capture.atLeast(1)
  await capture.stop()
  return { datagram: capture.frames()[0].subarray(OUTER_OCTETS), inner }
}

async function untilDropped(reason: RegExp, from: string, datagrams: (Uint8Array | string)[]): Promise<void> {
  const { drops: before } = await lab.status('node2')
  const risen = async () => Object.entries((await lab.status('node2')).drops)
    .map(([name, n]) => [name, n - (before[name] ?? 0)] as const).filter(([, n]) => n !== 0)
  await sendDatagrams(lab, from, NODE2, ...datagrams.map(one => typeof one === 'string' ? one : Buffer.from(one).toString('hex')))
  await until(`${datagrams.length} drops for ${reason}`,
    async () => (await risen()).reduce((sum, [name, n]) => reason.test(name) ? sum + n : sum, 0) >= datagrams.length)
    .catch(async cause => { throw new Error(`${cause.message}; instead: ${(await risen()).join(' ')}`, { cause }) })
}

lab.test('what cannot be sealed is refused, with what to do', async t => {
  const create = (option: string) => lab.run('node1', 'tapmesh', 'network', 'create', '--opt', option, 'x')
  t.match(await create('encrypted=maybe'), { code: 2, stderr: /allowed are encrypted, encrypted=true and encrypted=false/ })
  t.match(await create('encrypted'), { code: 1, stderr: /tapmesh init/ })
  await lab.tapmesh('node1', 'init', '--insecure')
  t.match(await create('encrypted'), { code: 1, stderr: /without --insecure/ })
  await lab.tapmesh('node1', 'leave', '--force')
})

lab.test('a marker is on the wire of a plain network, and not on that of a sealed one', async t => {
  await lab.sh('node2', "printf 'plane:\\n  workers: 2\\n' >>/etc/tapmesh/tapmesh.yaml")
  await lab.daemon('node2', 'restart')
  await lab.tapmesh('node1', 'init', '--seal-ingress')
  for (const node of ['node2', 'node3']) await lab.tapmesh(node, 'join', '--token', await tokenOf(lab, 'node1', 'worker'), NODE1)
  await lab.createNetwork('private', ['node1'], '--opt', 'encrypted', '--subnet', '10.9.0.0/24', '--vni', String(VNI))
  await lab.createNetwork('plain', ['node1'], '--opt', 'encrypted=false', '--subnet', '10.8.0.0/24')
  await lab.createNetwork('other', ['node1'], '-o', 'encrypted=true', '--subnet', '10.7.0.0/24')
  await untilEqual(lab)
  for (const [near, far, network, net] of [['a', 'b', 'private', 9], ['c', 'd', 'plain', 8], ['e', 'f', 'other', 7]] as const) {
    await lab.bareTask('node1', near, `${network},ip=10.${net}.0.11`)
    await lab.runTask('node2', far, `${network},ip=10.${net}.0.12`, ...streamServer(8000))
    await untilStreams(lab, `node1/${near}`, `http://10.${net}.0.12:8000`)
    // So that they send nothing by themselves.
    for (const task of [`node1/${near}`, `node2/${far}`]) await lab.out(task, 'sysctl', 'net.ipv6.conf.eth0.disable_ipv6=1')
  }
  t.equal(await showsMarker('node1/c', 'http://10.8.0.12:8000'), true)
  t.equal(await showsMarker('node1/a', URL), false)
})

lab.test('state and age of the key are shown; only who serves the network has it, and nobody tells it', async t => {
  const status = await lab.tapmesh('node2', 'status')
  t.match(status, /^Sealed +private: with 1 node, key .* old$/m)
  t.match(await lab.tapmesh('node3', 'status'), /^Sealed +private: no endpoint here$/m)
  t.match(await lab.tapmesh('node1', 'peers'), /SEALED[^]*node2 .*private \(key .* old\)/)
  t.match(JSON.parse(await lab.tapmesh('node1', 'network', 'inspect', 'private')),
    [{ Options: { encrypted: '' }, Mtu: 1416, Sealing: { State: 'sealed', Peers: [{ Name: 'node2' }] } }])
  const [secret] = await keysOn('node1')
  t.same([await keysOn('node2'), await keysOn('node3')], [[secret], []])
  t.equal(await lab.out('node2', 'stat', '-c%a', KEYS), '600\n')
  t.notMatch(JSON.stringify([await lab.status('node2'), await rowsOf(lab, 'node3', 'sealing'), await lab.log('node2')]), secret)
  t.match(await lab.tapmesh('node1', 'trace', '--what-if', `tcp ${A}:1234 > ${B}:8000`), /would reach b/)
})

lab.test('tcpdump shows the VNI; tapmesh capture opens frames for who can read the keys', async t => {
  const pings = lab.start('node1/a', 'ping', '-i', '0.1', '-w', '120', B)
  t.match(await lab.out('node2', 'tcpdump', '-nc4', '-i', 'eth1', TUNNELLED), /VXLAN.*vni 5000/)
  t.match(await lab.tapmesh('node2', 'capture', '-c', '4', TUNNELLED), /VXLAN vni 5000, opened: .*10.9.0.11 > 10.9.0.12: ICMP echo request/)
  const blind = await lab.out('node2', 'setpriv', '--reuid=65534', '--inh-caps=+net_raw,+net_admin', '--ambient-caps=+net_raw,+net_admin',
    'tapmesh', 'capture', '-i', 'eth1', '-c', '4', TUNNELLED)
  t.match(blind, /VXLAN vni 5000: sealed, spi [0-9a-f]{8}, length 114/)
  t.notMatch(blind, /ICMP/)
  t.match(await lab.tapmesh('node1', 'trace', '--network', 'private', '--from', 'a'), /answered in [^]*arrives from node1/)
  await pings.stop()
  const large = lab.start('node2', 'tapmesh', 'capture', 'udp port 4789 and udp[32] > 1')
  await until('a super-frame is opened by its last piece', async () => {
    await download(lab, 'node1/a', URL, OCTETS / 10)
    return /opened, piece (\d+) of \1: .*10.9.0.12.8000 > 10.9.0.11/.test(large.stdout)
  }, SETTLED_MS)
  await large.stop()
})

lab.test('sent again, changed, from a stranger, of another network, in clear: dropped, counted, no answer', async t => {
  const { datagram, inner } = await recorded()
  const foreign = (await recorded('e', 'f')).datagram
  datagram.copy(foreign, 4, 4, 8)
  // One that has not arrived, so that only its tag can tell.
  await lab.out('node2', 'nft', 'add table ip held; add chain ip held in { type filter hook input priority 0; }; add rule ip held in udp dport 4789 udp length 111 @th,64,8 0x40 drop')
  const fresh = (await recorded()).datagram
  await lab.out('node2', 'nft', 'delete table ip held')
  const inside = await tcpdump(lab, 'node2/b', 'eth0', `ether proto 0x${EXPERIMENT}`)
  const answers = await tcpdump(lab, 'node2', 'eth1', `src ${NODE2} and (icmp[0] = 3 or (udp port 4789 and udp[12:4] >> 8 = ${VNI}))`)
  // Each from another port, so that both workers get some.
  for (let n = 0; n < 8; n++) await untilDropped(/sealed_replayed/, 'node1', [datagram])
  await untilDropped(/sealed|bad_|malformed/, 'node1', Array.from(fresh, (octet, n) => fresh.with(n, octet ^ 1 << n % 8)))
  await untilDropped(/unknown_vtep/, 'node3', [fresh])
  await untilDropped(/sealed_unknown_key/, 'node1', [foreign])
  await untilDropped(/not_sealed/, 'node1', [vxlan(VNI, inner), vxlan(VNI, inner, '48')])
  await sendDatagrams(lab, 'node1', NODE2, fresh.toString('hex'))
  await inside.atLeast(1)
  await Promise.all([inside.stop(), answers.stop()])
  t.same([inside.frames().length, answers.frames().length], [1, 0], 'only the true one arrives')
})

lab.test('a VXLAN device of the kernel cannot be named, is sent nothing, and drops what is sealed', async t => {
  const [address] = /192\.168\.56\.\d+/.exec(await lab.out('client', 'ip', '-br', 'address'))
  t.match(await lab.run('node1', 'tapmesh', 'vtep', 'add', '--network', 'private', address), { code: 1, stderr: /is encrypted/ })
  await lab.tapmesh('node1', 'vtep', 'add', address)
  await lab.sh('client', `ip link add vx0 type vxlan id ${VNI} dstport 4789; ip link set vx0 up`)
  const { datagram, inner } = await recorded()
  const capture = await tcpdump(lab, 'client', 'vx0', 'not ip6')
  await ping(lab, 'node1/a', '10.9.0.255', '-b', '-c1', '-W0.1')
  await sendDatagrams(lab, 'node1', address, datagram.toString('hex'), vxlan(VNI, inner))
  await capture.atLeast(1)
  await capture.stop()
  t.same(capture.frames().map(one => one.toString('hex')), [inner], 'only what was sent in clear by hand')
  await lab.tapmesh('node1', 'vtep', 'rm', address)
})

lab.test('streams pass in trains and without, over a wire that loses, and over a narrow path', async t => {
  await checkStreams(t, 'node1/a', URL)
  t.ok(await lab.count('node2', 'records.pieces_joined') > 0, 'super-frames went whole')
  t.equal((await ping(lab, 'node1/a', B, '-c1', '-W5', '-Mdo', '-s', '1388')).received, 1)
  for (const node of lab.nodes) await lab.out(node, 'ethtool', '-K', 'eth1', 'tx', 'off', 'gso', 'off', 'gro', 'off')
  await lab.tapmesh('node1', 'fault', 'add', '--to', 'node2', '--network', 'private', '--loss', '1%', '--duplicate', '1%')
  await checkStreams(t, 'node1/a', URL, OCTETS / 5)
  await lab.tapmesh('node1', 'fault', 'rm', '--all')
  for (const node of ['node1', 'node2']) {
    await lab.out(node, 'nft', `add table ip narrow; add chain ip narrow in { type filter hook input priority 0; }
      add rule ip narrow in ip protocol != tcp ip length > 1400 drop`)
  }
  for (const node of lab.nodes) await until(`${node} has the lower MTU`, async () => (await networkOn(node)).mtu === 1316, SETTLED_MS)
  await checkStreams(t, 'node1/a', URL)
  t.equal(await lab.out('node1/a', 'cat', '/sys/class/net/eth0/mtu'), '1316\n')
})

lab.test('a virtual address and published ports, also with the address of the client', async t => {
  await lab.tapmesh('node1', 'service', 'create', '-d', '--name', 'web', '--network', 'private', '--constraint', 'node.hostname==node2',
    '--publish', '8080:8000', '--publish', 'published=8081,target=8000,source=preserve', '--', ...streamServer(8000))
  await untilRunning(lab, 'node1', 'web', 1, SETTLED_MS)
  await untilLed(lab, 'web', 1)
  const { vip } = (await lab.api<{ name: string; vip: string }[]>('node1', 'networks/private/services')).find(({ name }) => name === 'web')
  await checkStreams(t, 'node1/a', `http://${vip}:8000`)
  for (const port of [8080, 8081]) {
    await untilSteered(lab, 'node3', port)
    await checkStreams(t, 'client', `http://${NODE3}:${port}`)
    t.equal(await showsMarker('client', `http://${NODE3}:${port}`), false)
  }
  await lab.tapmesh('node1', 'service', 'rm', 'web')
})

lab.test('a rotation under load loses no frame; a restart, also from a copied folder with the clock set back, breaks no connection', async t => {
  await iperfServer(lab, 'node2/b')
  const stream = lab.start('node1/a', 'iperf3', '-c', B, '--bidir', '-b', '20M', '-t', '600', '--forceflush')
  const pings = lab.start('node1/a', 'ping', '-i', '0.01', '-w', '300', B)
  await until('the stream flows', () => stream.stdout.includes('Mbits/sec'))
  const before = [await sealedDrops('node1'), await sealedDrops('node2')]
  const [first] = await keysOn('node2')
  const { pid } = await lab.status('node2')
  await lab.sh('node2', `kill -STOP ${pid}; mkdir /run/copy; cp -a ${STATE}/{identity,cluster.db*} /run/copy; kill -CONT ${pid}`)
  await until('the keys rotate', async () => (await lab.run('node1', 'tapmesh', 'cluster', 'rotate-keys')).code === 0, SETTLED_MS)
  await lab.out('node2', 'timeout', '60', 'sh', '-c', `while grep -q ${first} ${KEYS}; do sleep 0.5; done`)
  await until('the old key is gone', async () => !(await keysOn('node1')).includes(first))
  await pings.stop('SIGINT')
  const answered = [...pings.stdout.matchAll(/icmp_seq=(\d+)/g)].map(([, n]) => Number(n))
  t.ok(answered.length > 300 && answered.length === Math.max(...answered), `${answered.length} of ${Math.max(...answered)} pings`)
  t.same([await sealedDrops('node1'), await sealedDrops('node2')], before)
  const spis = new Set<number>()
  let behind
  for (const isCopy of [false, true, false]) {
    const { datagram } = await recorded()
    spis.add(datagram.readUInt32BE(8))
    await (behind?.stop() ?? lab.daemon('node2', 'kill'))
    if (isCopy) {
      await lab.sh('node2', `rm ${STATE}/cluster.db*; cp -a /run/copy/* ${STATE}
        echo 'const { now } = Date; Date.now = () => now() - 25_000' >/run/behind.cjs`)
      behind = lab.start('node2', 'env', 'NODE_OPTIONS=--require=/run/behind.cjs', 'tapmesh', 'daemon')
      await until('it answers', () => lab.status('node2').catch(() => false), SETTLED_MS)
    } else await lab.daemon('node2', 'start')
    await untilReached(lab, 'node1/a', B)
    await untilDropped(/sealed_unknown_key/, 'node1', [datagram])
  }
  t.equal(spis.add((await recorded()).datagram.readUInt32BE(8)).size, 4, 'each start has keys of its own')
  const seen = stream.stdout.length
  await until('the stream goes on', () => /RX-C.* Mbits\/sec/.test(stream.stdout.slice(seen)), SETTLED_MS)
  await stream.stop()
})

lab.test('a damaged key store is named; a worker without the key is, too, and sends nothing', async t => {
  await lab.daemon('node2', 'stop')
  await lab.sh('node2', `sed -i -E 's/"secret":".{8}/"secret":"00000000/' ${KEYS}`)
  t.match(await lab.run('node2', 'tapmesh', 'daemon'), { code: 1, stderr: `${KEYS} is damaged; take it away` })
  // Gossip passes; what begins as TLS does not.
  await lab.sh('node2', `rm ${KEYS}; nft 'add table ip shut; add chain ip shut out { type filter hook output priority 0; }
    add rule ip shut out tcp dport 7946 @ih,0,24 0x160301 reject with tcp reset'`)
  await lab.daemon('node2', 'start')
  await until('node2 is named', async () => /^Sealed +private: node2: it has no key: /m.test(await lab.tapmesh('node1', 'status')), SETTLED_MS)
  const capture = await tcpdump(lab, 'node2', 'eth1', `udp port 4789 and udp[12:4] >> 8 = ${VNI}`)
  t.equal((await ping(lab, 'node2/b', A)).received + (await ping(lab, 'node1/a', B)).received, 0)
  t.match(await lab.run('node2', 'tapmesh', 'run', '-d', '--network', 'private'), { stderr: /node2 has no key of the sealed network "private"/ })
  await capture.stop()
  t.equal(capture.frames().length, 0)
  t.ok(await lab.drops('node2', 'sealed_no_key') > 0)
  await lab.out('node2', 'nft', 'delete table ip shut')
  await untilReached(lab, 'node2/b', A)
})

lab.test('a node of the old release is named, does not know the network, and gets none of its tasks', async t => {
  await lab.daemon('node3', 'stop')
  await lab.sh('node3', `rm -r ${STATE}/*`)
  await until('node3 is down, and removed', async () => (await lab.run('node1', 'tapmesh', 'node', 'rm', 'node3')).code === 0, SETTLED_MS)
  await old.daemon('node3', 'start')
  // While the keys that the removed one knew are being replaced.
  await old.tapmesh('node3', 'join', '--token', await tokenOf(lab, 'node1', 'worker'), NODE1)
  await untilWhole(lab, lab.nodes, SETTLED_MS)
  await untilEqual(lab, lab.nodes, SETTLED_MS)
  t.match(await lab.tapmesh('node1', 'status'), /^Sealed +private: node3: its release knows no sealed networks; upgrade it$/m)
  t.same((await lab.status('node3')).networks.map(({ name }) => name), ['plain'])
  await lab.sh('node1', `tapmesh service create -d --name many --replicas 4 --network private -- sleep 1000`)
  t.same((await untilRunning(lab, 'node1', 'many', 4, SETTLED_MS)).map(({ node }) => node.name).sort(), ['node1', 'node1', 'node2', 'node2'])
})
