// A worker takes over the cluster from its only manager, while its task keeps running.
// job: cluster-commands 3
import { NO_ROTATION, useClusterLab } from '../harness/cluster-lab.ts'
import { clusterOf, joinThrough, untilEqual, untilWhole } from '../harness/cluster.ts'
import { placeOf, serviceOutput, untilRunning } from '../harness/services.ts'
import { untilReached } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'

const lab = useClusterLab({ start: 'standalone', timers: NO_ROTATION, needs: { tools: ['ping'] } })
const PAIR = ['node1', 'node2']
const networks = [{ network: 'private' }]
const runningOn = async (node: string) => (await lab.client(node).tasks()).filter(({ state }) => state === 'running')

lab.test('a promoted worker replaces the manager, and serves its secret to a node that joins later', async t => {
  const first = lab.client('node1')
  await first.initCluster({})
  await joinThrough(lab, 'node1', 'node2', 'worker')
  await untilWhole(lab, PAIR)
  await first.createNetwork({ name: 'private', encrypted: true })
  await first.createSecret({ name: 'key', data: btoa('correct horse\n') })
  await first.createService({ name: 'old', command: ['sleep', '100000'], networks, constraints: ['node.hostname==node2'] })
  await untilRunning(lab, 'node1', 'old', 1)
  const [task] = await runningOn('node2')

  await lab.tapmesh('node1', 'node', 'promote', 'node2')
  await lab.tapmesh('node2', 'node', 'demote', 'node1')
  await until('node1 has erased its keys', async () => (await lab.client('node2').node('node1')).pendingRole === undefined)
  t.notMatch(await lab.sh('node1', 'cd /var/lib/tapmesh && ls . identity'), /^(ca\.key|sealing\.key|secrets)$/m)
  await lab.tapmesh('node2', 'node', 'rm', '--force', 'node1')
  await until('node1 is in no cluster', async () => await clusterOf(lab, 'node1') === null)

  await joinThrough(lab, 'node2', 'node3', 'worker')
  await untilEqual(lab, ['node2', 'node3'])
  await lab.tapmesh('node2', 'service', 'create', '-d', '--name', 'new', '--secret', 'key', '--network', 'private',
    '--constraint', 'node.role==worker', '--', 'sh', '-c', 'cat /run/secrets/key; exec sleep 100000')
  const [reader] = await untilRunning(lab, 'node2', 'new', 1)
  await until('the secret is printed', async () => (await serviceOutput(lab, 'node2', reader!.id)).includes('correct horse'))
  await untilReached(lab, await placeOf(lab, reader!), task!.endpoints[0]!.address)
  t.same((await runningOn('node2')).map(({ pid }) => pid), [task!.pid])
})
