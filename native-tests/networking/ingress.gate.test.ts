// Published ports, as users meet them: every node answers, whether a task runs there or not. The rows B12, D11 and
// E1 to E18 are Docker Swarm's. It expects the first addresses and marks, so it must be the first file of its lab.
// job: balancing 1
import type { ServiceTaskView } from '../../src/daemon/orchestrator/services/views.ts'
import { rowsOf } from '../harness/cluster.ts'
import { deployNetwork, undeploy, WHOAMI } from '../harness/deploy.ts'
import { FAMILIES } from '../harness/families.ts'
import { useLab } from '../harness/lab.ts'
import { placeOf, steeredPorts, untilLed, untilRunning } from '../harness/services.ts'
import { curl } from '../harness/traffic.ts'
import { checkEven, fieldsOf, TASKS } from './balancing.ts'
import { untilStable } from './converged.ts'
import {
  ask, ingressAddressOf, linksOf, publish, UDP_SERVER, untilPublished, untilPublished6,
} from './ingress-lab.ts'

const CONNECTIONS = 300

const lab = useLab({ nodes: 3, peers: 'cluster', ipv6: true,
  needs: { rawSocket: true, tools: ['curl', 'perl', 'ip', 'ss', 'nft', 'hostname'] } })

const inTask = async ({ id, node }: ServiceTaskView, ...command: string[]): Promise<string> => {
  const tasks = await lab.client(node!.name).tasks()
  const { name } = tasks.find(one => one.name.endsWith(id))!
  return lab.tapmesh(node!.name, 'exec', name, '--', ...command)
}

lab.test('E1, E2, E3, E18: every node answers, and a task sees which one was asked', async t => {
  await deployNetwork(lab, 'mynet')
  await lab.tapmesh('node1', 'service', 'create', '-d', '--name', 'web', '--replicas', '2', '--publish', '8080:80',
    '--network', 'mynet', '--', ...WHOAMI)
  await untilStable(lab, 'web', 2, 80)
  await untilPublished(lab, 'web', 2, [{ published: 8080 }])
  await untilPublished6(lab, 8080)
  for (const node of lab.nodes) for (const { host, ofNode } of FAMILIES) {
    const text = await curl(lab, 'client', `http://${host(ofNode(node))}:8080/`)
    const own = await ingressAddressOf(lab, node)
    t.match(own, /^10\.0\.0\.[234]$/, `${node} has one of the first addresses`)
    const [remote] = fieldsOf(text, 'RemoteAddr')
    t.equal(remote?.split(':')[0], own, `${node}: ${remote}`)
    t.same(fieldsOf(text, 'Host'), [`${host(ofNode(node))}:8080`])
    const addresses = fieldsOf(text, 'IP')
    t.ok(addresses.some(one => /^10\.0\.0\.[67]$/.test(one)), addresses.join(', '))
    t.ok(addresses.some(one => one.startsWith('10.0.1.')), addresses.join(', '))
  }
})

lab.test('the name of a task leads to its address among the others, not to that of the port',
  async t => {
    for (const task of await untilRunning(lab, 'node1', 'web', 2)) {
      t.match(await inTask(task, 'hostname', '-i'), /^10\.0\.1\.\d+$/)
    }
  })

lab.test('B12: the network of published ports is 10.0.0.0/24, and its VNI 4096', async t => {
  for (const node of lab.nodes) {
    const [shown] = JSON.parse(await lab.tapmesh(node, 'network', 'inspect', 'ingress')) as object[]
    t.match(shown, { Name: 'ingress', Ingress: true, Attachable: false, Vni: 4096,
      IPAM: { Config: [{ Subnet: '10.0.0.0/24', Gateway: '10.0.0.1' }] },
      Options: { 'com.docker.network.driver.overlay.vxlanid_list': '4096' } }, node)
  }
})

