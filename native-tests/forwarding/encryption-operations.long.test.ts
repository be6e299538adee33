// Encrypted networks in operation: captures, bad paths, services, key rotation, damaged state and an old release.
import { sized } from '../../src/base/sizes.test-kit.ts'
import { tokenOf, untilEqual, untilWhole } from '../harness/cluster.ts'
import { Lab, useLab } from '../harness/lab.ts'
import { RELEASE, useRelease } from '../harness/release.ts'
import { untilLed, untilRunning, untilSteered } from '../harness/services.ts'
import { download, streamServer, untilStreams } from '../harness/stream-server.ts'
import { tcpdump, TUNNELLED } from '../harness/tcpdump.ts'
import { iperfServer, ONE_REPLY, ping, untilReached } from '../harness/traffic.ts'
import { untilSame } from '../harness/until-same.ts'
import { DEADLINE_MS, until } from '../harness/wait.ts'
import {
  A, B, checkStreams, KEYS, keysOn, NODE1, NODE3, OCTETS, recorded, setUp, showsMarker, STATE, untilDropped, URL, VNI,
} from './encrypted-network.ts'

const lab = useLab({ nodes: 3, peers: 'none', needs: {
  tools: ['ping', 'curl', 'iperf3', 'tcpdump', 'nft', 'ethtool', 'perl', 'setpriv'],
  commit: RELEASE, libpcap: true, rawSocket: true,
} })
const old = new Lab({ nodes: 3, tree: useRelease(lab.lacks === false) })

/** After the outages of several slow restarts, TCP may wait this long before it retransmits. */
const TCP_RTO_MAX_MS = 120_000
const BYTES = sized(2_000_000, OCTETS)
const PINGS_PER_SECOND = sized(25, 100)
const FORGET_KEYS = 'rm -f /run/tapmesh/forwarding/encryption-*'
const sealedDrops = async (node: string) =>
  Object.entries((await lab.status(node)).drops).filter(([name]) => name.includes('sealed'))
/** The echo requests of node1, by their length. After a delay, several replies can follow each other. */
const REQUESTS = `${TUNNELLED} and src ${NODE1} and udp[4:2] = ${8 + 26 + 98 + 16}`

/** Echo requests and replies of task a, as its kernel counts them: a burst of replies can overflow ping's socket. */
async function echoes(): Promise<{ sent: number; answered: number }> {
  const [names, values] = (await lab.out('node1/a', 'grep', '^Icmp:', '/proc/net/snmp')).split('\n')
    .map(line => line.split(' '))
  return { sent: Number(values[names.indexOf('OutEchos')]), answered: Number(values[names.indexOf('InEchoReps')]) }
}

lab.test('a cluster with encrypted networks', () => setUp(lab))

lab.test('tcpdump shows the VNI; tapmesh capture opens frames for who can read the keys', async t => {
  const pings = lab.start('node1/a', 'ping', '-i', '0.1', B)
  t.match(await lab.out('node2', 'tcpdump', '-nc4', '-i', 'eth1', TUNNELLED), /VXLAN.*vni 5000/)
  t.match(await lab.tapmesh('node2', 'capture', '-c', '4', REQUESTS),
    /VXLAN vni 5000, decrypted: .*10.9.0.11 > 10.9.0.12: ICMP echo request/)
  const blind = await lab.out('node2', 'setpriv', '--reuid=65534', '--inh-caps=+net_raw,+net_admin',
    '--ambient-caps=+net_raw,+net_admin',
    'tapmesh', 'capture', '-i', 'eth1', '-c', '4', REQUESTS)
  t.match(blind, /VXLAN vni 5000: encrypted, spi [0-9a-f]{8}, length 114/)
  t.notMatch(blind, /ICMP/)
  // A trace waits only two seconds for a reply, and for the records of other nodes.
  await until('a ping is traced to node2 and back', async () => /answered in [^]*arrives from node1/.test(
    await lab.tapmesh('node1', 'trace', '--network', 'private', '--from', 'a')))
  await pings.stop()
  const large = lab.start('node2', 'tapmesh', 'capture', 'udp port 4789 and udp[32] > 1')
  await until('a super-frame is opened by its last piece', async () => {
    await download(lab, 'node1/a', URL, OCTETS / 10)
    return /decrypted, fragment (\d+) of \1: .*10.9.0.12.8000 > 10.9.0.11/.test(large.stdout)
  })
  await large.stop()
})

