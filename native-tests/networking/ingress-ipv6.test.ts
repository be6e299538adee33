// Published ports for IPv6 clients. node3 has no IPv4 address.
import { undeploy, WHOAMI } from '../harness/deploy.ts'
import { FAMILIES } from '../harness/families.ts'
import { useLab } from '../harness/lab.ts'
import { ADAPTIVE } from '../harness/request-load.ts'
import { placeOf } from '../harness/services.ts'
import { curl } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'
import { fieldsOf, TASKS } from './balancing.ts'
import { ask, publish, untilPublished6, WEB } from './ingress-lab.ts'
import { updateUnderLoad } from './rolling-update.ts'
import { narrowPath } from './narrow-path.ts'

const lab = useLab({ nodes: 3, peers: 'cluster', ipv6: '3', timers: { reconcileSeconds: 3 },
  needs: { rawSocket: true, tools: ['curl', 'perl', 'ip', 'ss', 'nft', 'nginx', 'sysctl'] } })
const IPV6 = FAMILIES[1]
const hostOf = (node: string): string => IPV6.host(IPV6.ofNode(node))
const CURL_REFUSED = 7
const LARGE_BYTES = 300_000

/** "listen 80" is IPv4 only. */
const NGINX = ['sh', '-c', `dir=$(mktemp -d); cd $dir; head -c ${LARGE_BYTES} /dev/zero >large; echo '
  daemon off; user root; pid pid; events {}
  http { access_log off; root .; client_body_temp_path t; proxy_temp_path t; fastcgi_temp_path t; uwsgi_temp_path t;
    scgi_temp_path t; server { listen 80; location = / { return 200 "Hostname: $hostname\\n"; } } }' >conf
  exec nginx -e stderr -p $dir -c conf`]

/** Replies on UDP port 53 with the sender's address. */
const UDP_MIRROR = `use IO::Socket::IP; my $s = IO::Socket::IP->new(Proto => "udp", LocalHost => "::", LocalPort => 53);
  while (defined $s->recv(my $word, 2000)) { $s->send($s->peerhost) }`

const request = async (from: string, target: string): Promise<number | null> =>
  (await lab.run(from, 'curl', '-sf', '--max-time', '5', `http://${target}/`)).code
const untilCode = (from: string, target: string, code: number): Promise<unknown> =>
  until(`curl to ${target} on ${from} exits with ${code}`, async () => await request(from, target) === code)

lab.test('an IPv6 client reaches an IPv4-only nginx on every node during a rolling update', async t => {
  const [task] = await publish(lab, { ...WEB, command: NGINX, stopSignal: 'SIGQUIT' })
  await untilPublished6(lab, 8080)
  t.equal(await lab.out(await placeOf(lab, task!), 'ss', '-6Hlt'), '')
  const { faults, hosts } = await updateUnderLoad(lab, ADAPTIVE, hostOf)
  t.same(faults, [])
  t.equal(Object.keys(hosts).length, 2 * TASKS)
})

lab.test('Packet Too Big reaches the task', async t => {
  const restore = await narrowPath(lab, 'node1', IPV6.client, 1300)
  t.equal((await curl(lab, 'client', `http://${hostOf('node1')}:8080/large`)).length, LARGE_BYTES)
  await restore()
})

lab.test('a port survives restarts of the daemon, and a stop removes its route', async t => {
  const setup = (): Promise<string> => lab.sh('node2', 'ip -6 rule; ip -6 route show table all | grep tm-ingress || :')
  const before = await setup()
  for (const restart of ['planned-restart', 'crash-restart'] as const) {
    await lab.daemon('node2', restart)
    await untilCode('node2', '[::1]:8080', 0)
    await untilCode('client', `${hostOf('node2')}:8080`, 0)
    t.equal(await setup(), before, restart)
  }
  await lab.daemon('node2', 'stop')
  t.match(await setup(), /^0:\s+from all lookup local\s*\n32766:\s+from all lookup main\s*$/)
  await lab.daemon('node2', 'start')
  await untilCode('node2', '[::1]:8080', 0)
})