lab.test('E14 to E17: rules set a mark, and the mark names the service', async t => {
  for (const node of lab.nodes) {
    const rules = await lab.tapmesh(node, 'lb', 'rules')
    const [, mark] = /^published +ingress +\* +tcp +8080 +(0x10[01]) +web/m.exec(rules)!
    t.match(rules, new RegExp(`^vip +ingress +10\\.0\\.0\\.5 +tcp,udp +all +${mark} +web`, 'm'))
    const list = await lab.tapmesh(node, 'lb', 'ls')
    const backend = '\\n  -> 10\\.0\\.0\\.[67]:0 +Masq +1 .*'
    t.match(list, new RegExp(`^FWM  ${Number(mark)} rr(${backend}){2}`, 'm'))
  }
  const list = await lab.tapmesh('node2', 'service', 'ls')
  t.match(list, /web .*\*:8080->80\/tcp/)
  t.match(await lab.tapmesh('node1', 'network', 'ls'), /ingress +overlay +swarm/)
})

lab.test('E3, E4: a task has its network, the way out and the ingress network', async t => {
  for (const task of await untilRunning(lab, 'node1', 'web', 2)) {
    const links = await linksOf(lab, await placeOf(lab, task))
    const seen = new Map(links.map(({ ifname, address, mtu, addr_info: addresses }) =>
      [ifname, { address, mtu, ip: addresses.find(({ family }) => family === 'inet')!.local }]))
    t.same([...seen.keys()].sort(), ['eth0', 'eth1', 'eth2', 'lo'])
    t.match(seen.get('eth0'), { ip: /^10\.0\.1\./, mtu: 1450, address: /^02:42:0a:00:01:/ })
    t.match(seen.get('eth1'), { ip: /^172\.18\.0\./, mtu: 1500, address: /^02:42:ac:12:00:/ })
    t.match(seen.get('eth2'), { ip: /^10\.0\.0\.[67]$/, mtu: 1450,
      address: /^02:42:0a:00:00:0[67]$/ })
  }
})

