// Creating floating addresses, publishing ports on them, what the diagnostics show, and holders that cannot serve.
import { writeFileSync } from 'node:fs'
import { askJson } from '../../src/api/http-client.ts'
import { untilEqual } from '../harness/cluster.ts'
import { WHOAMI } from '../harness/deploy.ts'
import { useLab } from '../harness/lab.ts'
import { DEADLINE_MS, until } from '../harness/wait.ts'
import { ask, UDP_SERVER } from './ingress-lab.ts'

const [FIRST, SECOND, SIXTH] = ['192.168.56.10', '192.168.56.20', 'fd00:56::10']

const lab = useLab({ nodes: 3, peers: 'cluster', ipv6: true, timers: { failureDetectionMultiplier: 3 },
  needs: { tools: ['curl', 'perl', 'nft'] } })

const tapmesh = (...words: string[]) => lab.run('node1', 'tapmesh', ...words)
const holderOf = async (address: string): Promise<string> =>
  (await lab.client('node1').floatingAddress(address)).node!.name
const get = (from: string, place: string) => lab.run(from, 'curl', '-sSg', '-m', '5', `http://${place}/`)
const untilPage = (from: string, place: string, hostname: string) =>
  until(`${place} leads from ${from} to ${hostname}`,
    async () => (await get(from, place)).stdout.includes(`Hostname: ${hostname}\n`))
const findings = async (): Promise<string[]> =>
  (await lab.client('node1').doctor()).checks.find(({ name }) => name === 'floating-addresses').findings.map((
    { text },
  ) => text)

lab.test('an address that is in use, or in no subnet of a node, is refused', async t => {
  await lab.out('node3', 'ip', 'address', 'add', '192.168.56.33/24', 'dev', 'eth1')
  const refusals = {
    '192.168.56.1': 'the host with MAC 08:00:27:00:56:01 uses it',
    'fd00:56::1': 'the host with MAC 08:00:27:00:56:01 uses it',
    '192.168.56.12': 'it is the address of node2',
    '192.168.56.33': /node3 has it as an address of eth1|08:00:27:00:56:13 uses/,
    '192.168.56.255': 'that address is reserved',
    '192.168.57.10': 'no node has an Ethernet interface in its subnet',
    '172.18.0.77': 'no node has an Ethernet interface in its subnet',
  }
  for (const [address, stderr] of Object.entries(refusals))
    t.match(await tapmesh('address', 'create', address), { code: 1, stderr }, address)
  for (const text of ['web', `${FIRST}/24`, '127.0.0.9', '224.0.0.18', 'fe80::10']) {
    t.match(await tapmesh('address', 'create', text), { code: 2, stderr: `"${text}"` }, text)
  }
  const constraints = Array.from({ length: 17 }, (_, n) => `--constraint=node.labels.a!=${n}`)
  t.match(await tapmesh('address', 'create', ...constraints, FIRST), { code: 1, stderr: 'can have 16 constraints' })
  t.same(await lab.client('node1').floatingAddresses(), [])
})

lab.test('an address in a subnet that each node has for itself gets a warning', async t => {
  t.match(await tapmesh('address', 'create', '10.0.2.50'), { code: 0, stderr: 'gets no response for it' })
  await lab.tapmesh('node1', 'address', 'rm', '10.0.2.50')
})

lab.test('two services have one port on different addresses', async t => {
  for (const address of [FIRST, SECOND, 'FD00:56:0::10']) {
    t.match(await tapmesh('address', 'create', address), { code: 0, stderr: /^$/ }, address)
  }
  await lab.tapmesh('node1', 'service', 'create', '-q', '--name', 'one', '--hostname', 'one', '-p', `${FIRST}:443:80`,
    '-p',
    `[${SIXTH}]:443:80`, '-p', '8080:80', '--', ...WHOAMI)
  writeFileSync(lab.path('node1', '/run/stack.yml'),
    JSON.stringify({ services: { two: { command: WHOAMI, hostname: 'two', ports: [`${SECOND}:443:80`] } } }))
  t.match(await tapmesh('stack', 'deploy', '-c', '/run/stack.yml', 'app'), { code: 0, stderr: /^(?!.*warning)/s })
  await lab.client('node1').runTask({ name: 'inside',
    networks: [{ network: (await lab.client('node1').createNetwork({ name: 'net' })).id }] })
  for (const from of ['client', ...lab.nodes, 'node1/inside']) {
    await untilPage(from, `${FIRST}:443`, 'one')
    await untilPage(from, `${SECOND}:443`, 'two')
    await untilPage(from, `${SECOND}:8080`, 'one')
  }
  for (const from of ['client', ...lab.nodes]) await untilPage(from, `[${SIXTH}]:443`, 'one')
  t.match(await get('client', '192.168.56.11:443'), { code: 7 })
  t.match(await lab.tapmesh('node2', 'address', 'ls'),
    /192\.168\.56\.10 +node\d +one\n192\.168\.56\.20 +node\d +app_two\nfd00:56::10 /)
  t.match(await tapmesh('address', 'rm', SECOND), { code: 1,
    stderr: 'services publish ports on floating address 192.168.56.20: app_two' })
})

