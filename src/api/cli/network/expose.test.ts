import test from 'ava'
import { clusterLab, lab } from '../cli.test-kit.ts'

test('expose is idempotent, takes an address of a local network, and hide undoes it', async t => {
  const { client, run } = await lab(t)
  const address = (await run('network', 'expose', '--route', 'mynet')).stdout.trim()
  t.like((await client.exposeNetwork('mynet')).exposure, { address, route: true, resolver: '127.0.0.13', error: null })
  t.is((await run('network', 'expose', 'mynet')).stdout.trim(), address)
  t.is((await run('network', 'inspect', '-f', '{{.Exposure.Route}}', 'mynet')).stdout, 'false\n')
  t.is((await run('network', 'ls', '--filter', 'name=mynet', '--format', '{{.HostIP}}')).stdout.trim(), address)
  await t.throwsAsync(client.runTask({ name: 'thief', command: [], networks: [{ network: 'mynet', address }] }),
    { message: /in use/ })
  t.is((await run('network', 'hide', 'mynet')).stdout, 'mynet\n')
  t.is((await client.network('mynet')).exposure, undefined)
})

test('a network that cannot be exposed is not created', async t => {
  const { client } = await clusterLab(t)
  await t.throwsAsync(client.createNetwork({ name: 'ingress', encrypted: true, expose: true }),
    { message: /cannot be exposed/ })
  await t.throwsAsync(client.network('ingress'))
})

test('after leaving, only a network that keeps its tasks stays exposed', async t => {
  const { client } = await clusterLab(t)
  await client.createNetwork({ name: 'unused', expose: true })
  const { exposure } = await client.createNetwork({ name: 'used', expose: true })
  await client.runTask({ name: 'stays', command: [], networks: [{ network: 'used' }] })
  await client.leaveCluster(true)
  t.like(await client.network('used'), { scope: 'local', exposure })
  await t.throwsAsync(client.network('unused'))
  const { endpoints } = await client.runTask({ name: 'new', command: [], networks: [{ network: 'used' }] })
  t.not(endpoints[0].address, exposure.address)
})
