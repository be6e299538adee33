// Where a node says that it is to be found: without a word in the configuration its tunnels begin at
// the device of the default route, and --advertise-addr moves them, tasks and all. Who joins takes the
// address by which it reaches the others, and is let in when they reach it there.
import { clusterOf, nodesOf, tokenOf, untilEqual, untilWhole } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import { pingEach, untilReached } from '../harness/traffic.ts'

const lab = useLab({ nodes: 2, daemons: false, needs: { tools: ['ping', 'ip', 'nft'] } })
const CONFIG = '/etc/tapmesh/tapmesh.yaml'
const NAT = '10.0.2.15'
const FIRST = '192.168.56.11'
const SECOND = '192.168.56.12'

const underlayOf = async (node: string): Promise<string> =>
  (await lab.status(node)).underlay.address

lab.test('without a configured underlay it is that of the default route', async t => {
  for (const node of lab.nodes) {
    await lab.sh(node, `sed -i '/^underlay:/,/^  address:/d' ${CONFIG}`)
    await lab.daemon(node, 'start')
    t.equal(await underlayOf(node), NAT, 'the same address on every node, as in VirtualBox')
  }
})

lab.test('what this machine does not have is refused, and nothing is moved', async t => {
  for (const wanted of ['eth9', '224.0.0.1', 'lo0']) {
    const answer = await lab.run('node1', 'tapmesh', 'init', '--advertise-addr', wanted)
    t.equal(answer.code, 2, wanted)
    t.match(answer.stderr, new RegExp(`^tapmesh: invalid --advertise-addr ${wanted}: must be an address of this host`))
  }
  t.equal(await underlayOf('node1'), NAT)
  t.equal(await clusterOf(lab, 'node1'), null)
})

lab.test('with several addresses init names them, and does not guess', async t => {
  const answer = await lab.run('node1', 'tapmesh', 'init')
  t.equal(answer.code, 1)
  t.match(answer.stderr, /^tapmesh: could not choose [^\n]+ has multiple addresses: [^\n]+--advertise-addr\n$/)
  t.match(answer.stderr, '192.168.56.11 (eth1)')
  t.match(answer.stderr, '10.0.2.15 (eth0)')
  t.equal(await clusterOf(lab, 'node1'), null)
})

lab.test('init and join move the tunnels, and the tasks that are there go with them', async t => {
  await lab.createNetwork('before', ['node1'])
  await lab.bareTask('node1', 'a', 'before,ip=10.0.1.11')
  await lab.bareTask('node1', 'b', 'before,ip=10.0.1.12')
  await untilReached(lab, 'node1/a', '10.0.1.12')
  t.match(await lab.tapmesh('node1', 'init', '--advertise-addr', 'eth1'), /192\.168\.56\.11:7946/)
  t.equal(await underlayOf('node1'), FIRST)
  const { plane } = await lab.status('node1')
  t.equal(plane.ports, 2)
  const { received, text } = await pingEach(lab, 'node1/a', '10.0.1.12', 3)
  t.equal(received, 3, text)
})

const shut = (rule: string) => `nft add table ip shut
  nft add chain ip shut in '{ type filter hook input priority 0 ; }'
  nft add rule ip shut in iifname eth1 ${rule}`
const unreached: [name: string, rule: string, advertise: string[], says: RegExp][] = [
  ['the address that every node has', '', ['--advertise-addr', NAT], new RegExp('^tapmesh: node1 '
    + 'cannot reach 10\\.0\\.2\\.15:7946 over UDP or TCP \\(refused\\); .* specify another '
    + 'address of this host with --advertise-addr: 192\\.168\\.56\\.12 \\(eth1\\)\\n$')],
  ['no UDP to the mesh', 'udp dport 7946 drop', [],
    /^tapmesh: node1 cannot reach 192\.168\.56\.12:7946\/udp, although TCP works; allow inbound TCP and UDP port 7946/],
  ['no TCP to the mesh', 'tcp dport 7946 drop', [],
    /^tapmesh: node1 cannot reach 192\.168\.56\.12:7946\/tcp, although UDP works; /],
  ['no UDP to the tunnels', 'udp dport 4789 drop', [],
    /^tapmesh: node1 cannot reach 192\.168\.56\.12:4789\/udp, the VXLAN port; /],
]
for (const [name, rule, advertise, says] of unreached) {
  lab.test(`who is not reached does not join, and hears why: ${name}`, async t => {
    if (rule !== '') await lab.sh('node2', shut(rule))
    const token = await tokenOf(lab, 'node1', 'worker')
    const answer = await lab.run('node2', 'tapmesh', 'join', ...advertise, '--token', token, FIRST)
    if (rule !== '') await lab.sh('node2', 'nft delete table ip shut')
    t.equal(answer.code, 1)
    t.match(answer.stderr, says)
    t.equal(await clusterOf(lab, 'node2'), null)
    t.equal(await underlayOf('node2'), NAT, 'the tunnels are where they were')
    t.same((await nodesOf(lab, 'node1')).map(node => node.name), ['node1'])
  })
}

lab.test('without a word a node joins at the address by which it reaches the other', async t => {
  const token = await tokenOf(lab, 'node1', 'worker')
  await lab.tapmesh('node2', 'join', '--token', token, FIRST)
  t.equal(await underlayOf('node2'), SECOND)
  await untilWhole(lab)
  await untilEqual(lab)
})

lab.test('frames go between the advertised addresses, also after a restart', async t => {
  await lab.createNetwork('mynet', ['node1'])
  await untilEqual(lab)
  await lab.bareTask('node1', 'web', 'mynet')
  await lab.bareTask('node2', 'client', 'mynet')
  const { endpoints } = await lab.status('node1')
  const { address } = endpoints.find(one => one.task === 'web')!
  await untilReached(lab, 'node2/client', address)
  await lab.daemon('node2', 'kill')
  await lab.daemon('node2', 'start')
  t.equal(await underlayOf('node2'), SECOND)
  await untilReached(lab, 'node2/client', address)
})