lab.test('a UDP reply comes from the address', async t => {
  await lab.tapmesh('node1', 'service', 'create', '-q', '--name', 'udp', '--hostname', 'udp', '-p',
    `${FIRST}:53:53/udp`, '--', ...UDP_SERVER)
  await untilEqual(lab)
  t.ok(await until('a reply', async () => await ask(lab, 'client', `${FIRST}:53`) === 'udp'))
})

lab.test('the host does not use the address for its own connections', async t => {
  for (const [address, client] of [[FIRST, '192.168.56.1'], [SIXTH, 'fd00:56::1']] as const) {
    t.notMatch(await lab.out(await holderOf(address), 'ip', 'route', 'get', client), `src ${address} `)
  }
})

lab.test('a Docker client chooses the address with a label', async t => {
  const docker = (method: 'GET' | 'POST', path: string, body?: object) =>
    askJson(lab.path('node1', '/run/tapmesh/docker.sock'), { method, path: `/v1.44/${path}`, body,
      timeoutMs: DEADLINE_MS })
  const bindings = async () => (await lab.client('node1').service('docker')).spec.ports.map(({ hostIp }) => hostIp)
  const update = async (Labels: object) => {
    const { Spec, Version } = await docker('GET', 'services/docker')
    await docker('POST', `services/docker/update?version=${Version.Index}`, { ...Spec, Labels })
  }
  await lab.tapmesh('node1', 'service', 'create', '-q', '--name', 'docker', '--hostname', 'docker', '-p', '8443:80',
    '--', ...WHOAMI)
  await update({ 'tapmesh.published-addresses': `${FIRST},${SIXTH}` })
  t.same(await bindings(), [FIRST, SIXTH])
  await untilPage('client', `${FIRST}:8443`, 'docker')
  await update({ 'tapmesh.published-addresses': SECOND })
  t.same(await bindings(), [SECOND])
  await untilPage('client', `${SECOND}:8443`, 'docker')
  await lab.tapmesh('node1', 'service', 'update', '-q', '--label-add', `tapmesh.published-addresses=${FIRST}`, 'docker')
  t.same(await bindings(), [FIRST])
  await update({})
  t.same(await bindings(), [undefined])
})

lab.test('trace, host plan and the metrics show the holder', async t => {
  const holder = await holderOf(FIRST)
  t.match(await lab.tapmesh('node1', 'trace', '--what-if', `tcp 192.168.56.1 > ${FIRST}:443`),
    `${holder}   192.168.56.1 sends to port 443 of the floating address ${FIRST}, published by service one`)
  for (const node of lab.nodes) {
    const plan = await lab.tapmesh(node, 'host', 'plan')
    t.equal(plan.includes(`address   ${FIRST} dev eth1`), node === holder, node)
    t.match(await lab.client(node).metrics(),
      `tapmesh_floating_address_held{address="${FIRST}"} ${Number(node === holder)}\n`)
  }
  t.same(await findings(), [])
})

lab.test('the holder restores a deleted address and flushed rules', async t => {
  const holder = await holderOf(FIRST)
  await lab.sh(holder, `ip address del ${FIRST}/32 dev eth1; nft flush ruleset`)
  await untilPage('client', `${FIRST}:443`, 'one')
  t.equal(await holderOf(FIRST), holder)
})

