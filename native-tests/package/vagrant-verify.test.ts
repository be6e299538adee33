// The check at the end of `vagrant up`, on the namespace lab, which has the names and addresses of the machines.
import { join } from 'node:path'
import { REST_MS } from '../../src/cluster/networks/ipam.ts'
import { stateOfLab } from '../documents/lab-state.ts'
import { ROOT, useLab } from '../harness/lab.ts'
import { untilSame } from '../harness/until-same.ts'
import { DEADLINE_MS, until } from '../harness/wait.ts'

const VERIFY = join(ROOT, 'vagrant', 'verify.sh')
/** A check that must fail waits this long for each step, including those before the fault. */
const SHORT_WAIT = 'SMOKE_WAIT_SECONDS=30'

const lab = useLab({ nodes: 3, peers: 'cluster', needs: { tools: ['curl', 'nft'] } })

const verify = (...settings: string[]) => lab.run('node1', 'env', ...settings, VERIFY, ...lab.nodes)
const overlays = () => lab.tapmesh('node1', 'network', 'ls', '--filter', 'driver=overlay', '--format', '{{.Name}}')

/** Runs `body` while a node drops the packets that match. */
async function whileDropping<T>(node: string, match: string, body: () => Promise<T>): Promise<T> {
  await lab.out(node, 'nft',
    `table inet test { chain early { type filter hook prerouting priority -500; ${match} drop; }; }`)
  try {
    return await body()
  } finally {
    await lab.sh(node, 'nft delete table inet test')
  }
}

lab.test("it passes, and the manual's examples then get the first subnet, VNI and addresses", async t => {
  const before = await stateOfLab(lab)
  t.match(await verify(), {
    code: 0,
    stdout: 'A task on node1 reached a task on: node2 node3\nA published port responded on: node1 node2 node3\n',
  })
  await untilSame(t, 'nothing remains', () => stateOfLab(lab), before)
  t.equal(await overlays(), '')
  // A removed row is counted as hidden.
  await until('the reuse delay of its addresses has ended',
    async () => /^lease +(\d+) +\1 /m.test(await lab.tapmesh('node1', 'cluster', 'tables')), REST_MS + DEADLINE_MS)
  await lab.sh('node1', `tapmesh network create mine
    tapmesh service create -q --name web --network mine -p 8080:80 -- tapmesh whoami`)
  t.match(await lab.tapmesh('node1', 'network', 'ls'), / mine .* 10\.0\.1\.0\/24 +4097$/m)
  t.match(await lab.tapmesh('node2', 'lb', 'rules', '--filter', 'network=ingress'), / 10\.0\.0\.5 .* web$/m)
})

lab.test("it leaves the user's service alone, avoids a paused node, and cleans up after an interrupted run", async t => {
  await lab.tapmesh('node1', 'node', 'update', '--availability', 'pause', 'node3')
  const task = await lab.tapmesh('node1', 'service', 'ps', '-q', 'web')
  await lab.sh('node1', `tapmesh network create vagrant-up-check
    tapmesh service create -q --name vagrant-up-check --network vagrant-up-check -- sleep 1000`)
  t.match(await verify(), { code: 0, stdout: 'reached a task on: node2\n' })
  t.same((await overlays()).split('\n').sort(), ['ingress', 'mine'])
  t.equal(await lab.tapmesh('node1', 'service', 'ps', '-q', 'web'), task)
  t.match(await lab.sh('client', 'curl -s http://192.168.56.12:8080/'), 'Hostname: ')
})

lab.test('it fails with the step and the report of doctor', async t => {
  t.match(await whileDropping('node2', 'udp dport 4789', () => verify(SHORT_WAIT)), {
    code: 1,
    stdout: /^a task on node1 cannot reach a task on node2.*\ntapmesh doctor reports:\n.*4789/s,
  })
  t.match(await whileDropping('node3', 'tcp dport 30000-32767', () => verify(SHORT_WAIT)), {
    code: 1,
    stdout: /^the published port \d+ does not respond on node3.*\ntapmesh doctor reports:\n/s,
  })
  t.equal(await lab.tapmesh('node1', 'service', 'ls', '--format', '{{.Name}}'), 'web')
})

lab.test('without a majority of the managers, it reports that it checked nothing', async t => {
  t.match(await lab.run('node1', VERIFY, 'node1'), { code: 0, stdout: /not checked.* 1 of 3 managers running/ })
})
