// What commands advise about policies beside a stack.
import { writeFileSync } from 'node:fs'
import test from 'ava'
import { until } from '../../../base/until.test-kit.ts'
import type { ConnectionView } from '../../client.ts'
import { addWorker, startTestDaemon } from '../../server/daemon.test-kit.ts'
import { cli, clusterLab } from '../cli.test-kit.ts'

test('a selector without the prefix of its stack gets a suggestion, and stack rm lists what remains', async t => {
  const { folder, run } = await clusterLab(t)
  writeFileSync(`${folder}/stack.yml`, 'services: {db: {command: [app], deploy: {replicas: 0}}}')
  t.like(await run('stack', 'deploy', '-c', `${folder}/stack.yml`, 'shop'), { code: 0 })
  t.is(
    (await run('policy', 'create', 'typo', '--to', 'service=db', '--from', 'network=default')).stderr,
    'tapmesh: selector service=db matches nothing; did you mean service=shop_db?\n'
      + 'tapmesh: selector network=default matches nothing; did you mean network=shop_default?\n',
  )
  await run('policy', 'create', 'shop', '--to', 'stack=shop')
  await run('policy', 'create', 'to-shop_db', '--to', 'service=shop_db')
  await run('policy', 'create', 'wider', '--to', 'service=shop_db', '--to', 'service=other')
  const { code, stderr } = await run('stack', 'rm', 'shop')
  t.is(code, 0)
  t.regex(stderr, /^tapmesh: policies created outside the stack file remain, .*`tapmesh policy rm shop to-shop_db`\n$/)
})

test('a denied trace names every policy that restricts the task', async t => {
  const manager = await clusterLab(t)
  const { client, run } = manager
  await addWorker(t, manager)
  await client.runTask({ name: 'a', networks: [{ network: 'mynet' }] })
  for (const [name, node] of [
    ['near', 'node1'],
    ['far', 'node2'],
  ]) {
    const constraints = [`node.hostname==${node}`]
    await client.createService({ name, command: ['app'], networks: [{ network: 'mynet' }], constraints })
    await run('policy', 'create', `to-${name}`, '--to', `service=${name}`, '--from', 'service=api')
  }
  await run('policy', 'create', 'all', '--to', 'network=mynet')
  await run('policy', 'create', 'trial', '--to', 'network=mynet', '--audit')
  for (const name of ['near', 'far']) {
    const traced = () => client.whatIf({ packet: `tcp a > ${name}:80` })
    await until(async () => (await traced()).outcome === 'denied by policy all', `the denial at ${name}`)
    t.is((await traced()).lookAt, `tapmesh policy inspect all to-${name}`)
  }
})

test('suggest names only the format to use if all recorded connections are of pods', async t => {
  const { client, handlers, socketPath } = await startTestDaemon(t)
  await client.initCluster({})
  const connection = { policies: ['shop/closed'], target: { pod: { namespace: 'shop', name: 'db' } } }
  handlers.connections = () => ({ connections: [connection as unknown as ConnectionView], nodes: [], notes: [] })
  t.is((await cli(['policy', 'suggest', '--socket', socketPath])).stderr,
    'tapmesh: for Kubernetes pods, use --format kubernetes\n')
})
