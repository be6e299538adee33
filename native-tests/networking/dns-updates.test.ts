// A new name is answered on every node, also to clients that have asked for it before it existed. So is a new
// VIP.
// job: dns-and-ingress 1
import { useLab } from '../harness/lab.ts'
import { liveTasksOf } from '../harness/services.ts'
import { until } from '../harness/wait.ts'
import { DnsLab } from './dns-lab.ts'
import { firstAnswerTimes } from './name-arrival.ts'

const CHANGES = 3

const lab = useLab({ nodes: 3, peers: 'cluster', timers: { reconcileSeconds: 3 }, needs: { tools: ['python3'] } })

lab.test('a network, and a task on each node', () => new DnsLab(lab).setUp())

lab.test('a change is answered by on every node', async t => {
  for (let n = 0; n < CHANGES; n++) {
    const times = await firstAnswerTimes(lab, `new${n}`)
    t.same(times.map(ms => ms > 0), lab.nodes.map(() => true))
  }
})

const FETCH = `import socket, urllib.request
print(socket.gethostbyname('fixed'), urllib.request.urlopen('http://fixed/', timeout=5).status)`

lab.test('a chosen VIP is resolved and balanced on every node, also after a change that replaces no task', async t => {
  const names = new DnsLab(lab)
  const client = lab.client('node1')
  const { subnet } = await client.network('demo')
  const [first, second] = [200, 201].map(host => subnet.replace(/\d+\/\d+$/, `${host}`))
  const untilServed = (vip: string) => Promise.all(lab.nodes.map(node => until(`${node} reaches the service at ${vip}`,
    async () => await names.outOf(node, 'util', 'python3', '-c', FETCH) === `${vip} 200`)))
  await client.createService({ name: 'fixed', networks: [{ network: 'demo', address: first }],
    command: ['python3', '-m', 'http.server', '-d', '/usr', '80'] })
  await untilServed(first!)
  const taskIds = async () => (await liveTasksOf(lab, 'node1', 'fixed')).map(({ id }) => id)
  const before = await taskIds()
  await client.updateService('fixed', { networksAdd: [{ network: 'demo', address: second }] })
  await untilServed(second!)
  t.same(await taskIds(), before)
})
