// DNS names of services and tasks, looked up with dig, busybox and glibc.
// Rows D1 to D12 are observations of Docker Swarm; D1 and D7 are in dns-resolvers.test.ts.
import { join } from 'node:path'
import { useLab } from '../harness/lab.ts'
import { liveTasksOf, untilConverged } from '../harness/services.ts'
import { until } from '../harness/wait.ts'
import { DnsLab, INET, SLEEP } from './dns-lab.ts'
import { OUTSIDE_ADDRESS, OUTSIDE_NAME } from './name-server.ts'

const TASK_DIGITS = '[0-9a-z]{25}'

const lab = useLab({ nodes: 3, peers: 'cluster', needs: { tools: ['dig', 'busybox', 'getent', 'ping', 'python3'] } })
const names = new DnsLab(lab)
const { dig, digWhole, inTask, outOf, vipOf } = names

async function firstTaskOf(service: string): Promise<{ node: string; name: string }> {
  const [task] = await liveTasksOf(lab, 'node1', service)
  const node = task!.node!.name
  return { node, name: (await lab.client(node).tasks()).find(({ name }) => name.endsWith(task!.id))!.name }
}

lab.test('a lab with a network, a task on each node, and a name server outside', async t => {
  await names.startNameServer('inet', INET)
  await names.setUp()
  await lab.runTask('node2', 'db', 'demo', ...SLEEP)
  await names.untilKnown('db')
  t.equal((await lab.status('node2')).dns.servers, 2)
})

lab.test('a task of run has a name on every node, in capitals and with its network', async t => {
  const { address } = (await lab.task('node2', 'db')).endpoints[0]!
  for (const node of lab.nodes) {
    t.same(await dig(node, 'db'), [address])
    t.same(await dig(node, 'DB.Demo.'), [address])
    t.same(await dig(node, '+tcp', 'db.demo'), [address])
  }
  const { hostname } = await lab.task('node2', 'db')
  t.same(await dig('node3', hostname), [address])
  t.same(await dig('node3', '-x', address), ['db.demo.'])
  t.match(await lab.tapmesh('node3', 'exec', 'util', '--', 'cat', '/etc/resolv.conf'),
    /^nameserver 127\.0\.0\.11$\n.*^options ndots:0/ms)
})

lab.test('D5: tasks.NAME is the address of the task, from any node', async t => {
  const [address] = await names.serve({ name: 'go-demo-db' })
  for (const node of lab.nodes) {
    t.same(await dig(node, 'tasks.go-demo-db'), [address])
    const ping = await inTask(node, 'util', 'ping', '-c1', '-W60', 'tasks.go-demo-db')
    t.match(ping.stdout, new RegExp(`^64 bytes from .*\\(${address}\\)`, 'm'), ping.stderr)
  }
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
  t.match(text, new RegExp(`Name:\\s+whoami\\s+Address:\\s+${await vipOf('whoami')}`))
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
  for (const address of addresses) t.match(text, address)
  t.same(await dig('node3', found[0]!), [addresses[0]], 'and back')
})

lab.test('each task of a service is found by its host name, from all nodes and back', async t => {
  const addresses = await names.serve({ name: 'etcd', replicas: 3, hostname: 'etcd-{{.Task.Slot}}' })
  for (const node of lab.nodes) {
    const found = await Promise.all([1, 2, 3].map(slot => dig(node, `etcd-${slot}`)))
    t.same(found.flat().sort(), addresses)
  }
  const [first] = await dig('node1', 'etcd-1')
  t.same(await dig('node2', '-x', first!), ['etcd-1.demo.'])
  const { name, node: place } = await firstTaskOf('etcd')
  t.match(await outOf(place, name, 'sh', '-c', 'getent hosts etcd-1 etcd-2 etcd-3'), first)
  await lab.client('node1').removeService('etcd')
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
  t.match(await outOf('node3', 'util', 'getent', 'ahosts', 'whoami'), new RegExp(`^${vip}\\s`))
  t.match(await outOf('node3', 'util', 'getent', 'hosts', 'whoami.demo'), new RegExp(`^${vip}\\s`))
  const [address] = await dig('node3', 'tasks.go-demo-db')
  t.match(await outOf('node3', 'util', 'getent', 'hosts', address!), /go-demo-db\.1\.\w{25}\.demo/)
  const six = await inTask('node3', 'util', 'python3', '-c',
    'import socket; socket.getaddrinfo("whoami", 80, socket.AF_INET6)')
  t.not(six.code, 0, 'it has no IPv6 address')
})

lab.test('A and AAAA that are asked at once are both answered', async t => {
  const text = await outOf('node2', 'util', 'python3',
    join(import.meta.dirname, 'parallel-lookup.py'), 'whoami')
  t.match(text, new RegExp(`^A rcode=0 1 ${await vipOf('whoami')}\nAAAA rcode=0 0\n`))
})

lab.test('names of the outside come from the host\'s name server, over UDP and TCP', async t => {
  const before = await lab.count('node1', 'dns.forwarded')
  t.same(await dig('node1', OUTSIDE_NAME), [OUTSIDE_ADDRESS])
  t.same(await dig('node1', '+tcp', `${OUTSIDE_NAME}.`), [OUTSIDE_ADDRESS])
  t.match(await outOf('node2', 'util', 'getent', 'ahostsv4', OUTSIDE_NAME), OUTSIDE_ADDRESS)
  t.match(await digWhole('node1', 'nothing.outside.example'), /status: NXDOMAIN/)
  t.ok(await lab.count('node1', 'dns.forwarded') >= before + 2)
})
