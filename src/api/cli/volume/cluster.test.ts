// The volumes of the whole cluster, and the commands that would leave them behind.
import test, { type ExecutionContext } from 'ava'
import { until } from '../../../base/until.test-kit.ts'
import { addWorker } from '../../server/daemon.test-kit.ts'
import { cli, clusterLab } from '../cli.test-kit.ts'

async function withVolumeOnWorker(t: ExecutionContext) {
  const manager = await clusterLab(t)
  const { client: worker, socketPath } = await addWorker(t, manager)
  const untilListed = (names: string) =>
    until(async () => (await manager.client.clusterVolumes()).map(({ name }) => name).join() === names, names)
  await worker.createVolume({})
  await worker.createVolume({ name: 'memory', options: { type: 'tmpfs', device: 'tmpfs' } })
  await worker.createVolume({ name: 'data' })
  await worker.createVolume({ name: 'spare' })
  await untilListed('data,spare')
  await manager.run('service', 'create', '-d', '--name', 'db', '--replicas', '0', '--mount', 'src=data,dst=/data',
    'app')
  return { ...manager, worker, workerSocket: socketPath, untilListed }
}

test('volumes are listed, and named by a drain and by leave', async t => {
  const { run, untilListed, worker, workerSocket } = await withVolumeOnWorker(t)
  await worker.removeVolume('spare')
  await untilListed('data')
  t.is((await run('volume', 'ls', '--cluster')).stdout, 'VOLUME NAME   NODE    SERVICES\ndata          node2   db\n')
  t.regex((await run('volume', 'inspect', 'data')).stderr, /no such volume on this node: data; it is on node2\n$/)
  t.regex((await run('volume', 'import', 'data')).stderr, /cannot import volume "data": the input is empty\n$/)
  const drained = await run('node', 'update', '--availability', 'drain', 'node2')
  t.like(drained, { code: 0, stdout: 'node2\n' })
  t.regex(drained.stderr, /wait for node2, which has their volumes: data \(db\);/)
  await until(async () => (await worker.clusterVolumes())[0]?.services.length === 1, 'the service to arrive')
  await t.throwsAsync(worker.leaveCluster(), { message: /volumes on this node: data \(db\);.*--force$/ })
  await run('service', 'update', '-d', '--constraint-add', 'node.hostname!=node2', 'db')
  await until(async () => (await worker.clusterVolumes())[0]?.services.length === 0, 'the constraint to arrive')
  t.regex((await cli(['--socket', workerSocket, 'leave'])).stderr, /forgets the unused volumes of node2: data; /)
  await untilListed('')
})

test('node rm names the volumes, and the cluster forgets them', async t => {
  const { run, untilListed } = await withVolumeOnWorker(t)
  const removed = await run('node', 'rm', '-f', 'node2')
  t.like(removed, { code: 0, stdout: 'node2\n' })
  t.regex(removed.stderr, /forgets the unused volumes of node2: spare; /)
  t.regex(removed.stderr, /without the data in the volumes of node2: data \(db\)\n$/)
  await untilListed('')
})
