// Connections survive a planned restart of each daemon on their path. restart-under-load.test.ts adds load and crashes.
// job: basics 5
import { untilWhole } from '../harness/cluster.ts'
import { deployNetwork, untilBalanced } from '../harness/deploy.ts'
import { useLab } from '../harness/lab.ts'
import { until } from '../harness/wait.ts'
import { addressOf, publish } from '../networking/ingress-lab.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', needs: { tools: ['busybox'] } })
const PORT = 7000

lab.test('connections through a VIP and a published port work during and after a planned restart', async t => {
  await deployNetwork(lab, 'net')
  await lab.bareTask('node1', 'caller', 'net')
  await publish(lab, {
    name: 'echo',
    networks: [{ network: 'net' }],
    constraints: ['node.hostname==node2'],
    ports: [{ published: 8001, target: PORT }],
    command: ['busybox', 'nc', '-ll', '-p', String(PORT), '-e', 'cat'],
  })
  const connections = [
    lab.start('node1/caller', 'busybox', 'nc', await untilBalanced(lab, 'echo', 'net', 1), String(PORT)),
    lab.start('client', 'busybox', 'nc', addressOf('node1'), '8001'),
  ]
  const exchange = (line: string) => {
    for (const connection of connections) connection.write(`${line}\n`)
    return until(`"${line}" returns`, () => connections.every(({ stdout }) => stdout.includes(line)))
  }
  const processes = async () => (await lab.client('node2').tasks()).map(({ id, pid, state }) => ({ id, pid, state }))
  const before = await processes()
  await exchange('before')

  for (const node of lab.nodes) {
    await lab.daemon(node, 'hand-over')
    await exchange(`while ${node} has no daemon`)
    await lab.daemon(node, 'start')
    await untilWhole(lab)
    await exchange(`after the start of ${node}`)
    await until('the standby exits', async () => (await lab.standbys(node)).length === 0)
  }
  t.same(await processes(), before)
})
