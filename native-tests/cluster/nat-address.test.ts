// A node behind NAT gets another public address, and is repaired in place as the doctor advises.
import { appendFileSync } from 'node:fs'
import { DEATH_DEADLINE_MS, peersOf, untilEqual, untilWhole } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import { untilReached } from '../harness/traffic.ts'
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

  await lab.daemon('node2', 'stop')
  // In a new conntrack zone, the old translations no longer apply.
  await lab.sh(
    'router2',
    `ip address del 192.168.56.12/24 dev wan; ip address add ${ADDRESS}/24 dev wan
    nft flush chain ip site prerouting; nft flush chain ip site postrouting
    nft add rule ip site prerouting iifname wan ip daddr ${ADDRESS} dnat to 172.30.0.11
    nft add rule ip site postrouting oifname wan snat to ${ADDRESS}
    nft add chain ip site zones '{ type filter hook prerouting priority raw; }'
    nft add rule ip site zones ct zone set 1`,
  )
  await lab.daemon('node2', 'start')
  const { mend } = await until(
    'the doctor reports the address',
    async () => (await findings()).find(({ check, text }) => check === 'gossip' && text.includes(ADDRESS)),
    DEATH_DEADLINE_MS,
  )
  t.match(mend, `set mesh.advertiseAddress to ${ADDRESS} in tapmesh.yaml on node2, and restart its daemon`)

  appendFileSync(lab.path('node2', '/etc/tapmesh/tapmesh.yaml'), `mesh:\n  advertiseAddress: ${ADDRESS}\n`)
  await lab.daemon('node2', 'planned-restart')
  await untilWhole(lab, lab.nodes, DEATH_DEADLINE_MS)
  await untilEqual(lab)
  await untilReached(lab, 'node1/a', '10.1.0.102')
  t.match(await peersOf(lab, 'node1'), [{ name: 'node2', mesh: `${ADDRESS}:7946` }])
  t.same(await identity(), before)
  await until('the doctor finds nothing', async () => (await findings()).length === 0, DEATH_DEADLINE_MS)
})