lab.test('streams pass with and without UDP GSO, over a lossy link, and over a narrow path', async t => {
  await checkStreams(t, lab, 'node1/a', URL, BYTES)
  t.ok(await lab.count('node2', 'records.pieces_joined') > 0, 'super-frames went whole')
  t.equal((await ping(lab, 'node1/a', B, ...ONE_REPLY, '-Mdo', '-s', '1388')).received, 1)
  for (const node of lab.nodes) await lab.out(node, 'ethtool', '-K', 'eth1', 'tx', 'off', 'gso', 'off', 'gro', 'off')
  await lab.client('node1').addFault({ to: ['node2'], network: 'private', lossPercent: 1, duplicatePercent: 1 })
  await checkStreams(t, lab, 'node1/a', URL, OCTETS / 5)
  await lab.client('node1').removeFaults()
  for (const node of ['node1', 'node2']) {
    await lab.out(node, 'nft', `add table ip narrow; add chain ip narrow in { type filter hook input priority 0; }
      add rule ip narrow in ip protocol != tcp ip length > 1400 drop`)
  }
  for (const node of lab.nodes) {
    await until(`${node} has the lower MTU`, async () => (await lab.client(node).network('private')).mtu === 1316)
  }
  await checkStreams(t, lab, 'node1/a', URL, BYTES)
  await until('the task has the lower MTU', async () =>
    await lab.out('node1/a', 'cat', '/sys/class/net/eth0/mtu') === '1316\n')
})

lab.test('a virtual address and published ports, also with the address of the client', async t => {
  await lab.tapmesh('node1', 'service', 'create', '-d', '--name', 'web', '--network', 'private', '--constraint',
    'node.hostname==node2',
    '--publish', '8080:8000', '--publish', 'published=8081,target=8000,source=preserve', '--', ...streamServer(8000))
  await untilRunning(lab, 'node1', 'web', 1)
  await untilLed(lab, 'web', 1)
  const { vip } = (await lab.api<{ name: string; vip: string }[]>('node1',
    'networks/private/services')).find(({ name }) => name === 'web')
  await untilStreams(lab, 'node1/a', `http://${vip}:8000`)
  await checkStreams(t, lab, 'node1/a', `http://${vip}:8000`, BYTES)
  for (const port of [8080, 8081]) {
    await untilSteered(lab, 'node3', port)
    await untilStreams(lab, 'client', `http://${NODE3}:${port}`)
    await checkStreams(t, lab, 'client', `http://${NODE3}:${port}`, BYTES)
    t.equal(await showsMarker(lab, 'client', `http://${NODE3}:${port}`), false)
  }
  await lab.client('node1').removeService('web')
})

lab.test('a rotation loses no frame, and a restart no connection, even from a copy with an old clock', async t => {
  await lab.shWithDaemonPaused('node2', `mkdir /run/copy; cp -a ${STATE}/{identity,cluster.db*} /run/copy`)
  await iperfServer(lab, 'node2/b')
  const earlier = await echoes()
  const stream = lab.start('node1/a', 'iperf3', '-c', B, '--bidir', '-b', sized('2M', '20M'), '-t', '1500',
    '--rcv-timeout', '600000', '--forceflush')
  const pings = lab.start('node1/a', 'ping', '-q', '-i', String(1 / PINGS_PER_SECOND), B)
  await until('the stream flows', () => / [KM]bits\/sec/.test(stream.stdout))
  const before = [await sealedDrops('node1'), await sealedDrops('node2')]
  const [first] = await keysOn(lab, 'node2')
  await until('the keys rotate', () => lab.client('node1').rotateKeys().catch(() => false))
  for (const node of ['node2', 'node1']) {
    await until(`the old key is gone on ${node}`, async () => !(await keysOn(lab, node)).includes(first))
  }
  await until('the pings of three seconds are answered', async () =>
    (await echoes()).answered > earlier.answered + 3 * PINGS_PER_SECOND)
  await pings.stop('SIGINT')
  await untilSame(t, 'every ping is answered', async () => {
    const { answered, sent } = await echoes()
    return sent - answered
  }, earlier.sent - earlier.answered)
  t.same([await sealedDrops('node1'), await sealedDrops('node2')], before)
  const spis = new Set<number>()
  let behind
  for (const isCopy of [false, true, false]) {
    const { datagram } = await recorded(lab)
    spis.add(datagram.readUInt32BE(8))
    await (behind?.stop() ?? lab.daemon('node2', 'kill'))
    // As after a reboot. encryption-restart.test.ts covers starts that continue with their keys.
    await lab.sh('node2', FORGET_KEYS)
    if (isCopy) {
      await lab.sh('node2', `rm ${STATE}/cluster.db*; cp -a /run/copy/* ${STATE}
        echo 'const { now } = Date; Date.now = () => now() - 25_000' >/run/behind.cjs`)
      behind = lab.start('node2', 'env', 'NODE_OPTIONS=--require=/run/behind.cjs', 'tapmesh', 'daemon')
      await until('it answers', () => lab.status('node2').catch(() => false))
    } else await lab.daemon('node2', 'start')
    await untilReached(lab, 'node1/a', B)
    await untilDropped(lab, /sealed_unknown_key/, 'node1', [datagram])
  }
  t.equal(spis.add((await recorded(lab)).datagram.readUInt32BE(8)).size, 4, 'each start has keys of its own')
  const seen = stream.stdout.length
  await until('the stream goes on', () => /RX-C.* [KM]bits\/sec/.test(stream.stdout.slice(seen)),
    TCP_RTO_MAX_MS + DEADLINE_MS)
  await stream.stop()
})

