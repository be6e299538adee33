// What goes wrong with a cluster, and what is said of it: one line, and nothing half-made.
import { certify } from '../../src/cluster/identity/ca.ts'
import {
  formatPem, readAuthority, readNodeCertificate, tryPem, tryPrivateKey,
} from '../../src/cluster/identity/certificates.ts'
import { NO_ROTATION, useClusterLab } from '../harness/cluster-lab.ts'
import { clusterOf, joinThrough, nodesOf, stateOf, tokenOf, untilEqual, untilWhole } from '../harness/cluster.ts'
import { buildMemberlistPeer, GossipProcess, goMember } from '../harness/gossip/process.ts'
import { untilSame } from '../harness/until-same.ts'
import { until } from '../harness/wait.ts'

// A node with an expired certificate cannot fetch new keys. That node stays, so this file is the last in its lab.
const lab = useClusterLab({ start: 'standalone', timers: NO_ROTATION, needs: { tools: ['tcpdump', 'perl'] } })
const STATE = '/var/lib/tapmesh'
const CONFIG = '/etc/tapmesh/tapmesh.yaml'
/** The state directory is a mount point, so only its contents can be replaced. */
const RESTORE = `rm -rf ${STATE}/*; cp -a /var/lib/kept/. ${STATE}`
const SEED = '192.168.56.11'
const GO_SOURCES = '/usr/share/gocode/src/github.com/hashicorp/memberlist/memberlist.go'

lab.test('a port that is taken: nothing of the cluster is left', async t => {
  const taker = lab.start('node1', 'perl', '-MIO::Socket::INET', '-e',
    `my $s = IO::Socket::INET->new(LocalAddr => '${SEED}:7946', Proto => 'udp') or die;`
    + 'print STDERR "taken\\n"; sleep 600')
  await until('the port is taken', () => taker.stderr.includes('taken'))
  const answer = await lab.run('node1', 'tapmesh', 'init')
  t.equal(answer.code, 1)
  t.match(answer.stderr, /^tapmesh: cannot listen for gossip on 192\.168\.56\.11:7946 .*EADDRINUSE.*\n$/)
  t.equal(await clusterOf(lab, 'node1'), null)
  t.equal(await lab.sh('node1', `find ${STATE} -name identity -o -name 'cluster.db*'`), '')
  await taker.stop()
})

lab.test('an insecure cluster can be read by everybody, and says so', async t => {
  await lab.tapmesh('node1', 'init', '--insecure')
  t.match(await lab.tapmesh('node1', 'status'), /\nCluster .*, unencrypted\n/)
  const watch = lab.start('node1', 'tcpdump', '--immediate-mode', '-Z', 'root', '-lnni', 'eth1',
    '-A', 'udp', 'port', '7946')
  await until('tcpdump listens', () => watch.stderr.includes('listening on'))
  await joinThrough(lab, 'node1', 'node2', 'manager')
  await until('the name of a node is seen', () => /node[12]/.test(watch.stdout))
  await watch.stop()
  const refused = await lab.run('node1', 'tapmesh', 'cluster', 'rotate-keys')
  t.equal(refused.code, 1)
  t.match(refused.stderr, /created with --insecure and has no keys/)
  await lab.client('node2').leaveCluster(true)
  await lab.client('node1').leaveCluster(true)
  t.equal(await clusterOf(lab, 'node1'), null)
})

lab.test('a Go program is a member of a cluster in the clear, by its id as label', async t => {
  const program = await buildMemberlistPeer()
  await lab.client('node1').initCluster({ insecure: true })
  await joinThrough(lab, 'node1', 'node2', 'manager')
  const label = (await clusterOf(lab, 'node1'))!.id
  const go = new GossipProcess('go', lab.words('client',
    goMember(program, { name: 'go', host: '192.168.56.1', port: 7946, label })))
  await go.ready()
  await go.ask({ do: 'join', seeds: [`${SEED}:7946`] })
  const stateFor = (node: string) => stateOf(lab, node, 'go')
  for (const node of ['node1', 'node2']) {
    await until(`${node} sees it`, async () => await stateFor(node) === 'alive')
  }
  await untilSame(t, 'it sees all', async () => (await go.members()).map(({ name }) => name).sort(),
    ['go', 'node1', 'node2'])
  await untilEqual(lab, ['node1', 'node2'])
  t.equal((await nodesOf(lab, 'node1')).length, 2, 'it is no node: nothing runs there')
  await go.ask({ do: 'leave' })
  await until('it has left', async () => await stateFor('node2') === 'left')
  await go.kill()
  await lab.client('node2').leaveCluster(true)
  await lab.client('node1').leaveCluster(true)
}, { tools: ['go'], files: [GO_SOURCES] })

