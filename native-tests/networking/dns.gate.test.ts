// DNS names of services and tasks, looked up with dig, busybox and glibc.
// Rows D1 to D12 are observations of Docker Swarm; D1 and D7 are in dns-resolvers.test.ts.
// job: balancing 3
import { join } from 'node:path'
import { FAMILIES, type TestFamily } from '../harness/families.ts'
import { useLab } from '../harness/lab.ts'
import { liveTasksOf, untilConverged } from '../harness/services.ts'
import { until } from '../harness/wait.ts'
import { DnsLab, INET, SLEEP } from './dns-lab.ts'
import { OUTSIDE_ADDRESS, OUTSIDE_NAME } from './name-server.ts'

const TASK_DIGITS = '[0-9a-z]{25}'

const lab = useLab({ nodes: 3, peers: 'cluster', ipv6: true,
  needs: { tools: ['dig', 'busybox', 'getent', 'ping', 'python3'] } })
const names = new DnsLab(lab)
const { dig, digWhole, inTask, outOf, vipOf } = names

/** The address in a family of the task or VIP with this IPv4 address. */
async function inFamily(family: TestFamily, address: string | undefined): Promise<string> {
  return family.inNetwork(await lab.client('node1').network('demo'), address!)
}

async function firstTaskOf(service: string): Promise<{ node: string; name: string }> {
  const [task] = await liveTasksOf(lab, 'node1', service)
  const node = task!.node!.name
  return { node, name: (await lab.client(node).tasks()).find(({ name }) => name.endsWith(task!.id))!.name }
}

lab.test('a lab with a network, a task on each node, and a name server outside', async t => {
  await names.startNameServer('inet', INET)
  await names.setUp({ ipv6: true })
  await lab.runTask('node2', 'db', 'demo', ...SLEEP)
  await names.untilKnown('db')
  t.equal((await lab.status('node2')).dns.servers, 2)
})

lab.test('a task of run has a name on every node, in capitals and with its network', async t => {
  const { endpoints, hostname } = await lab.task('node2', 'db')
  await Promise.all(FAMILIES.map(async family => {
    const address = await inFamily(family, endpoints[0]!.address)
    for (const node of lab.nodes) {
      t.same(await dig(node, 'db', family.record), [address])
      t.same(await dig(node, 'DB.Demo.', family.record), [address])
      t.same(await dig(node, '+tcp', 'db.demo', family.record), [address])
    }
    t.same(await dig('node3', hostname, family.record), [address])
    t.same(await dig('node3', '-x', address), ['db.demo.'])
    t.match(await outOf('node2', 'db', 'cat', '/etc/hosts'), `${address}\t${hostname}`)
  }))
  t.match(await lab.tapmesh('node3', 'exec', 'util', '--', 'cat', '/etc/resolv.conf'),
    /^nameserver 127\.0\.0\.11$\n.*^options ndots:0/ms)
})

lab.test('D5: tasks.NAME is the address of the task, from any node', async t => {
  const [ipv4] = await names.serve({ name: 'go-demo-db' })
  await Promise.all(FAMILIES.map(async family => {
    const address = await inFamily(family, ipv4)
    for (const node of lab.nodes) {
      t.same(await dig(node, 'tasks.go-demo-db', family.record), [address])
      const ping = await inTask(node, 'util', 'ping', family.flag, '-c1', '-W60', 'tasks.go-demo-db')
      t.match(ping.stdout, new RegExp(`^64 bytes from .*\\(${address}\\)`, 'm'), ping.stderr)
    }
  }))
})

lab.test('D6: the VIP is not on the task', async t => {
  const vip = await vipOf('go-demo-db')
  const { name, node } = await firstTaskOf('go-demo-db')
  t.notMatch(await outOf(node, name, 'ip', 'address'), vip!)
})

lab.test('D8: busybox nslookup of a service', async t => {
  await names.serve({ name: 'whoami' })
  const text = await outOf('node1', 'util', 'busybox', 'nslookup', 'whoami')
  t.match(text, /Server:\s+127\.0\.0\.11/)
  const vip = await vipOf('whoami')
  for (const family of FAMILIES) t.match(text, new RegExp(`Name:\\s+whoami\\s+Address:\\s+${await inFamily(family, vip)}`))
})

lab.test('D9, D10: three tasks, each with its reverse name, and one VIP as before', async t => {
  const vip = await vipOf('whoami')
  await lab.client('node1').updateService('whoami', { replicas: 3 })
  await untilConverged(lab, 'whoami', 3)
  const addresses = await names.untilTasks('whoami', 3)
  t.equal(new Set(addresses).size, 3)
  t.equal(await vipOf('whoami', 'node3'), vip, 'D10')
  const found = await Promise.all(addresses.map(async one => (await dig('node1', '-x', one))[0]))
  t.same(found.map(name => name?.split('.')[1]).sort(), ['1', '2', '3'])
  for (const name of found) t.match(name, new RegExp(`^whoami\\.[123]\\.${TASK_DIGITS}\\.demo\\.$`))
  const text = await outOf('node2', 'util', 'busybox', 'nslookup', 'tasks.whoami')
  for (const family of FAMILIES) {
    for (const address of addresses) t.match(text, await inFamily(family, address))
    t.same(await dig('node3', found[0]!, family.record), [await inFamily(family, addresses[0])], 'and back')
  }
})