lab.test('a damaged key store is named; a worker without the key is, too, and sends nothing', async t => {
  await lab.daemon('node2', 'stop')
  await lab.sh('node2', `${FORGET_KEYS}; sed -i -E 's/"secret":".{8}/"secret":"00000000/' ${KEYS}`)
  t.match(await lab.run('node2', 'tapmesh', 'daemon'), { code: 1, stderr: `${KEYS} is corrupt; delete it` })
  // Gossip passes; TLS connections do not.
  await lab.sh('node2',
    `rm ${KEYS}; nft 'add table ip shut; add chain ip shut out { type filter hook output priority 0; }
    add rule ip shut out tcp dport 7946 @ih,0,24 0x160301 reject with tcp reset'`)
  await lab.daemon('node2', 'start')
  await until('node2 is named', async () =>
    JSON.stringify((await lab.client('node1').network('private')).sealing).includes('it has no key: '))
  t.match(await lab.tapmesh('node1', 'status'), /^Encrypted +private: node2: it has no key: /m)
  const capture = await tcpdump(lab, 'node2', 'eth1', `udp port 4789 and udp[12:4] >> 8 = ${VNI}`)
  for (const [where, to] of [['node2/b', A], ['node1/a', B]]) {
    t.equal((await ping(lab, where, to, '-c1', '-W1')).received, 0)
  }
  t.match(await lab.run('node2', 'tapmesh', 'run', '-d', '--network', 'private'),
    { stderr: /node2 has no key for encrypted network "private"/ })
  await capture.stop()
  t.equal(capture.frames().length, 0)
  await until('the drop is counted', async () => await lab.drops('node2', 'sealed_no_key') > 0)
  await lab.out('node2', 'nft', 'delete table ip shut')
  await untilReached(lab, 'node2/b', A)
})

lab.test('a node of the old release is named, does not know the network, and gets none of its tasks', async t => {
  await lab.client('node1').setFeatureLevel({ max: 3 })
  await lab.tapmesh('node1', 'service', 'create', '-d', '--name', 'many', '--replicas', '0', '--network', 'private',
    '--', 'sleep', '1000')
  // Leaving frees the name at once; a silent node keeps it until it is declared dead.
  await lab.client('node3').leaveCluster()
  await lab.daemon('node3', 'stop')
  await lab.sh('node3', `rm -r ${STATE}/*`)
  await lab.client('node1').removeNode('node3', true)
  await old.daemon('node3', 'start')
  // While the keys that the removed one knew are being replaced.
  await old.tapmesh('node3', 'join', '--token', await tokenOf(lab, 'node1', 'worker'), NODE1)
  await untilWhole(lab, lab.nodes)
  await untilEqual(lab, lab.nodes)
  // Removing a node rotates the keys, and node2 may be listed until it has the new one.
  await until('node3 alone is named', async () =>
    /^Encrypted +private: node3: its tapmesh version does not support encrypted networks; upgrade it$/m
      .test(await lab.tapmesh('node1', 'status')))
  t.same((await lab.status('node3')).networks.map(({ name }) => name), ['plain'])
  await t.rejects(lab.client('node1').createNetwork({ name: 'other', encrypted: true }),
    /needs feature level 2.* node node3$/)
  await lab.client('node1').updateService('many', { replicas: 4 })
  t.same((await untilRunning(lab, 'node1', 'many', 4)).map(({ node }) => node.name).sort(),
    ['node1', 'node1', 'node2', 'node2'])
})
