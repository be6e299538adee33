// All nodes get new addresses at once, as from a new router.
import { joinThrough, peersOf, untilEqual, untilWhole } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 3, daemons: false, needs: { tools: ['ip'] } })
const newAddress = (node: string): string => `192.168.56.10${node.at(-1)}`

lab.test('one join reunites them, even before they are marked down', async t => {
  for (const node of lab.nodes) {
    await lab.sh(node, `echo 'underlay: {device: eth1}' >/etc/tapmesh/tapmesh.yaml`)
    await lab.daemon(node, 'start')
  }
  await lab.client('node1').initCluster({})
  for (const node of ['node2', 'node3']) await joinThrough(lab, 'node1', node, 'manager')
  await untilEqual(lab)
  for (const node of lab.nodes) await lab.sh(node, 'ip -4 address flush dev eth1')
  for (const node of lab.nodes) {
    await lab.sh(node, `ip address add ${newAddress(node)}/24 dev eth1`)
    await until(`${node} has moved`, async () => (await lab.client(node).node('self')).address === newAddress(node))
  }
  t.match(await lab.tapmesh('node1', 'join', newAddress('node2'), newAddress('node3')), /^This node reconnected/)
  for (const node of lab.nodes) {
    await until(`${node} knows the new addresses`,
      async () => (await peersOf(lab, node)).every(({ mesh, name }) => mesh === `${newAddress(name)}:7946`))
  }
  await untilWhole(lab)
  await untilEqual(lab)
})
