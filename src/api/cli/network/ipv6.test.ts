// Dual-stack networks on the command line and in stack files.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { until } from '../../../base/until.test-kit.ts'
import { clusterLab, lab } from '../cli.test-kit.ts'
import { type Listing, listText } from '../listing.ts'
import { SERVICE_TASKS } from '../service/tasks.ts'
import { LISTING as TASKS } from '../task/ps.ts'
import { NETWORKS } from './ls.ts'

test('network create --ipv6, and the addresses of its services', async t => {
  const { client, run } = await clusterLab(t)
  await run('network', 'create', '--ipv6', '--subnet', 'fd00:9::/64', '--subnet', '10.9.0.0/24', '--gateway', 'fd00:9::fe', 'a')
  t.like(JSON.parse((await run('network', 'inspect', 'a')).stdout)[0], { EnableIPv6: true, IPAM: { Config: [
    { Subnet: '10.9.0.0/24', Gateway: '10.9.0.254' }, { Subnet: 'fd00:9::/64', Gateway: 'fd00:9::fe' }] } })
  const [b, c] = [await client.createNetwork({ name: 'b', ipv6: true }), await client.createNetwork({ name: 'c', ipv6: true })]
  t.regex(b.subnet6!, /^fd.*\/64$/)
  t.deepEqual([b.subnet6!.split(':', 3), b.subnet6 === c.subnet6], [c.subnet6!.split(':', 3), false])
  t.false('subnet6' in await client.network('mynet'))
  for (const [request, message] of [
    [{ subnet6: 'fd00:8::/64' }, /specify --ipv6/], [{ ipv6: true, subnet6: 'fd00:9::/80' }, /overlaps network a/],
    [{ ipv6: true, mtu: 1279 }, /at least 1280/], [{ name: 'ingress', ipv6: true, encrypted: true }, /omit --ipv6/],
  ] as const) await t.throwsAsync(client.createNetwork({ name: 'x', ...request }), { message })
  const task = await client.runTask({ name: 'one', networks: [{ network: 'a', address6: 'fd00:9::20' }] })
  t.is(task.endpoints[0]!.address, '10.9.0.32')
  t.regex((await run('network', 'connect', '--ip6', 'fd00:9::20', 'mynet', 'one')).stderr, /has no IPv6 subnet/)
})

test('enable_ipv6 creates a dual-stack network, and is reported for one that exists without', async t => {
  const { client, folder, run } = await clusterLab(t)
  const deploy = (networks: string) => {
    writeFileSync(join(folder, 'stack.yml'), `services: {a: {image: x, networks: [old, new]}}\nnetworks: {${networks}}`)
    return run('stack', 'deploy', '-c', join(folder, 'stack.yml'), 's')
  }
  await client.createNetwork({ name: 's_old' })
  t.regex((await deploy('old: , new: {ipam: {config: [{subnet: "fd00:7::/64"}]}}')).stderr, /requires "enable_ipv6: true"/)
  const { code, stderr } = await deploy('old: {enable_ipv6: true}, '
    + 'new: {enable_ipv6: true, ipam: {config: [{subnet: "fd00:7::/64"}, {subnet: 10.7.0.0/24}]}}')
  t.is(code, 0)
  t.regex(stderr, /ignored: enable_ipv6; the existing network "s_old" cannot be changed/)
  t.like(await client.network('s_new'), { subnet: '10.7.0.0/24', subnet6: 'fd00:7::/64' })
})

test('a terminal shows IPv6 and the options of networks where they exist, and a pipe never does', async t => {
  const { client } = await lab(t)
  const text = <T>(listing: Listing<T>, rows: T[], room?: number): string =>
    listText(listing, rows, {}, { isWhole: false, isCell: false, nowMs: Date.now(), room })
  t.notRegex(text(NETWORKS, await client.networks(), 160) + text(TASKS, await client.tasks(), 160), /IPV6|OPTIONS/)
  await client.initCluster({})
  await client.createNetwork({ name: 'dual', subnet6: 'fd00:9::/64', ipv6: true, internal: true, encrypted: true })
  await client.createService({ name: 'db', command: ['app'], networks: [{ network: 'dual' }] })
  await until(async () => (await client.serviceTasks('db'))[0].state === 'running', 'the task')
  const [networks, tasks] = [await client.networks(), await client.tasks()]
  const slots = (await client.serviceTasks('db')).map(task => ({ ...task, isOlder: false }))
  t.regex(text(NETWORKS, networks, 160), / fd00:9::\/64 +encrypted,internal$/m)
  t.regex(text(TASKS, tasks, 160), / fd00:9::\w+\/64$/m)
  t.regex(text(SERVICE_TASKS, slots, 160), / fd00:9::\w+\/64$/m)
  t.notRegex(text(NETWORKS, networks) + text(TASKS, tasks) + text(SERVICE_TASKS, slots), /fd00|encrypted/)
})
