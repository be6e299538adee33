// A firewall drops VXLAN on one of three hosts that use the library. This measures real time with the default timers, so
// it is not in the CI set.
import { setTimeout as pause } from 'node:timers/promises'
import { ROOT, useLab } from '../harness/lab.ts'
import { until } from '../harness/wait.ts'
import { Programs, useDirectory, UserProject } from '../package/user-project.ts'
import { untilRoundRobin } from './example.ts'

const AVOIDED_WITHIN_MS = 10_000
const REQUESTS = 60
const BLOCK = `add table inet block; add chain inet block in { type filter hook prerouting priority -400; }
  add rule inet block in udp dport 4789 drop`

const project = UserProject.linkedTo(useDirectory(), ROOT)
const lab = useLab({ nodes: 3, daemons: false, needs: { tools: ['curl', 'nft'] } })
const hosts = new Programs(lab)
const eventsOn = (node: string): string => hosts.running[lab.nodes.indexOf(node)]!.stdout

/** The hosts that respond to requests on new connections. It throws at the first request that fails. */
async function responders(node: string): Promise<string[]> {
  const names = await lab.out(node, 'ip', 'netns', 'exec', 'client', 'curl', '-sS', '--fail-early', '-m', '10',
    '-H', 'Connection: close', ...Array<string>(REQUESTS).fill('http://10.9.0.100/'))
  return [...new Set(names.trim().split('\n'))].sort()
}

lab.test('ten seconds after the block, no new request fails, and every program has had an event', async t => {
  for (const node of lab.nodes) hosts.start(node, project, 'tunnel.ts')
  await hosts.reach('ready')
  for (const node of lab.nodes) await untilRoundRobin(lab, node, 'client', lab.nodes)

  await lab.out('node3', 'nft', BLOCK)
  await pause(AVOIDED_WITHIN_MS)
  for (const node of ['node1', 'node2']) {
    t.match(eventsOn(node), /^node3 is \w+, its tunnel is closed$/m)
    t.match(eventsOn('node3'), new RegExp(`^${node} is \\w+, its tunnel is closed$`, 'm'))
  }
  const [first, second, blocked] = await Promise.all(lab.nodes.map(responders))
  for (const names of [first!, second!]) t.notOk(names.includes('node3'), `${names} respond`)
  t.same(blocked, ['node3'], 'the blocked host uses its own backend')
})

lab.test('without the block, the backend returns', async t => {
  const before = eventsOn('node1').length
  await lab.out('node3', 'nft', 'delete table inet block')
  await until('node1 reports it', () => eventsOn('node1').includes('node3 is alive, its tunnel is open', before))
  for (const node of lab.nodes) await untilRoundRobin(lab, node, 'client', lab.nodes)
  hosts.resume()
  t.same(await hosts.failures(), [])
})
