// Commands that accept objects of several types: a name of one type wins over an ID prefix of another.
import test from 'ava'
import { until } from '../../base/until.test-kit.ts'
import { addWorker } from '../server/daemon.test-kit.ts'
import { clusterLab } from './cli.test-kit.ts'

test('ping takes a task whose name is a prefix of a node ID', async t => {
  const { client, run } = await clusterLab(t)
  const { id } = await client.node('self')
  const name = id.slice(0, 8)
  await client.runTask({ name, networks: [{ network: 'mynet' }] })
  t.regex((await run('ping', '-c', '1', name)).stdout, /^overlay /m)
  t.regex((await run('ping', '-c', '1', id.slice(0, 9))).stderr, /this node/)
})

test('inspect takes a network whose name is a prefix of a task ID', async t => {
  const { client, run } = await clusterLab(t)
  const task = await client.runTask({ name: 'web', networks: [{ network: 'mynet' }] })
  const network = await client.createNetwork({ name: task.id.slice(0, 8) })
  t.is((await run('inspect', '-f', '{{.Id}}', network.name, task.id.slice(0, 9))).stdout, `${network.id}\n${task.id}\n`)
})

test('service logs takes a service whose name is a prefix of a task ID', async t => {
  const { client, processOf, run } = await clusterLab(t)
  await client.createService({ name: 'web', command: ['app'] })
  const web = await processOf('web.1')
  web.write('from web\n')
  await until(async () => (await run('service', 'logs', '--raw', 'web')).stdout === 'from web\n', 'the log')
  const name = (await client.serviceTasks('web'))[0].id.slice(0, 8)
  await client.createService({ name, command: ['app'], replicas: 0 })
  t.like(await run('service', 'logs', '--raw', name), { code: 0, stdout: '' })
})

test('inspect reports a task on another node whose name is a prefix of a node ID', async t => {
  const lab = await clusterLab(t)
  const worker = await addWorker(t, lab)
  const name = (await lab.client.node('self')).id.slice(0, 3)
  await worker.client.runTask({ name, networks: [{ network: 'mynet' }] })
  await until(async () => (await lab.client.dnsNames()).some(one => one.name === name), name)
  t.regex((await lab.run('inspect', name)).stderr, /runs on node2/)
})
