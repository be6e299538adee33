// A node behind NAT gets another public address, and is repaired in place as the doctor advises.
import { appendFileSync } from 'node:fs'
import { DEATH_DEADLINE_MS, peersOf, untilEqual, untilWhole } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import { untilReached } from '../harness/traffic.ts'
import { changePublicAddress } from '../harness/underlay.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({
  nodes: 2,
  peers: 'cluster',
  nat: '2',
  timers: { failureDetectionMultiplier: 3 },
  needs: { tools: ['nft', 'ping'] },
})
const ADDRESS = '192.168.56.22'

const findings = async () => (await lab.client('node1').doctor()).checks.flatMap(check => check.findings)

lab.test('mesh.advertiseAddress keeps the ID and the tasks of the node', async t => {
  await lab.client('node1').createNetwork({ name: 'net', subnet: '10.1.0.0/24' })
  await untilEqual(lab)
  await lab.bareTask('node1', 'a', 'net,ip=10.1.0.101')
  await lab.runTask('node2', 'b', 'net,ip=10.1.0.102', 'sleep', '1000')
  await untilReached(lab, 'node1/a', '10.1.0.102')
  const identity = async () => [(await lab.client('node2').node('self')).id, (await lab.task('node2', 'b')).pid]
  const before = await identity()

  await changePublicAddress(lab, ADDRESS)
  const { mend } = await until(
    'the doctor reports the address',
    async () => (await findings()).find(({ check, text }) => check === 'gossip' && text.includes(ADDRESS)),
    DEATH_DEADLINE_MS,
  )
  t.match(mend, `set mesh.advertiseAddress to ${ADDRESS} in tapmesh.yaml on node2, and restart its daemon`)

  appendFileSync(lab.path('node2', '/etc/tapmesh/tapmesh.yaml'), `mesh:\n  advertiseAddress: ${ADDRESS}\n`)
  await lab.daemon('node2', 'planned-restart')
  await until('node1 has the new address', async () => (await peersOf(lab, 'node1'))[0]?.mesh === `${ADDRESS}:7946`)
  await untilWhole(lab, lab.nodes, DEATH_DEADLINE_MS)
  await untilEqual(lab)
  await untilReached(lab, 'node1/a', '10.1.0.102')
  t.match(await peersOf(lab, 'node1'), [{ name: 'node2', mesh: `${ADDRESS}:7946` }])
  t.same(await identity(), before)
  await until('the doctor finds nothing', async () => (await findings()).length === 0, DEATH_DEADLINE_MS)
})
