// Exposed networks: what the host and its neighbors can reach, and what survives a restart.
// job: host-access
import { untilEqual } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import { curl, untilReached } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', timers: { reconcileSeconds: 3 },
  needs: { tools: ['busybox', 'curl', 'dig', 'ip', 'nft', 'ping', 'sysctl'] } })

const SUBNET = '10.70.0.0/24'
const TASK = '10.70.0.100'

const exposureOn = (node: string) => until(`${node} has an address`, async () => {
  const exposure = (await lab.client(node).networks()).find(({ name }) => name === 'open')?.exposure
  return exposure?.address != null && exposure
})
const leftOn = (node: string): Promise<string> =>
  lab.sh(node, '(ip -br link; nft list tables) | grep -E "tmh|_host" || :')
const resolve = (name: string): Promise<string> => until(`${name} resolves`, async () => {
  const { stdout } = await lab.run('node1', 'dig', '+short', '@127.0.0.13', name)
  return /^[\d.]+\s*$/.test(stdout) && stdout.trim()
})

/** Pings until node1's rule with this comment has dropped more packets. */
async function untilDropped(comment: string, where: string, ...ping: string[]): Promise<void> {
  const dropped = async (): Promise<number> => {
    const rules = await lab.out('node1', 'nft', 'list', 'table', 'ip', 'tapmesh_host')
    return [...rules.matchAll(new RegExp(`packets (\\d+) .*"${comment}"`, 'g'))]
      .reduce((sum, [, n]) => sum + Number(n), 0)
  }
  const before = await dropped()
  await until(`node1 drops packets: ${comment}`, async () => {
    await lab.run(where, ...ping)
    return await dropped() > before
  })
}

lab.test('every host reaches tasks, VIPs and names of an encrypted network that was created with --expose', async t => {
  await lab.tapmesh('node1', 'network', 'create', '--expose', '--opt', 'encrypted', '--subnet', SUBNET, 'open')
  await exposureOn('node2')
  await lab.bareTask('node2', 'far', `open,ip=${TASK}`)
  await lab.tapmesh('node1', 'service', 'create', '--name', 'web', '--network', 'open', '--',
    'busybox', 'httpd', '-f', '-h', '/etc')
  await untilReached(lab, 'node1', TASK)
  await untilReached(lab, 'node2/far', (await exposureOn('node1')).address)
  t.equal(await resolve('far.open'), TASK)
  t.equal(await resolve('node2-host'), (await exposureOn('node2')).address)
  const vip = await resolve('web')
  t.match(await until('the VIP responds', () => curl(lab, 'node1', `http://${vip}/passwd`).catch(() => false)), /root/)
  t.match(await lab.out('node1', 'dig', '+tcp', '+time=60', '@127.0.0.13', 'example.test'), /status: REFUSED/)
  await lab.client('node1').removeService('web')
})

lab.test('other hosts get in only with --route, and tasks never get out', async t => {
  const fromLan = ['drop other overlay traffic', 'client', 'ping', '-c1', '-W0.2', TASK] as const
  await lab.out('client', 'ip', 'route', 'add', SUBNET, 'via', '192.168.56.11')
  await lab.out('node1', 'sysctl', '-w', 'net.ipv4.ip_forward=1')
  await untilDropped(...fromLan)
  await lab.out('node1', 'sysctl', '-w', 'net.ipv4.ip_forward=0')
  const address = await lab.tapmesh('node1', 'network', 'expose', '--route', 'open')
  await untilReached(lab, 'client', TASK)

  await lab.out('node2/far', 'ip', 'route', 'add', '192.168.56.0/24', 'via', address)
  await untilDropped('do not route for tasks', 'node2/far', 'ping', '-c1', '-W0.2', '192.168.56.1')
  await untilDropped('drop traffic to other addresses of the host',
    'node2/far', 'ping', '-c1', '-W0.2', '192.168.56.11')

  await lab.out('node1', 'nft',
    'add table inet wall; add chain inet wall fw { type filter hook forward priority 0; policy drop; }')
  const { help } = await until('the firewall is reported', async () =>
    (await lab.status('node1')).obstacles.find(({ hinders }) => hinders === 'host access'))
  await lab.sh('node1', help.join(' && '))
  await untilReached(lab, 'client', TASK)
  await lab.out('node1', 'nft', 'delete', 'table', 'inet', 'wall')
  t.equal((await lab.client('node1').exposeNetwork('open', { route: false })).exposure?.route, false)
  await untilDropped(...fromLan)
  await lab.out('client', 'ip', 'route', 'del', SUBNET)
})

lab.test('the device and the rules come back, also after a reboot', async t => {
  const before = await exposureOn('node1')
  const remove = `ip link del dev ${before.interface} && nft delete table ip tapmesh_host`
  await lab.shWithDaemonPaused('node1', remove)
  await untilReached(lab, 'node2/far', before.address)
  await lab.daemon('node1', 'kill')
  await lab.sh('node1', remove)
  for (const action of ['start', 'planned-restart'] as const) {
    await lab.daemon('node1', action)
    await untilReached(lab, 'node2/far', before.address)
    t.equal(await resolve('far'), TASK, action)
    t.same(await exposureOn('node1'), before, action)
  }
})

lab.test('hide removes everything, and an overlapping route keeps the network hidden', async t => {
  await lab.tapmesh('node1', 'network', 'hide', 'open')
  t.equal(await leftOn('node1'), '')
  await lab.out('node1', 'ip', 'route', 'add', '10.70.0.0/16', 'dev', 'eth1')
  await t.rejects(lab.client('node1').exposeNetwork('open'), /overlaps route 10.70.0.0\/16 dev eth1.*--subnet/)
  t.equal(await leftOn('node1'), '')
  t.equal((await lab.client('node1').network('open')).exposure, undefined)
  await lab.out('node1', 'ip', 'route', 'del', '10.70.0.0/16')
})

lab.test('prune keeps a network that a host uses, and rm removes it from that host', async t => {
  await lab.client('node2').removeTask('far', true)
  await until('no task is left', async () => (await lab.client('node1').networkServices('open'))
    .flatMap(({ tasks }) => tasks.map(({ name }) => name)).join() === 'node2-host')
  await untilEqual(lab)
  t.same(await lab.client('node1').pruneNetworks({}), [])
  await until('the network is removed', () => lab.client('node1').removeNetwork('open').then(() => true, () => false))
  await until('node2 has cleaned up', async () => await leftOn('node2') === '')
})