lab.test('a holder whose MAC changes announces the address again', async t => {
  const [holder, mac] = [await holderOf(FIRST), '08:00:27:00:99:99']
  const before = (await lab.out(holder, 'cat', '/sys/class/net/eth1/address')).trim()
  const isKnown = (one: string) => async () => (await lab.out('client', 'ip', 'neighbor', 'show', FIRST)).includes(one)
  await lab.out(holder, 'ip', 'link', 'set', 'dev', 'eth1', 'address', mac)
  // Sooner than the announcement of each minute.
  t.ok(await until('the client has the new MAC', isKnown(mac), DEADLINE_MS / 4))
  await lab.out(holder, 'ip', 'link', 'set', 'dev', 'eth1', 'address', before)
  await until('the client has the former MAC', isKnown(before))
})

lab.test('constraints move the address, and doctor explains what limits it', async t => {
  const other = await holderOf(FIRST) === 'node2' ? 'node3' : 'node2'
  t.match(await tapmesh('address', 'update', '--constraint-add', `node.hostname==${other}`, FIRST),
    { code: 0, stderr: `warning: floating address ${FIRST} is on ${other}, and no other node could take it over` })
  await untilPage('client', `${FIRST}:443`, 'one')
  await lab.client('node1').updateNode(other, { availability: 'drain' })
  await untilEqual(lab)
  // Only the holder of an address probes for other hosts.
  await until(`${SECOND} has left the drained node`,
    async () => ((await lab.client('node1').floatingAddress(SECOND)).node?.name ?? other) !== other)
  await lab.out('client', 'ip', 'address', 'add', `${SECOND}/32`, 'dev', 'eth1')
  t.match(await findings(), [`${FIRST} is on ${other}, and no other node could take it over`,
    `${SECOND} is not unique: the host with MAC 08:00:27:00:56:01`])
  await lab.out('client', 'ip', 'address', 'del', `${SECOND}/32`, 'dev', 'eth1')
  t.equal(await holderOf(FIRST), other, 'a drained node keeps an address that no other can take')
  t.match(await tapmesh('address', 'update', '--constraint-add', 'node.labels.edge==true', FIRST),
    { code: 0, stderr: `warning: no node can hold floating address ${FIRST}: ` })
  t.match(await tapmesh('trace', '--what-if', `tcp 192.168.56.1 > ${FIRST}:443`), { code: 1, stderr: 'no node holds' })
  await lab.client('node1').updateNode('node1', { labelsAdd: { edge: 'true' } })
  await lab.tapmesh('node1', 'address', 'update', '--constraint-rm', `node.hostname==${other}`, FIRST)
  t.equal(await holderOf(FIRST), 'node1')
})

