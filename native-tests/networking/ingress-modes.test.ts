// Published ports beyond the defaults: preserved sources, mode "host", long datagrams, port conflicts and HAProxy.
// job: dns-and-ingress 3
import { rowsOf } from '../harness/cluster.ts'
import { undeploy, WHOAMI } from '../harness/deploy.ts'
import { useLab } from '../harness/lab.ts'
import { placeOf, untilSteered } from '../harness/services.ts'
import { curl } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'
import { fieldsOf } from './balancing.ts'
import { untilStable } from './converged.ts'
import { addressOf, ask, HOLDER, ingressAddressOf, publish, UDP_SERVER, untilPublished, WEB } from './ingress-lab.ts'

const lab = useLab({ nodes: 3, peers: 'cluster', timers: { reconcileSeconds: 3 },
  needs: { rawSocket: true, tools: ['curl', 'perl', 'ip', 'ss', 'sysctl', 'haproxy'] } })

lab.test('datagrams get replies from a server that listens on all addresses, whatever their length', async t => {
  // As ufw sets it: a packet must come by the device that leads to its sender.
  for (const node of lab.nodes) await lab.sh(node, 'sysctl -qw net.ipv4.conf.all.rp_filter=1')
  await publish(lab, { name: 'lengths', replicas: 2, command: UDP_SERVER, ports: [
    { published: 5353, target: 53, protocol: 'udp' },
    { published: 5354, target: 53, protocol: 'udp', source: 'preserve' },
    { published: 5355, target: 5301, protocol: 'udp' },
  ] })
  for (const node of lab.nodes) {
    for (const port of [5353, 5354]) {
      for (const octets of [100, 3000, 20_000]) {
        const answer = await ask(lab, 'client', `${addressOf(node)}:${port}`, String(octets))
        t.equal(answer.length, octets, `${node}:${port}`)
      }
    }
    t.equal(await ask(lab, 'client', `${addressOf(node)}:5355`), 'Connection refused', node)
  }
  for (const node of lab.nodes) await lab.sh(node, 'sysctl -qw net.ipv4.conf.all.rp_filter=0')
  await undeploy(lab, 'lengths')
})

lab.test('a task sees its client where that is asked for, from every node', async t => {
  await lab.tapmesh('node1', 'service', 'create', '-d', '--name', 'keep', '--replicas', '2', '--publish',
    'published=8081,target=80,source=preserve', '--', ...WHOAMI)
  const tasks = await untilStable(lab, 'keep', 2, 80)
  await untilPublished(lab, 'keep', 2, [{ published: 8081 }])
  const [place] = await Promise.all(tasks.map(task => placeOf(lab, task)))
  await lab.sh(place!, 'sysctl -qw net.ipv6.conf.all.disable_ipv6=1; ip rule del pref 99')
  await until('a task without IPv6 has its rule again', async () =>
    (await lab.out(place!, 'ip', 'rule', 'show', 'pref', '99')).includes('lookup 4096'))
  for (const node of lab.nodes) {
    const text = await curl(lab, 'client', '--http1.0', `http://${addressOf(node)}:8081/?[1-4]`)
    t.equal(new Set(fieldsOf(text, 'Hostname')).size, 2, node)
    const seen = fieldsOf(text, 'RemoteAddr').map(one => one.split(':')[0])
    t.strictSame(seen, Array(4).fill('192.168.56.1'), node)
    const own = await curl(lab, node, '--http1.0', `http://${addressOf(node)}:8081/?[1-2]`)
    t.ok(fieldsOf(own, 'RemoteAddr').every(one => one.startsWith(`${addressOf(node)}:`)), own)
    const loop = await curl(lab, node, '--http1.0', 'http://127.0.0.1:8081/?[1-2]')
    t.ok(fieldsOf(loop, 'RemoteAddr').every(one => one.startsWith('10.0.0.')), loop)
  }
  await undeploy(lab, 'keep')
})

lab.test('a port of mode host is that of nodes with a task, straight to it', async t => {
  await lab.tapmesh('node1', 'service', 'create', '-d', '--name', 'onhost', '--publish',
    'mode=host,published=8085,target=80', '--', ...WHOAMI)
  const [task] = await untilStable(lab, 'onhost', 1, 80)
  const place = task!.node!.name
  await untilSteered(lab, place, 8085)
  await until(`${place} has the task as a backend`, async () => (await lab.client(place).balanced())
    .some(({ backends, service }) => service === 'onhost' && backends.some(({ weight }) => weight > 0)))
  const text = await curl(lab, 'client', `http://${addressOf(place)}:8085/`)
  t.match(text, /^RemoteAddr: 192\.168\.56\.1:/m)
  for (const node of lab.nodes.filter(one => one !== place)) {
    const { code } = await lab.run('client', 'curl', '-s', '--max-time', '60', `http://${addressOf(node)}:8085/`)
    t.equal(code, 7, `${node} refuses`)
  }
  t.match(await lab.tapmesh('node1', 'service', 'ps', 'onhost'), /\*:8085->80\/tcp/)
  await undeploy(lab, 'onhost')
})

