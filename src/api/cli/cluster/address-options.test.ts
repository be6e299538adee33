// The address options of `init`, on a node that stays alone and so sends nothing.
import test from 'ava'
import { emptyLab } from '../cli.test-kit.ts'

test('init behind NAT prints a notice, shows both addresses, and forgets them on leave', async t => {
  const { address, client, run } = await emptyLab(t)
  const init = await run('init', '--advertise-addr', '203.0.113.11:7946', '--listen-addr', 'eth1')
  t.is(init.code, 0)
  t.regex(init.stderr, new RegExp(`203.0.113.11 is not an address of this host; .* NAT maps it to ${address}`))
  t.true(init.stdout.includes(` 203.0.113.11:7946 ${address}:7946\n`))
  t.like(JSON.parse((await run('info', '--json')).stdout).Swarm,
    { NodeAddr: '203.0.113.11', ListenAddr: `${address}:7946` })
  t.like(JSON.parse((await run('node', 'inspect', 'self')).stdout)[0], { Status: { Addr: '203.0.113.11' },
    Mesh: { LocalAddr: `${address}:7946` }, DataPath: { Addr: '203.0.113.11', LocalAddr: address } })
  await client.leaveCluster(true)
  t.is((await run('init')).stderr, '')
  t.like(await client.node('self'), { address, mesh: `${address}:7946`, localMesh: undefined })
})

test('the data path can bypass the NAT of gossip, or have its own', async t => {
  const { address, client, run } = await emptyLab(t)
  await run('init', '--advertise-addr', '203.0.113.11', '--data-path-addr', 'eth1')
  t.like(await client.node('self'), { address, localAddress: undefined, mesh: '203.0.113.11:7946' })
  await client.leaveCluster(true)
  const { stderr } = await run('init', '--listen-addr', '0.0.0.0:7946', '--data-path-addr', '203.0.113.12')
  t.regex(stderr, /203\.0\.113\.12 is not an address of this host.*\n.* instead of 0\.0\.0\.0/)
  t.like(await client.node('self'), { address: '203.0.113.12', localAddress: address, mesh: `${address}:7946` })
})

test('unusable addresses are refused', async t => {
  const { client, run } = await emptyLab(t)
  for (const [option, value, message] of [
    ['--advertise-addr', '203.0.113.11:2377', /the gossip port is 7946; omit the port/],
    ['--advertise-addr', '0.0.0.0', /must be an address of this host or of its 1:1 NAT/],
    ['--advertise-addr', 'fd00::1', /an IPv6 address must be on this host/],
    ['--advertise-addr', 'fd00::1:7946', /needs brackets/],
    ['--advertise-addr', '[fd00::1]:2377', /the gossip port is 7946/],
    ['--listen-addr', 'fe80::1', /link-local/],
    ['--data-path-addr', 'fd00::1%eth1', /zone/],
    ['--data-path-addr', '[fd00::1]:4789', /it takes no port/],
    ['--listen-addr', '203.0.113.11', /must be an address of this host, or an interface/],
    ['--data-path-addr', 'eth9', /must be an address/],
    ['--data-path-addr', 'eth1:4789', /it takes no port/],
  ] as const) {
    const { code, stderr } = await run('init', option, value)
    t.is(code, 2, value)
    t.regex(stderr, message)
  }
  t.is(await client.cluster(), null)
})
