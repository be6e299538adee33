// Routed pods without Kubernetes: plain namespaces, NAT rules like those of kube-proxy, strict rp_filter, and hosts
// that are not routers.
// job: host-access
import { useLab } from '../harness/lab.ts'
import { curl, untilListens, untilReached } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'
import { INET, isEchoed } from './egress-lab.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', timers: { reconcileSeconds: 3 },
  needs: { tools: ['curl', 'dig', 'ping', 'python3', 'ip', 'ss', 'nft', 'sysctl'] } })
const [ONE, NEAR, FAR, TASK] = ['10.244.1.1', '10.244.1.2', '10.244.2.1', '10.244.3.1']
const NODE1 = '192.168.56.11'
const LARGE_BYTES = 1 << 21
/** Responds with the client's address, or with a large body. */
const SERVER = `
import http.server, socketserver
class Handler(http.server.BaseHTTPRequestHandler):
  def do_GET(self):
    self.send_response(200)
    self.end_headers()
    self.wfile.write(bytes(${LARGE_BYTES}) if self.path == '/large' else self.client_address[0].encode())
socketserver.ThreadingTCPServer(('', 80), Handler).serve_forever()`
/** Service addresses end in 1, 2 and 3, and node ports likewise. Node ports and hairpin traffic are masqueraded. */
const PROXY = `table ip proxy {
  chain services {
    ip daddr . ip saddr { 10.96.0.1 . ${ONE}, 10.96.0.2 . ${NEAR} } meta mark set meta mark | 0x4000
    ip daddr 10.96.0.0/24 dnat to ip daddr map { 10.96.0.1 : ${ONE}, 10.96.0.2 : ${NEAR}, 10.96.0.3 : ${FAR} }
    fib daddr type local tcp dport 31002 meta mark set meta mark | 0x4000 dnat to ${NEAR}:80
    fib daddr type local tcp dport 31003 meta mark set meta mark | 0x4000 dnat to ${FAR}:80
    fib daddr type local tcp dport 8080 dnat to ${NEAR}:80
  }
  chain prerouting { type nat hook prerouting priority -100; jump services; }
  chain output { type nat hook output priority -100; jump services; }
  chain postrouting { type nat hook postrouting priority 100; meta mark & 0x4000 != 0 masquerade; }
}`
const COUNTER = 'table ip seen { chain in { type filter hook input priority 0; udp dport 9 counter; }; }'
const LEFT = '{ ip -o link; ip rule; } | grep -E " tm[rt][0-9a-f]{12}|^100[01]:" || true'

const hosts = new Map<string, string>()
const seenBy = (where: string, target: string) => curl(lab, where, `http://${target}/`)

async function addPod(node: string, name: string, network: string, address?: string, labels = {}) {
  await lab.out(node, 'ip', 'netns', 'add', name)
  return lab.client(node).runTask({ name, netns: `/run/netns/${name}`, routed: true, remove: true, labels,
    networks: [{ network, address }] })
}

lab.test('pods need a network that is exposed, and keep it so', async t => {
  const client = lab.client('node1')
  await client.createNetwork({ name: 'pods', subnet: '10.244.0.0/16' })
  await t.rejects(addPod('node1', 'early', 'pods'), /run `tapmesh network expose pods`/)
  await until('node2 has it', async () => (await lab.client('node2').networks()).some(one => one.name === 'pods'))
  for (const node of lab.nodes) {
    await lab.sh(node, `sysctl -qw net.ipv4.conf.all.rp_filter=1 net.ipv4.ip_forward=0; nft '${PROXY}'`)
    hosts.set(node, (await lab.client(node).exposeNetwork('pods')).exposure!.address!)
  }
  const pods = [['node1', 'one', ONE], ['node1', 'near', NEAR], ['node2', 'far', FAR]] as const
  for (const [node, name, address] of pods) {
    await addPod(node, name, 'pods', address)
    lab.start(`${node}/${name}`, 'python3', '-c', SERVER)
    await untilListens(lab, `${node}/${name}`, 80)
  }
  await lab.bareTask('node1', 'task', `pods,ip=${TASK}`)
  for (const target of [FAR, ...hosts.values()]) await untilReached(lab, 'node1/one', target)
  for (const target of [NEAR, TASK, ...hosts.values()]) await untilReached(lab, 'node2/far', target)
  await t.rejects(client.hideNetwork('pods'), /routed/)
  await t.rejects(client.disconnectTask('pods', 'one'), /exactly one tapmesh interface/)
})