lab.test('tasks meet nodes in that network, and not each other', async t => {
  await publish(lab, WEB)
  const [task] = await publish(lab, { name: 'other', ports: [{ published: 8086, target: 80 }], command: WHOAMI })
  const from = await placeOf(lab, task!)
  const { backends, vip } = (await lab.client('node1').balanced()).find(({ service }) => service === 'web')!
  const targets = [...backends.map(({ address }) => `${address}:80`), `${await ingressAddressOf(lab, 'node1')}:8080`,
    `${vip}:8080`]
  await Promise.all(targets.map(async target => {
    const { code } = await lab.run(from, 'curl', '-s', '--connect-timeout', '1', `http://${target}/`)
    t.equal(code, 28, `${target} does not answer`)
  }))
  await undeploy(lab, 'other')
})

lab.test('a published port is no program\'s, and one of a program is not published', async t => {
  lab.start('node3', 'perl', '-e', HOLDER, '8091')
  for (const node of lab.nodes) {
    const { code, stderr } = await lab.run(node, 'perl', '-e', HOLDER, '8080')
    t.not(code, 0)
    t.match(stderr, /taken: Address already in use/)
  }
  const holder = lab.start('node1', 'perl', '-e', HOLDER, '8090')
  await until('a program has port 8090', () => holder.stdout.includes('open'))
  const refused = await lab.run('node1', 'tapmesh', 'service', 'create', '-d', '--name', 'late',
    '-p', '8090:80', '--', 'sleep', '600')
  t.equal(refused.code, 1)
  t.match(refused.stderr, /port 8090\/tcp is in use on node1 by perl \(pid \d+\)/)
  await until('node1 knows what node3 has', async () =>
    JSON.stringify(await rowsOf(lab, 'node1', 'ports')).includes('"port":8091'))
  const elsewhere = await lab.run('node1', 'tapmesh', 'service', 'create', '-d', '--name', 'late',
    '-p', '8091:80', '--', 'sleep', '600')
  t.equal(elsewhere.code, 1)
  t.match(elsewhere.stderr, /port 8091\/tcp is in use on node3 by perl \(pid \d+\)/)
  t.same((await lab.client('node1').services()).filter(({ name }) => name === 'late'), [])
  await holder.stop()
})

lab.test('E19: HAProxy before all nodes finds them up, and its requests reach tasks', async t => {
  // The interval is also the connect timeout of a check. The first checks run at once.
  const servers = lab.nodes.map(node =>
    `  server ${node} ${addressOf(node)}:8080 check inter 1m`).join('\n')
  await lab.sh('client', `cat > /run/haproxy.cfg <<'END'
global
  max-spread-checks 1ms
defaults
  mode http
  timeout connect 1m
  timeout check 1m
  timeout client 1m
  timeout server 1m
frontend in
  bind *:80
  stats uri /haproxy?stats
  option forwardfor except 127.0.0.0/8
  default_backend nodes
backend nodes
  balance roundrobin
${servers}
END`)
  const proxy = lab.start('client', 'haproxy', '-db', '-f', '/run/haproxy.cfg')
  const states = async () => (await curl(lab, 'client', 'http://127.0.0.1/haproxy?stats;csv'))
    .split('\n').map(line => line.split(',')).filter(([name]) => name === 'nodes')
    .filter(([, server]) => server?.startsWith('node')).map(fields => fields[17])
  await until('HAProxy has three servers up', async () => {
    const { code } = await lab.run('client', 'curl', '-s', 'http://127.0.0.1/haproxy?stats;csv')
    return code === 0 && (await states()).join() === 'UP,UP,UP'
  })
  const text = await curl(lab, 'client', '--http1.0', `http://192.168.56.1/?[1-30]`)
  t.equal(fieldsOf(text, 'Hostname').length, 30)
  t.equal(new Set(fieldsOf(text, 'RemoteAddr').map(one => one.split(':')[0])).size, 3,
    'each node was asked')
  t.match(text, /^X-Forwarded-For: 192\.168\.56\.1$/mi)
  t.strictSame(await states(), ['UP', 'UP', 'UP'])
  await proxy.stop()
})