lab.test('an address that is not the underlay is refused, with the way to have it', async t => {
  const answer = await lab.run('node1', 'tapmesh', 'init', '--advertise-addr', 'eth0')
  t.equal(answer.code, 1)
  t.match(answer.stderr, /cannot advertise eth0: .* sets the underlay address to 192\.168\.56\.11 \(eth1\)/)
  t.match(await lab.tapmesh('node1', 'init', '--advertise-addr', 'eth1'), /192\.168\.56\.11:7946/)
})

lab.test('a second node of one name waits, says so, and is refused in the end', async t => {
  const token = await tokenOf(lab, 'node1', 'worker')
  await joinThrough(lab, 'node1', 'node2', 'worker')
  await untilWhole(lab, ['node1', 'node2'])
  await untilEqual(lab, ['node1', 'node2'])
  await lab.sh('node3', `sed -i 's/name: node3/name: node2/' ${CONFIG}; grep -q node2 ${CONFIG}`)
  await lab.daemon('node3', 'restart')
  const answer = await lab.run('node3', 'tapmesh', 'join', '--token', token, SEED)
  t.equal(answer.code, 1)
  t.match(answer.stderr, /the name node2 is already in use by a live node; change node\.name/)
  t.match(await lab.log('node3'), /waiting to join/)
  t.equal(await clusterOf(lab, 'node3'), null)
  await lab.sh('node3', `sed -i 's/name: node2/name: node3/' ${CONFIG}`)
  await lab.daemon('node3', 'restart')
  await joinThrough(lab, 'node1', 'node3', 'worker')
  await untilWhole(lab)
  await untilEqual(lab)
})

lab.test('a damaged store is named, and nothing starts over it', async t => {
  await lab.daemon('node2', 'stop')
  await lab.sh('node2', `cp -a ${STATE} /var/lib/kept; rm -f ${STATE}/cluster.db-*
    head -c 3000 /dev/urandom | dd of=${STATE}/cluster.db bs=1 seek=4096 conv=notrunc status=none`)
  const started = await lab.run('node2', 'tapmesh', 'daemon', '--config', CONFIG)
  t.equal(started.code, 1)
  t.match(started.stderr, new RegExp(`${STATE}/cluster\\.db`), 'it names the file')
  await lab.sh('node2', RESTORE)
  await lab.daemon('node2', 'start')
  await untilWhole(lab)
})

lab.test('a damaged identity is named, too', async t => {
  await lab.daemon('node3', 'stop')
  await lab.sh('node3', `cp -a ${STATE} /var/lib/kept; echo rubbish >${STATE}/identity/node.crt`)
  const started = await lab.run('node3', 'tapmesh', 'daemon', '--config', CONFIG)
  t.equal(started.code, 1)
  t.match(started.stderr, new RegExp(`${STATE}/identity/node\\.crt is corrupt`))
  await lab.sh('node3', RESTORE)
  await lab.daemon('node3', 'start')
  await untilWhole(lab)
  await untilEqual(lab)
  t.equal((await nodesOf(lab, 'node1')).length, 3)
})

/** A certificate for the node, as the authority would have given it 100 days ago. */
async function expiredCertificate(node: string): Promise<string> {
  const read = (where: string, name: string) => lab.sh(where, `cat ${STATE}/identity/${name}`)
  const authority = readAuthority(tryPem(await read('node1', 'ca.crt'))!)!
  const authorityKey = tryPrivateKey(await read('node1', 'ca.key'))!
  const now = readNodeCertificate(authority, tryPem(await read(node, 'node.crt'))!)
  if (typeof now === 'string') throw new Error(now)
  const before = await certify(authority, authorityKey, now, now.publicKey,
    Date.now() - 100 * 86_400_000)
  return formatPem(before.octets)
}

lab.test('a worker with an expired certificate lets no node in until a manager has renewed it', async t => {
  await lab.client('node3').leaveCluster()
  const token = await tokenOf(lab, 'node1', 'worker')
  const expired = await expiredCertificate('node2')
  for (const node of ['node1', 'node2']) await lab.daemon(node, 'stop')
  await lab.sh('node2', `cat >${STATE}/identity/node.crt <<'EOF'\n${expired}EOF`)
  await lab.daemon('node2', 'start')
  const answer = await lab.run('node3', 'tapmesh', 'join', '--token', token, '192.168.56.12')
  t.equal(answer.code, 1)
  t.match(answer.stderr, /^tapmesh: the certificate of node2 .* expired at .*; use another node.*\n$/)
  t.equal(await clusterOf(lab, 'node3'), null)
  t.equal(await lab.sh('node3', `find ${STATE} -name identity -o -name 'cluster.db*'`), '')
  await lab.daemon('node1', 'start')
  await until('node2 to get a new certificate', async () => (await lab.log('node2')).includes('certificate renewed'))
  await joinThrough(lab, 'node1', 'node3', 'worker')
  await untilWhole(lab)
})

lab.test('the last manager leaves only by force', async t => {
  const answer = await lab.run('node1', 'tapmesh', 'leave')
  t.equal(answer.code, 1)
  t.match(answer.stderr, /last manager.*--force/)
})
