// Virtual addresses, as users meet them: every task of a network reaches all tasks of a service by
// one address, evenly, itself among them, and is told the truth when there is nobody.
// job: balancing 2
import { untilBalanced, WHOAMI } from '../harness/deploy.ts'
import { FAMILIES, type TestFamily } from '../harness/families.ts'
import { useLab } from '../harness/lab.ts'
import { liveTasksOf, placeOf } from '../harness/services.ts'
import { ONE_REPLY, ping, pingEach } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'
import { checkEven, fieldsOf, hostnames, responses, TASKS } from './balancing.ts'
import { untilStable } from './converged.ts'
import { clientOn, deployVip, MYNET, setUpClients } from './vip-lab.ts'

const CONNECTIONS = 60
const DROPS = ['vip_no_flow', 'vip_no_backend', 'wrong_vtep', 'spoofed_address']

const lab = useLab({ nodes: 3, peers: 'cluster', ipv6: true,
  needs: { tools: ['ping', 'curl', 'ss'] } })
let vip = ''
const vipOf = (family: TestFamily): string => family.inNetwork(MYNET, vip)

const dropsOfAll = (): Promise<string[][]> => Promise.all(lab.nodes.map(async node => {
  const { drops } = await lab.status(node)
  return DROPS.map(reason => `${node} ${reason} ${drops[reason]!.toFixed()}`)
}))

lab.test('a service has an address, which all nodes balance', async t => {
  await setUpClients(lab)
  vip = await deployVip(lab, { name: 'web', replicas: TASKS, command: WHOAMI }, 80)
  for (const node of lab.nodes) {
    // A daemon counts marks from 256 and never reuses one; ingress.gate.test.ts checks the first ones.
    const { mark, vip6 } = (await lab.client(node).balanced()).find(({ service }) => service === 'web')!
    t.ok(mark >= 256)
    t.equal(vip6, vipOf(FAMILIES[1]))
    const text = await lab.tapmesh(node, 'lb', 'ls')
    t.match(text, new RegExp(`^FWM {2}${mark} rr$`, 'm'))
    t.equal(text.match(/^ {2}-> 10\.0\.1\.\d+:0 +Masq +1 +0 +0$/gm)?.length, TASKS, text)
    const rules = await lab.tapmesh(node, 'lb', 'rules')
    for (const address of FAMILIES.map(vipOf)) {
      t.match(rules,
        new RegExp(`^vip +mynet +${address.replaceAll('.', '\\.')} +tcp,udp +all +0x${mark.toString(16)} +web`, 'm'))
    }
  }
})

for (const family of FAMILIES) {
  const host = (): string => family.host(vipOf(family))

  lab.test(`${family.name}: three calls reach three tasks, from every node, and many are even`, async t => {
    const before = await dropsOfAll()
    let sources: string[] = []
    // The flows of node2 are checked below, so it goes last: a flow that was reset expires within seconds.
    for (const node of ['node1', 'node3', 'node2']) {
      const first = await responses(lab, clientOn(node), host(), 3)
      const names = fieldsOf(first, 'Hostname')
      t.equal(new Set(names).size, TASKS, `${node}: ${names.join(', ')}`)
      const more = await responses(lab, clientOn(node), host(), CONNECTIONS)
      checkEven(t, fieldsOf(more, 'Hostname'), node)
      if (node === 'node2') sources = fieldsOf(first + more, 'RemoteAddr')
    }
    t.equal(sources.length, CONNECTIONS + 3)
    const { flows, capacity } = await until('all connections have ended', async () => {
      const found = await lab.client('node2').flows({ service: 'web' })
      // A FIN that was retransmitted is acknowledged twice, and the second ACK causes a reset.
      return found.flows.every(({ state }) => state === 'closing' || state === 'closed') && found
    })
    const own = flows.filter(({ client }) => client.startsWith('[') === (family.version === 6))
    t.ok(own.some(({ state }) => state === 'closing'))
    // The kernel may pick a source port twice, and the second connection then replaces the flow of the first.
    t.same(sources.filter(source => !flows.some(({ client }) => client === source)), [], 'every connection has a flow')
    t.equal(capacity, 262_144)
    const backends = (await lab.client('node2').balanced()).find(({ service }) => service === 'web')!.backends
      .map(({ address }) => `${family.host(family.inNetwork(MYNET, address))}:80`)
    t.ok(own.every(({ backend, vip: to }) => to === `${host()}:80` && backends.includes(backend)))
    t.match(await lab.tapmesh('node2', 'lb', 'flows', '--filter', `backend=${backends[0]}`, '--limit', '5'),
      family.version === 4 ? /^tcp +web +10\.0\.1\.\d+:/m : /^tcp +web +\[fd00:1::\w+\]:/m)
    t.same(await dropsOfAll(), before)
  })

  lab.test(`${family.name}: a task of the service meets all of them, itself too`, async t => {
    for (const task of await liveTasksOf(lab, 'node1', 'web')) {
      const where = await placeOf(lab, task)
      checkEven(t, await hostnames(lab, where, host(), CONNECTIONS), where)
    }
  })

  lab.test(`${family.name}: the address is pinged, and a long answer comes whole`, async t => {
    for (const node of lab.nodes) {
      const { received, text } = await pingEach(lab, clientOn(node), vipOf(family), 3)
      t.equal(received, 3, text)
      const long = await ping(lab, clientOn(node), vipOf(family), ...ONE_REPLY, '-s', '4000')
      t.equal(long.received, 1, long.text)
    }
  })
}

lab.test('without tasks the address says that nobody is there', async t => {
  await lab.client('node1').updateService('web', { replicas: 0 })
  await untilBalanced(lab, 'web', 'mynet', 0)
  for (const node of lab.nodes) {
    for (const family of FAMILIES) {
      const { received, text } = await ping(lab, clientOn(node), vipOf(family))
      t.equal(received, 0)
      t.match(text, /Destination Host Unreachable|Address unreachable/)
      const refused = await lab.run(clientOn(node), 'curl', family.flag, '-v', '--max-time', '60',
        `http://${family.host(vipOf(family))}/`)
      t.match(refused.stderr, /No route to host|Host is unreachable/)
    }
  }
  await lab.client('node1').updateService('web', { replicas: 3 })
  await untilStable(lab, 'web', 3, 80)
  await untilBalanced(lab, 'web', 'mynet', 3)
  checkEven(t, await hostnames(lab, clientOn('node2'), vip, CONNECTIONS), 'again')
})