lab.test('an older level cannot be held, and a removal leaves nothing on the hosts', async t => {
  await lab.tapmesh('node1', 'address', 'update', '--on-partition', 'continue', SECOND)
  t.match(await tapmesh('cluster', 'feature-level', '--max', '7'),
    { code: 1, stderr: `cannot return to feature level 7: ${SECOND};` })
  t.match(await tapmesh('cluster', 'feature-level', '--max', '4'), { code: 1, stderr: `tapmesh address rm ${FIRST} ` })
  await lab.tapmesh('node1', 'address', 'rm', '-f', FIRST, SECOND, SIXTH)
  for (const node of lab.nodes) {
    t.notMatch(await lab.out(node, 'ip', 'address'), /56\.[12]0\/|56::10\//, node)
    await until(`${node} has no rule for them`,
      async () => !(await lab.out(node, 'nft', 'list', 'ruleset')).includes('floating'))
  }
})

/** Creates or moves it, and keeps it there until unpin(). */
async function pin(node: string, address: string): Promise<void> {
  const api = lab.client('node1')
  const constraints = [`node.hostname==${node}`]
  if ((await api.floatingAddresses()).every(one => one.address !== address))
    await api.createFloatingAddress({ address, constraints })
  else await api.updateFloatingAddress(address, { constraintsAdd: constraints })
  await until(`${node} holds ${address}`, async () => (await api.floatingAddress(address)).node?.name === node)
}
const unpin = (node: string, address: string) =>
  lab.client('node1').updateFloatingAddress(address, { constraintsRemove: [`node.hostname==${node}`] })
const untilMovedFrom = (node: string, address: string) =>
  until(`${address} has left ${node}`,
    async () => ((await lab.client('node1').floatingAddress(address)).node?.name ?? node) !== node)
const untilFinding = (text: string) =>
  until(`doctor reports "${text}"`, async () => (await findings()).some(one => one.includes(text)))

lab.test('the address leaves a holder whose task in host mode has failed', async t => {
  const api = lab.client('node1')
  for (const { name } of await api.services()) await api.removeService(name)
  for (const node of lab.nodes) await api.updateNode(node, { availability: 'active' })
  await pin('node2', FIRST)
  await lab.tapmesh('node1', 'service', 'create', '-q', '--name', 'proxy', '--hostname', 'proxy', '--mode', 'global',
    '--restart-condition', 'none', '-p', `published=91,target=80,host_ip=${FIRST},mode=host`, '--', ...WHOAMI)
  await unpin('node2', FIRST)
  await untilPage('client', `${FIRST}:91`, 'proxy')
  const holder = await holderOf(FIRST)
  await lab.tapmesh(holder, 'kill',
    (await lab.client(holder).tasks()).find(({ name }) => name.startsWith('proxy.'))!.id)
  await untilMovedFrom(holder, FIRST)
  await untilPage('client', `${FIRST}:91`, 'proxy')

  await pin(holder, FIRST)
  await untilFinding(`${FIRST} is on ${holder}, which has no ready task of service proxy`)
  for (const node of lab.nodes) {
    await until(`${node} knows the holder's problem`,
      async () => (await lab.client(node).floatingAddress(FIRST)).problems.length > 0)
  }
  t.match(await lab.tapmesh('node3', 'address', 'ls'), /proxy +has no ready task for a port in host mode$/m)
  await api.removeService('proxy')
  await unpin(holder, FIRST)
})

lab.test('the address leaves a holder whose tunnels are blocked', async t => {
  await lab.tapmesh('node1', 'service', 'create', '-q', '--name', 'far', '--hostname', 'far', '--constraint',
    'node.hostname==node1', '-p', 'published=92,target=80', '--', ...WHOAMI)
  await pin('node2', FIRST)
  await unpin('node2', FIRST)
  await untilPage('client', `${FIRST}:92`, 'far')
  await lab.out('node2', 'nft',
    'add table inet cut; add chain inet cut in { type filter hook input priority 0; }; add rule inet cut in udp dport 4789 drop')
  await untilPage('client', `${FIRST}:92`, 'far')
  await untilMovedFrom('node2', FIRST)
  t.match(await lab.log('node2'), 'reaches no task of service far, because of closed tunnels to node1')
  await lab.out('node2', 'nft', 'delete table inet cut')
  await lab.client('node1').removeFloatingAddress(FIRST)
})

// The client is the switch of a second LAN, and VXLAN devices are its cables. IPv6 is configured as by DHCPv6.
lab.test('addresses leave a holder whose switch port is silent, and doctor reports that node', async t => {
  const addresses = ['192.168.77.20', 'fd00:77::20']
  await lab.sh('client',
    `set -e; ip link add name front up type bridge mcast_snooping 0; ip address add 192.168.77.1/24 dev front
    for n in 1 2 3; do ip link add name port$n up master front type vxlan id 7$n remote 192.168.56.1$n dstport 8472; done`)
  for (const n of [1, 2, 3]) {
    await lab.sh(`node${n}`, `set -e; ip link add name eth2 up type vxlan id 7${n} remote 192.168.56.1 dstport 8472
      echo 0 > /proc/sys/net/ipv6/conf/eth2/disable_ipv6; ip address add 192.168.77.1${n}/24 dev eth2
      ip address add fd00:77::1${n}/128 dev eth2 nodad; ip route add fd00:77::/64 dev eth2`)
  }
  for (const address of addresses) {
    await pin('node3', address)
    await unpin('node3', address)
  }
  await untilPage('client', `${addresses[0]}:92`, 'far')
  await lab.out('client', 'ip', 'link', 'set', 'dev', 'port3', 'nomaster')
  for (const address of addresses) {
    await untilMovedFrom('node3', address)
    await untilFinding(`${address} could not be served by node3, which gets no response from the other nodes on eth2`)
  }
  await untilPage('client', `${addresses[0]}:92`, 'far')
  await lab.out('client', 'ip', 'link', 'set', 'dev', 'port3', 'master', 'front')
  t.ok(await until('no node is cut off', async () => (await findings()).every(text => !text.includes('no response'))))
})