lab.test('pods see the addresses of their clients, also through a service', async t => {
  for (const target of [NEAR, FAR, '10.96.0.2', '10.96.0.3', `${NODE1}:31003`]) {
    t.equal(await seenBy('node1/one', target), ONE, target)
  }
  t.equal(await seenBy('node1/task', NEAR), TASK)
  for (const target of [NEAR, FAR, '10.96.0.3']) t.equal(await seenBy('node1', target), hosts.get('node1'), target)
  t.equal(await seenBy('client', `${NODE1}:8080`), '192.168.56.1', 'host port')
  t.equal(await curl(lab, 'node1/one', '-o/dev/null', '-w%{size_download}', 'http://10.96.0.3/large'), `${LARGE_BYTES}`)
})

lab.test('hairpin traffic, node ports and egress work', async t => {
  t.not(await seenBy('node1/one', '10.96.0.1'), ONE)
  for (const port of [31002, 31003]) {
    t.match(await seenBy('client', `${NODE1}:${port}`), /^[\d.]+$/)
    t.match(await seenBy('node2/far', `${hosts.get('node1')}:${port}`), /^[\d.]+$/)
  }
  for (const target of [NODE1, '192.168.56.12', INET]) t.ok(await isEchoed(lab, 'node1/one', target), target)
  t.ok(await isEchoed(lab, 'node1/one', FAR, '-s4000'), 'fragments')
})

lab.test('pods reach VIPs and published ports', async t => {
  await lab.tapmesh('node1', 'service', 'create', '--name', 'web', '--network', 'pods', '--publish', '8081:80', '--',
    'python3', '-c', SERVER)
  for (const [where, address] of [['node1/one', ONE], ['node2/far', FAR]] as const) {
    const vip = await until('the name resolves', async () =>
      (await lab.run(where, 'dig', '+short', '@127.0.0.11', 'web')).stdout.match(/^10\.244\S+/)?.[0])
    const responds = (url: string) => until(`${url} responds`, async () =>
      (await lab.run(where, 'curl', '-s', url)).stdout || false)
    t.equal(await responds(`http://${vip}/`), address)
    t.match(await responds(`http://${NODE1}:8081/`), /^[\d.]+$/)
  }
  await lab.client('node1').removeService('web')
})

lab.test('spoofed packets, other networks and the LAN do not reach a pod', async t => {
  await lab.client('node1').createNetwork({ name: 'closed', internal: true })
  await lab.client('node1').exposeNetwork('closed')
  await addPod('node1', 'inner', 'closed')
  for (const where of ['node1/near', 'client']) {
    await lab.out(where, 'nft', COUNTER)
  }
  const send = (to: string) => `echo > /dev/udp/${to}/9`
  await lab.sh('node1/one', `ip address add 10.244.9.9/32 dev eth0; ip route add ${NEAR} via 10.244.0.1 src 10.244.9.9
    ${send(NEAR)}; ip route del ${NEAR}; ip address del 10.244.9.9/32 dev eth0`)
  await lab.sh('node1/inner', `${send(NEAR)}; ${send('192.168.56.1')}`)
  await lab.sh('client', `ip route add ${NEAR} via ${NODE1}; ${send(NEAR)}; ip route del ${NEAR}`)
  await lab.sh('node1/one', `${send(NEAR)}; ${send('192.168.56.1')}`)
  for (const where of ['node1/near', 'client']) {
    const packets = await until('the allowed packet arrives', async () =>
      /packets ([1-9]\d*)/.exec(await lab.out(where, 'nft', 'list', 'table', 'ip', 'seen'))?.[1])
    t.equal(packets, '1', where)
  }
})

