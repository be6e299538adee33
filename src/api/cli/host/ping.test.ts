// Pings to nodes, which work as in earlier releases, and pings through the overlay to everything else.
import test from 'ava'
import { until } from '../../../base/until.test-kit.ts'
import { silentAddresses } from '../../../daemon/fake-kernel/kernel.test-kit.ts'
import { addWorker } from '../../server/daemon.test-kit.ts'
import { clusterLab, lab } from '../cli.test-kit.ts'

test("a node's name takes precedence, and its output is unchanged", async t => {
  const manager = await clusterLab(t)
  await addWorker(t, manager)
  const { code, stdout } = await manager.run('ping', '-c', '1', 'node2')
  t.is(code, 0)
  t.regex(stdout, /^PATH +LOSS +MIN +AVG +MAX\nunderlay +.*\nmesh +.*\n\nPath MTU: /)
})

test('a task or service, from a task of this node', async t => {
  const { client, run } = await lab(t)
  for (const name of ['one', 'two']) await client.runTask({ name, networks: [{ network: 'mynet' }] })
  t.deepEqual(await run('ping', '-c', '1', 'web'), { code: 0, stderr: '', stdout:
    'PATH      LOSS   MIN       AVG       MAX\noverlay   0 %    0.25 ms   0.25 ms   0.25 ms\n\n'
    + 'From one to web (10.0.1.2, network mynet)\n' })
  t.is((await run('ping', '-c', '2', '--from', 'two', 'web', '-f', '{{.from}} {{.sent}}')).stdout, 'two 2\n')
})

test('no reply gives exit code 1', async t => {
  const { run } = await lab(t)
  silentAddresses.add('10.0.1.99')
  const { code, stdout } = await run('ping', '-c', '1', '10.0.1.99')
  t.is(code, 1)
  t.regex(stdout, /^overlay +100 % +- +- +-$/m)
})

test('no reply from another node points to the tunnel', async t => {
  const manager = await clusterLab(t)
  const worker = await addWorker(t, manager)
  await until(async () => (await worker.client.networks()).some(({ name }) => name === 'mynet'), 'the network')
  await manager.client.runTask({ name: 'a', networks: [{ network: 'mynet' }] })
  await worker.client.runTask({ name: 'b', networks: [{ network: 'mynet', address: '10.0.1.98' }] })
  await until(async () => (await manager.client.dnsNames()).some(({ name }) => name === 'b'), 'b')
  silentAddresses.add('10.0.1.98')
  t.like(await manager.run('ping', '-c', '1', '--from', 'a', 'b'), { code: 1, stderr: 'tapmesh: no reply from b; run '
    + "`tapmesh ping node2` to check the tunnel, and `tapmesh trace --what-if 'icmp a > 10.0.1.98'` to see whether "
    + 'tapmesh drops the packet\n' })
})

test('without a task in the network, a temporary one is used', async t => {
  const { client, lastInput, run } = await lab(t)
  await client.createNetwork({ name: 'other', subnet: '10.9.0.0/24' })
  const { code, stdout } = await run('ping', '-c', '1', '10.9.0.7')
  t.is(code, 0)
  t.regex(stdout, /^From ping-\d+ to 10\.9\.0\.7 /m)
  t.like(lastInput('runTask'), { command: ['sleep', '13'], remove: true })
  t.deepEqual((await client.tasks()).map(({ name }) => name), ['web'])
})

test('an unknown target is named in the error', async t => {
  const { run } = await lab(t)
  t.regex((await run('ping', 'none')).stderr, /^tapmesh: this node is not part of a cluster; /)
  await run('init')
  const { code, stderr } = await run('ping', 'none')
  t.is(code, 1)
  t.regex(stderr, /^tapmesh: node "none" not found; task or service "none" not found; .*\n$/)
})
