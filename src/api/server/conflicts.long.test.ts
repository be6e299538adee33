// Concurrent changes on real managers.
import test from 'ava'
import { until } from '../../base/until.test-kit.ts'
import { startNode, startTestDaemon } from './daemon.test-kit.ts'

const data = (text: string): string => Buffer.from(text).toString('base64')
const policy = (spec: object) => ({ name: 'db', targets: [{ service: 'db' }], ingress: [{ peers: [], ports: [] }],
  ...spec })
const labels = { owner: 'ops' }

test('every kind of command keeps its effect or is reported, across restarts of both managers', async t => {
  const first = await startTestDaemon(t)
  const second = await startNode(t, 'node2')
  const [one, two] = [first.client, second.client]
  await one.initCluster({})
  await two.joinCluster({ token: (await one.joinToken('manager')).token, seeds: [first.address] })
  await one.createPolicy(policy({}))
  // A manager accepts a change only once its tables are complete, and node2 must work alone later.
  await two.createConfig({ name: 'site', data: data('A') })
  await one.createService({ name: 'web', replicas: 0, command: ['sleep', '1'] })
  await until(async () => (await one.configs()).length === 1, 'the config on node1')
  await until(async () => (await two.services()).length + (await two.policies()).length === 2, 'the objects on node2')

  await second.restart(async () => {
    await one.replacePolicy('db', policy({ ingress: [] }))
    await one.updateNode('node2', { availability: 'drain' })
    await one.updateService('web', { envAdd: ['A=1'] })
    await one.createNetwork({ name: 'net', internal: true })
    await one.createSecret({ name: 'pw', data: data('A') })
    await one.createService({ name: 'db', replicas: 0, command: ['sleep', '1'], configs: [{ name: 'site' }] })
    await one.updateCluster({ onPartition: 'continue' })
    await one.rotateJoinToken('worker')
    await first.stop()
  })
  await two.replacePolicy('db', policy({ labels }))
  await two.updateNode('node2', { labelsAdd: labels })
  await two.updateService('web', { labelsAdd: labels })
  await two.createNetwork({ name: 'net' })
  await two.createSecret({ name: 'pw', data: data('B') })
  await two.removeConfig('site')
  await two.rotateJoinToken('manager')
  await first.restart()

  const reported = async (): Promise<string[]> =>
    (await two.doctor()).checks.find(({ name }) => name === 'changes')!.findings
      .map(({ text }) => /^(?:the change to )?(\w+ \w+)/.exec(text)![1]!).sort()
  await until(async () => (await reported()).length === 7, 'all reports')
  t.deepEqual(await reported(), ['cluster join', 'config site', 'network net', 'node node2', 'policy db', 'secret pw',
    'service web'])
  await until(async () =>
    (await two.policy('db')).spec.ingress!.length === 0
    && (await two.nodes()).some(({ availability }) => availability === 'Drain')
    && (await two.network('net')).internal && (await two.service('web')).spec.task.env.length === 1,
    'the winners on node2')

  await two.updateService('db', { labelsAdd: labels })
  await two.createConfig({ name: 'site', data: data('A') })
  await two.updateNode('node2', { labelsAdd: labels })
  await two.removeService('web')
  t.deepEqual(await reported(), ['cluster join', 'network net', 'policy db', 'secret pw'])
})

test('changes that a majority has agreed on are never reported or written again', async t => {
  const first = await startTestDaemon(t)
  const managers = [first, await startNode(t, 'node2'), await startNode(t, 'node3')]
  await first.client.initCluster({})
  const { token } = await first.client.joinToken('manager')
  for (const { client } of managers.slice(1)) await client.joinCluster({ token, seeds: [first.address] })
  for (const { client } of managers) {
    await until(async () => (await client.cluster())!.voters?.length === 3, 'the voters')
  }
  await first.client.createService({ name: 'web', replicas: 0, command: ['sleep', '1'] })
  await Promise.all(managers.map(async ({ client }, n) => {
    await client.updateNode('node1', { labelsAdd: { [`from${n}`]: '' } })
    await client.updateService('web', { envAdd: [`FROM${n}=1`] })
  }))
  for (const { client, logged } of managers) {
    await until(async () => (await client.service('web')).spec.task.env.length === 3, 'all updates')
    t.is((await client.service('web')).version, 4)
    t.false((await client.table('cluster')).some(({ key }) => key.startsWith('lost/')))
    t.false(logged.some(line => line.includes('concurrent')))
  }
})