lab.test('a port is open only on its address or family', async t => {
  await lab.tapmesh('node1', 'service', 'update', '-d', '--publish-add', '[::1]:8081:80', '--publish-add', '[::]:8082:80',
    '--publish-add', '0.0.0.0:8083:80', 'web')
  for (const target of ['[::1]:8081', `${hostOf('node1')}:8082`, '127.0.0.1:8083']) await untilCode('node1', target, 0)
  for (const target of [`${hostOf('node1')}:8081`, '127.0.0.1:8081', '127.0.0.1:8082', '[::1]:8083']) {
    t.equal(await request('node1', target), CURL_REFUSED, target)
  }
  await undeploy(lab, 'web')
})

lab.test('with source=preserve, a dual-stack task sees the address of an IPv6 client', async t => {
  await lab.client('node1').createNetwork({ name: 'dual', ipv6: true })
  const [task] = await publish(lab, { name: 'seen', networks: [{ network: 'dual' }], constraints: ['node.hostname==node2'],
    command: ['sh', '-c', `perl -e "$0" & exec ${WHOAMI.join(' ')}`, UDP_MIRROR],
    ports: [{ published: 8090, target: 80, source: 'preserve' }, { published: 53, target: 53, protocol: 'udp', source: 'preserve' }] })
  await untilPublished6(lab, 8090)
  for (const node of lab.nodes) {
    const text = await curl(lab, 'client', `http://${hostOf(node)}:8090/`)
    t.match(fieldsOf(text, 'RemoteAddr')[0], `[${IPV6.client}]:`, node)
    t.equal(await ask(lab, 'client', `${hostOf(node)}:53`), IPV6.client, node)
  }
  t.equal(await request('node1', '[::1]:8090'), 0)
  const { stderr } = await lab.run('node1', 'tapmesh', 'service', 'update', '-d', '--publish-add', 'host,8091:80', 'seen')
  t.match(stderr, /IPv6 clients of published port 8091\/tcp appear .* add source=preserve, or/)
  await untilCode('client', `${hostOf('node2')}:8091`, 0)
  t.equal(await request('client', `${hostOf('node1')}:8091`), CURL_REFUSED, 'host mode is only where the task runs')
  for (const node of ['node1', 'node2']) t.equal(await request(await placeOf(lab, task!), `${hostOf(node)}:8090`), 0, 'from a task')
})

lab.test('a translated client does not pass a policy by the address that it was given', async t => {
  const [kept, translated] = [`${hostOf('node2')}:8090`, `${hostOf('node2')}:8091`]
  await lab.tapmesh('node1', 'policy', 'create', 'inside', '--to', 'service=seen', '--from', 'cidr=10.0.0.0/8',
    '--from', `cidr=${IPV6.client}/128`)
  const denials = (): Promise<number> => lab.drops('node2', 'policy_ingress')
  await until('node2 has denied the client', async () => {
    t.not((await lab.run('client', 'curl', '-sm', '0.5', `http://${translated}/`)).code, 0)
    return await denials() > 0
  })
  t.equal(await request('client', kept), 0)
  await lab.tapmesh('node1', 'policy', 'rm', 'inside')
})

lab.test('a host that disables IPv6 logs it once, and keeps serving IPv4', async t => {
  await lab.out('node1', 'sysctl', '-w', 'net.ipv6.conf.all.disable_ipv6=1')
  const warnings = async (): Promise<number> => (await lab.log('node1')).split('over IPv6: IPv6 is disabled on this host').length - 1
  await until('node1 has logged the cause', async () => await warnings() > 0)
  await lab.tapmesh('node1', 'service', 'update', '-d', '--publish-add', '8092:80', 'seen')
  await untilCode('client', '192.168.56.11:8092', 0)
  t.equal(await warnings(), 1)
})