lab.test('each task of a service is found by its host name, from all nodes', async t => {
  const addresses = await names.serve({ name: 'etcd', replicas: 3, hostname: 'etcd-{{.Task.Slot}}' })
  for (const node of lab.nodes) {
    const found = await Promise.all([1, 2, 3].map(slot => dig(node, `etcd-${slot}`)))
    t.same(found.flat().sort(), addresses)
  }
  const [first] = await dig('node1', 'etcd-1')
  t.match((await dig('node2', '-x', first!))[0], new RegExp(`^etcd\\.1\\.${TASK_DIGITS}\\.demo\\.$`), 'as in Swarm')
  const { name, node: place } = await firstTaskOf('etcd')
  t.match(await outOf(place, name, 'sh', '-c', 'getent ahosts etcd-1 etcd-2 etcd-3'), first)
  await lab.client('node1').removeService('etcd')
})

lab.test('a service has its name before it listens, and while its only task is replaced', async t => {
  const client = lab.client('node1')
  await client.createService({ name: 'slow', networks: [{ network: 'demo' }], command: SLEEP,
    health: { startPeriodMs: 3_600_000 } })
  const [address] = await names.untilTasks('slow', 1)
  const vip = (await client.service('slow')).vips.map(one => one.address.split('/')[0])
  const [first] = await client.serviceTasks('slow')
  t.equal(first?.state, 'starting')
  t.same(await dig('node1', 'slow'), vip)
  t.not(address, vip[0])
  const seen = new Set<string>()
  await client.updateService('slow', { force: true })
  await until('the task is replaced', async () => {
    const tasks = await client.serviceTasks('slow')
    seen.add((await dig('node1', 'slow')).join())
    return tasks.some(({ id, state }) => id !== first!.id && state === 'starting')
  })
  t.same([...seen], vip)
  await client.updateService('slow', { replicas: 0 })
  await names.untilTasks('slow', 0)
  t.match(await digWhole('node1', 'slow'), /status: NXDOMAIN/)
  await client.removeService('slow')
})

lab.test('several addresses come in another order each time', async t => {
  const first = new Set<string>()
  await until('another address is the first', async () => {
    first.add((await digWhole('node1', '+short', 'tasks.whoami')).split('\n')[0]!)
    return first.size > 1
  })
  t.ok(first.size > 1)
})

lab.test('D12: nslookup -type=a, of busybox from 1.29 on', async t => {
  const text = await outOf('node1', 'util', 'busybox', 'nslookup', '-type=a', 'whoami.demo')
  t.match(text, new RegExp(`Address:\\s+${await vipOf('whoami')}`))
})

lab.test('the C library finds names, forward and back', async t => {
  const vip = await vipOf('whoami')
  const [address] = await dig('node3', 'tasks.go-demo-db')
  for (const family of FAMILIES) {
    const expected = new RegExp(`^${await inFamily(family, vip)}\\s`, 'm')
    t.match(await outOf('node3', 'util', 'getent', 'ahosts', 'whoami'), expected)
    t.match(await outOf('node3', 'util', 'getent', `ahostsv${family.version}`, 'whoami.demo'), expected)
    t.match(await outOf('node3', 'util', 'getent', 'hosts', await inFamily(family, address)), /go-demo-db\.1\.\w{25}\.demo/)
  }
})

lab.test('a task that disables IPv6 has no AAAA record on any node', async t => {
  await lab.tapmesh('node2', 'run', '-d', '--name', 'off', '--network', 'demo', '--sysctl',
    'net.ipv6.conf.all.disable_ipv6=1', '--', ...SLEEP)
  await names.untilKnown('off')
  t.same(await dig('node1', 'off', 'AAAA'), [])
  t.match((await lab.task('node2', 'off')).endpoints[0]!.ipv6Error, 'disable_ipv6')
  await lab.tapmesh('node2', 'rm', '-f', 'off')
})

lab.test('A and AAAA that are asked at once are both answered', async t => {
  const text = await outOf('node2', 'util', 'python3',
    join(import.meta.dirname, 'parallel-lookup.py'), 'whoami')
  t.match(text, new RegExp(`^A rcode=0 1 ${await vipOf('whoami')}\nAAAA rcode=0 1`))
})

lab.test('names of the outside come from the host\'s name server, over UDP and TCP', async t => {
  const before = await lab.count('node1', 'dns.forwarded')
  t.same(await dig('node1', OUTSIDE_NAME), [OUTSIDE_ADDRESS])
  t.same(await dig('node1', '+tcp', `${OUTSIDE_NAME}.`), [OUTSIDE_ADDRESS])
  t.match(await outOf('node2', 'util', 'getent', 'ahostsv4', OUTSIDE_NAME), OUTSIDE_ADDRESS)
  t.match(await digWhole('node1', 'nothing.outside.example'), /status: NXDOMAIN/)
  t.ok(await lab.count('node1', 'dns.forwarded') >= before + 2)
})