lab.test('local traffic needs no daemon, and the next daemon repairs what is missing', async t => {
  const { device, tap } = (await lab.task('node1', 'one')).routed!
  for (const action of ['kill', 'stop'] as const) {
    await lab.daemon('node1', action)
    t.equal(await seenBy('node1', NEAR), hosts.get('node1'))
    t.equal(await seenBy('node1/one', '10.96.0.2'), ONE)
    await lab.sh('node1', action === 'kill' ? `ip link del dev ${tap}; ip rule del priority 1000`
      : `ip link del dev ${device}; ip netns del tm-one`)
    await lab.daemon('node1', 'start')
    await untilReached(lab, 'node2/far', ONE)
  }
  await lab.daemon('node1', 'planned-restart')
  t.equal(await seenBy('node1/one', '10.96.0.3'), ONE)
})

lab.test('the embedded DNS refuses a Kubernetes pod under an egress policy, also across restarts', async t => {
  const client = lab.client('node1')
  const value = { uid: 'u', workload: 'shut', labels: {}, ports: [], addresses: [] }
  const objects = [{ kind: 'namespace', key: 'shop', value: {} }, { kind: 'pod', key: 'shop/shut', value }]
  const time = new Date().toISOString()
  const policy = { kind: 'policy', key: 'shop/deny', value: { version: 1, createdAt: time, updatedAt: time, warnings: [],
    spec: { name: 'shop/deny', labels: {}, audit: false, egress: [],
      targets: [{ pods: { namespace: 'shop', namespaceLabels: [], labels: [] } }] } } }
  const statusIn = async (name: string) => /status: (\w+)/.exec(
    await lab.out(`node1/${name}`, 'dig', '+time=30', '@127.0.0.11', '-x', NEAR))?.[1]
  await client.updateKubernetes({ sequence: 0, changes: objects })
  await addPod('node1', 'shut', 'pods', undefined,
    { 'io.kubernetes.pod.namespace': 'shop', 'io.kubernetes.pod.name': 'shut' })
  t.equal(await statusIn('shut'), 'NOERROR')
  const open = { ...policy.value, spec: { ...policy.value.spec, name: 'shop/open', egress: [{ peers: [], ports: [] }] } }
  await client.updateKubernetes({ sequence: 0, changes: [...objects, policy, { ...policy, key: 'shop/open', value: open }] })
  t.equal(await statusIn('shut'), 'NOERROR', 'a rule allows all egress')
  await client.updateKubernetes({ sequence: 0, changes: [...objects, policy] })
  t.equal(await statusIn('shut'), 'REFUSED')
  for (const actions of [['planned-restart'], ['kill', 'start']] as const) {
    for (const action of actions) await lab.daemon('node1', action)
    t.equal(await until('the resolver responds', () => statusIn('shut').catch(() => false)), 'REFUSED', actions[0])
  }
  await until('other containers resolve names', async () => await statusIn('one').catch(() => '') === 'NOERROR')
  await client.removeTask('shut', true)
  await client.updateKubernetes({ sequence: 0, changes: [] })
})

lab.test('pods leave nothing behind', async t => {
  await lab.out('node1', 'ip', 'netns', 'del', 'inner')
  await until('the pod without a namespace is removed', async () =>
    (await lab.client('node1').tasks()).every(({ name }) => name !== 'inner'))
  for (const name of ['one', 'near']) await lab.client('node1').removeTask(name, true)
  t.equal(await lab.sh('node1', LEFT), '')
  t.notMatch(await lab.out('node1', 'ip', '-n', 'one', 'link'), 'eth0')
  await lab.out('node1', 'ip', 'rule', 'add', 'priority', '1001', 'iif', 'tmr0123456789ab', 'table', `${0x746d0001}`)
  await until('a rule without a task is removed', async () => await lab.sh('node1', LEFT) === '')
  await lab.client('node1').hideNetwork('pods')
  for (const node of lab.nodes) {
    await lab.sh(node, 'nft delete table ip proxy; sysctl -qw net.ipv4.conf.all.rp_filter=0')
  }
})
