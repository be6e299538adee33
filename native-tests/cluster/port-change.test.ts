// A cluster changes mesh.port and underlay.port while a service runs, as after a migration from Swarm.
import type { Test } from 'tap'
import { nodesOf, peersOf, untilEqual } from '../harness/cluster.ts'
import { deployNetwork, untilBalanced } from '../harness/deploy.ts'
import { useLab } from '../harness/lab.ts'
import type { Running } from '../harness/running.ts'
import { until } from '../harness/wait.ts'
import { addressOf, publish } from '../networking/ingress-lab.ts'

const lab = useLab({ nodes: 3, peers: 'cluster', needs: { tools: ['busybox'] } })
const PORT = 7000

type Ports = Readonly<{ mesh: number; underlay: number }>

let connections: Running[] = []
let processes: unknown

const listProcesses = async () =>
  (await Promise.all(lab.nodes.map(node => lab.client(node).tasks()))).flat().map(({ id, pid }) => ({ id, pid }))

async function configure(node: string, { mesh, underlay }: Ports): Promise<void> {
  await lab.sh(node,
    `sed -i -e '/^mesh:/d; /^  port:/d' -e 's/^underlay:$/mesh: {port: ${mesh}}\\n&\\n  port: ${underlay}/' `
      + '/etc/tapmesh/tapmesh.yaml')
}

/** Waits until every node has the `changed` ones at their new gossip port, and the open connections carry data. */
async function checkCluster(t: Test, changed: readonly string[], ports: Ports): Promise<void> {
  for (const node of lab.nodes) {
    await until(`${node} reaches the others`,
      async () =>
        (await nodesOf(lab, node)).every(({ status }) => status === 'Ready')
        && (await peersOf(lab, node)).filter(({ mesh, name, state }) =>
          state === 'alive' && (!changed.includes(name) || mesh.endsWith(`:${ports.mesh}`))
        ).length === 2)
  }
  await untilEqual(lab)
  for (const node of changed) t.equal((await lab.status(node)).underlay.port, ports.underlay)
  const line = `${changed.join()} at ${ports.mesh}\n`
  for (const connection of connections) connection.write(line)
  await until('the connections carry data', () => connections.every(({ stdout }) => stdout.includes(line)))
  t.same(await listProcesses(), processes, 'no task was replaced')
}

lab.test('a service has connections through its VIP and its published port', async () => {
  await deployNetwork(lab, 'net')
  await lab.bareTask('node1', 'caller', 'net')
  await publish(lab, {
    name: 'echo',
    networks: [{ network: 'net' }],
    constraints: ['node.hostname==node2'],
    ports: [{ published: 8001, target: PORT }],
    command: ['busybox', 'nc', '-ll', '-p', String(PORT), '-e', 'cat'],
  })
  connections = [
    lab.start('node1/caller', 'busybox', 'nc', await untilBalanced(lab, 'echo', 'net', 1), String(PORT)),
    lab.start('client', 'busybox', 'nc', addressOf('node3'), '8001'),
  ]
  for (const connection of connections) connection.write('before\n')
  await until('the connections are open', () => connections.every(({ stdout }) => stdout.includes('before')))
  processes = await listProcesses()
})

lab.test('the nodes change their ports one at a time', async t => {
  const ports = { mesh: 7947, underlay: 4790 }
  for (const [index, node] of lab.nodes.entries()) {
    await configure(node, ports)
    await lab.daemon(node, 'planned-restart')
    await checkCluster(t, lab.nodes.slice(0, index + 1), ports)
  }
})

lab.test('all nodes change their ports at once', async t => {
  const ports = { mesh: 7946, underlay: 4789 }
  for (const node of lab.nodes) {
    await configure(node, ports)
    await lab.daemon(node, 'hand-over')
  }
  for (const node of lab.nodes) await lab.daemon(node, 'start')
  await checkCluster(t, lab.nodes, ports)
})
