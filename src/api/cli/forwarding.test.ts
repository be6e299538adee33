// fdb ls --all and vtep ls --all.
import test from 'ava'
import { until } from '../../base/until.test-kit.ts'
import { addWorker } from '../server/daemon.test-kit.ts'
import { clusterLab } from './cli.test-kit.ts'

test('--all adds the local and replicated entries, and an empty table mentions it', async t => {
  const manager = await clusterLab(t)
  const { client, run } = manager
  const worker = await addWorker(t, manager)
  await until(async () => (await worker.client.networks()).some(({ name }) => name === 'mynet'), 'the network')
  await client.runTask({ name: 'a', networks: [{ network: 'mynet', address: '10.0.1.20' }] })
  await worker.client.runTask({ name: 'b', networks: [{ network: 'mynet', address: '10.0.1.100' }] })
  await until(async () => (await client.fdbEntries()).some(({ task }) => task === 'b'), 'the entry of b')
  const { vni } = await client.network('mynet')
  const table = async (noun: string): Promise<string[]> =>
    (await run(noun, 'ls', '--all', '--filter', 'network=mynet')).stdout.trimEnd().replaceAll(/ +/g, ' ').split('\n')

  t.deepEqual(await table('fdb'), [
    'NETWORK VNI MAC IP TASK NODE VTEP ORIGIN',
    `mynet ${vni} 02:42:0a:00:01:14 10.0.1.20 a node1 - local`,
    `mynet ${vni} 02:42:0a:00:01:64 10.0.1.100 b node2 ${worker.address} replicated`,
  ])
  for (const noun of ['fdb', 'vtep']) {
    const { stderr, stdout } = await run(noun, 'ls')
    t.is(stdout.split('\n').length, 2)
    t.true(stderr.includes(`tapmesh ${noun} ls --all`))
    t.like(await run(noun, 'ls', '--json'), { stdout: '[]\n', stderr: '' })
  }

  await client.addVtep({ address: '192.0.2.9' })
  t.deepEqual((await table('vtep')).sort(), [
    'NETWORK VNI ADDRESS PORT NODE ENDPOINTS ORIGIN',
    ...[`mynet ${vni} ${worker.address} 4789 node2 1 replicated`, `mynet ${vni} 192.0.2.9 4789 - - static`].sort(),
  ])
  t.is((await run('vtep', 'ls')).stderr, '')

  await worker.client.removeTask('b', true)
  await until(async () => (await table('fdb')).length === 2 && (await table('vtep')).length === 2, 'the removal')
})