lab.test('E5, E6: a route and a stateless table for the ports, and no routing rule', async t => {
  for (const node of lab.nodes) {
    for (const flag of ['-4', '-6'] as const) {
      t.same(await steeredPorts(lab, node, flag), ['8080/tcp'])
      t.match(await lab.out(node, 'ip', flag, 'rule'), /^0:\s+from all lookup local\s*\n32766:/)
    }
    t.match(await lab.out(node, 'ip', 'route', 'show', 'table', 'local'), /^0\.0\.0\.0\/8 dev tm-ingress /m)
    t.equal(await lab.sh(node, 'cat /proc/sys/net/ipv4/ip_forward'), '0\n')
    t.match(await lab.tapmesh(node, 'host', 'plan'),
      /^published ports\n[^]*8080\/tcp is routed\n  table +ip tapmesh_ports\n[^]*The host matches the plan/m)
    const filter = await lab.out(node, 'nft', 'list', 'ruleset')
    t.notMatch(filter, /dnat|redirect/)
    const hasTask = (await lab.client(node).tasks()).length > 0
    if (hasTask) t.match(filter, /ip saddr 172\.18\.0\.0\/16 .*masquerade/)
    const others = [...filter.matchAll(/^table (.+) \{$/gm)].filter(([, name]) =>
      !/^(?:ip tapmesh|ip6? tapmesh_(?:forward|ports)|inet tapmesh_cluster)$/.test(name!))
    t.same(others, [])
  }
})

lab.test('E8, E10: no bridge and no hidden namespace, but one of each task', async t => {
  for (const node of lab.nodes) {
    const tasks = await lab.client(node).tasks()
    const spaces = (await lab.out(node, 'ip', 'netns')).trim().split('\n').filter(Boolean)
      .map(line => line.split(' ')[0])
    t.same(spaces.sort(), tasks.map(({ netns }) => netns).sort())
    const names = async (...type: string[]) => (JSON.parse(await lab.out(node, 'ip', '-j', 'link',
      'show', 'type', ...type) || '[]') as { ifname?: string }[]).flatMap(one => one.ifname ?? [])
    t.same(await names('bridge'), [])
    t.same((await names('veth')).filter(name => name.startsWith('tmg')).sort(),
      tasks.map(({ wayOut }) => wayOut!.device).sort())
  }
})

lab.test('E11, E12, E13: what a node has in the ingress network', async t => {
  const leases = (await rowsOf(lab, 'node1', 'lease')).map(({ key, value }) =>
    [key.split('/')[1], (value as { address: string }).address] as const)
  const given = (kind: string) => leases.filter(([one, address]) => one === kind
    && address.startsWith('10.0.0.')).map(([, address]) => address).sort()
  const own = await Promise.all(lab.nodes.map(node => ingressAddressOf(lab, node)))
  t.same(own.toSorted(), given('node'))
  t.same(given('vip'), ['10.0.0.5'])
  for (const node of lab.nodes) {
    const [link] = await linksOf(lab, node, 'show', 'dev', 'tm-ingress')
    t.match(link, { mtu: 1450, address: /^02:42:0a:00:00:0[234]$/ })
    t.strictSame(link!.addr_info.map(({ local }) => local), ['127.0.16.0'],
      'the kernel has none of these addresses')
    t.match(await lab.tapmesh(node, 'lb', 'rules', '--filter', 'network=ingress'), '10.0.0.5')
  }
  const [task] = await untilRunning(lab, 'node1', 'web', 2)
  const where = await placeOf(lab, task!)
  t.match(await lab.out(where, 'ip', 'route'), /^default via 172\.18\.0\.1 dev eth1/m)
  t.match(await lab.out(where, 'ip', 'rule'), /^99:\s+from 10\.0\.0\.[67] lookup 4096/m)
  const answers = await lab.out(where, 'ip', 'route', 'show', 'table', '4096')
  t.match(answers, /^default via 10\.0\.0\.1 dev eth2/m)
  t.match(answers, /^10\.0\.0\.0\/24 dev eth2/m)
})

lab.test('D11: three calls to one node reach three tasks, and many are even', async t => {
  await lab.client('node1').updateService('web', { replicas: TASKS })
  await untilStable(lab, 'web', TASKS, 80)
  await untilLed(lab, 'web', TASKS)
  for (const { host, name, ofNode } of FAMILIES) {
    const url = `http://${host(ofNode('node2'))}:8080/`
    const three = fieldsOf(await curl(lab, 'client', '--http1.0', `${url}?[1-3]`), 'Hostname')
    t.equal(new Set(three).size, 3, three.join(', '))
    const many = await curl(lab, 'client', '--http1.0', `${url}?[1-${CONNECTIONS}]`)
    checkEven(t, fieldsOf(many, 'Hostname'), `from outside, over ${name}`)
  }
})

lab.test('the host itself is answered, by each of its addresses', async t => {
  for (const node of lab.nodes) for (const { host, loopback, ofNode, version } of FAMILIES) {
    for (const address of [loopback, ofNode(node), version === 4 ? '10.0.2.15' : 'fd00:2::15']) {
      const text = await curl(lab, node, '--http1.0', `http://${host(address)}:8080/?[1-3]`)
      t.equal(new Set(fieldsOf(text, 'Hostname')).size, TASKS, `${node} by ${address}`)
    }
    t.match(await curl(lab, node, `http://${host(ofNode('node1'))}:8080/`), /^RemoteAddr: 10\.0\.0\./m)
  }
})

lab.test('datagrams are answered, too, from everywhere', async t => {
  await publish(lab, { name: 'names', replicas: 2, command: UDP_SERVER, ports: [
    { published: 5353, target: 53, protocol: 'udp' }, { published: 5354, target: 53, protocol: 'udp', family: 'ipv4' }] })
  await untilPublished6(lab, 5353, 'udp')
  for (const node of lab.nodes) for (const { host, loopback, ofNode } of FAMILIES) {
    const target = `${host(ofNode(node))}:5353`
    const names = [await ask(lab, 'client', target), await ask(lab, 'client', target),
      await ask(lab, node, `${host(loopback)}:5353`)]
    t.ok(names.every(name => /^[0-9a-f]{12}$/.test(name)), `${target}: ${names.join(', ')}`)
    t.not(names[0], names[1])
  }
  t.equal(await ask(lab, 'node1', '[::1]:5354'), 'Connection refused', 'a client of an IPv4-only port can try IPv4 at once')
  await undeploy(lab, 'names')
})
