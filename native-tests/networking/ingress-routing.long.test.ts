// How packets for published ports are routed on the host. The timer is too slow to repair anything here.
import { FAMILIES } from '../harness/families.ts'
import { useLab } from '../harness/lab.ts'
import { untilSteered } from '../harness/services.ts'
import { untilReached } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'
import { INET, isSilent } from './egress-lab.ts'
import { addressOf, ask, askBound, publish, untilPublished6 } from './ingress-lab.ts'

const NODE = 'node1'
const HOST = addressOf(NODE)
const [, IPV6] = FAMILIES
/** Echoes on TCP port 7, and replies to a datagram on UDP port 7 with its length. */
const SERVER = ['sh', '-c', 'perl -e "$0" & exec busybox nc -ll -p 7 -e cat', `use Socket;
  socket(S, AF_INET, SOCK_DGRAM, 0); bind(S, sockaddr_in(7, INADDR_ANY)) or die "$!";
  while (defined(my $from = recv(S, my $data, 9000, 0))) { send(S, length $data, 0, $from) }`]
/** It closes first, which leaves a connection in TIME_WAIT. */
const OTHER_SERVER = `use IO::Socket::INET; $| = 1;
  my $l = IO::Socket::INET->new(LocalPort => $ARGV[0], Listen => 1, ReuseAddr => 1) or die "$!";
  print "open\\n"; my $c = $l->accept; print $c scalar <$c>`

const lab = useLab({
  nodes: 1,
  peers: 'cluster',
  ipv6: true,
  timers: { reconcileSeconds: 3600 },
  needs: { tools: ['busybox', 'dig', 'ip', 'nft', 'perl', 'ping', 'python3', 'sysctl'] },
})

const isEchoed = async (where: string, address: string, port = 7000): Promise<boolean> =>
  (await lab.run(where, 'bash', '-c',
    `timeout 2 bash -c 'exec 3<>/dev/tcp/${address}/${port}; echo hi >&3; head -1 <&3'`))
    .stdout === 'hi\n'
const untilEchoed = (where: string, address: string, port?: number) =>
  until(`${where} reaches ${address}`, () => isEchoed(where, address, port))
const untilPlanned = () =>
  until('the host matches the plan',
    async () => (await lab.client(NODE).hostPlan()).objects.every(({ state }) => state === 'ok'))

lab.test('a port is served on every address of the host, and host plan shows how', async t => {
  await publish(lab, {
    name: 'echo',
    command: SERVER,
    ports: [
      { published: 7000, target: 7 },
      { published: 7000, target: 7, protocol: 'udp' },
      { published: 7001, target: 7, hostIp: '127.0.0.1' },
    ],
  })
  await untilPublished6(lab, 7000)
  for (const address of [HOST, IPV6.ofNode(NODE)]) await untilEchoed('client', address)
  for (const address of [HOST, IPV6.ofNode(NODE), '127.0.0.1', '127.1.2.3', '::1']) await untilEchoed(NODE, address)
  const { objects } = await lab.client(NODE).hostPlan()
  t.same(objects.filter(({ state }) => state !== 'ok'), [])
  t.match(await lab.tapmesh(NODE, 'host', 'plan'), /\n {2}route +0\.0\.0\.0\/8 dev tm-ingress table local\n/)
})

lab.test('a client on the host that is bound to an interface or an address reaches a port', async t => {
  await untilPlanned()
  const host6 = IPV6.ofNode(NODE)
  const clients = [[HOST, 'eth1'], [host6, 'eth1'], ['127.0.0.1', 'lo'], ['::1', 'lo'], ['::1', '', host6],
    [host6, '', '::1']]
  // The host has no firewall that could notice, and then one that admits only what conntrack knows.
  for (const firewall of ['', `add table inet strict; add chain inet strict input { type filter hook input priority 0; }
    add rule inet strict input iifname tm-ingress ct state != established drop`]) {
    await lab.sh(NODE, `echo '${firewall}' | nft -f -`)
    for (const [address, ...binding] of clients) {
      const what = [address, ...binding].join(' ')
      t.equal(await askBound(lab, NODE, 'tcp', address, 7000, 300_000, ...binding), '300000', `TCP ${what}`)
      t.equal(await askBound(lab, NODE, 'udp', address, 7000, 4000, ...binding), '4000', `UDP ${what}`)
    }
  }
  t.equal(await askBound(lab, NODE, 'tcp', '127.0.0.1', 7001, 1, 'lo'), '1', 'a port of one address')
  await lab.sh(NODE, `nft -f - <<<'delete table inet strict; add table ip other
    add chain ip other output { type nat hook output priority -100; }
    add rule ip other output tcp dport 7777 dnat to ${HOST}:7000'`)
  t.ok(await isEchoed(NODE, HOST, 7777), "another program's NAT still works")
  await lab.sh(NODE, 'nft delete table ip other')
})

lab.test('a ruleset that was saved with these tables can be loaded again', async t => {
  const ruleset = () => lab.sh(NODE, 'nft list tables | sort | while read -r table; do nft -s list $table; done')
  const before = await ruleset()
  await lab.sh(NODE, '(echo flush ruleset; nft list ruleset) >/run/saved.nft; nft -f /run/saved.nft')
  await untilPlanned()
  t.equal(await ruleset(), before)
  await untilEchoed('client', HOST)
})

lab.test('a client learns the MTU of a port from ICMP errors that quote the real address', async t => {
  for (const [address, target, bytes] of [[HOST, HOST, 1472], [IPV6.ofNode(NODE), `[${IPV6.ofNode(NODE)}]`, 1452]]) {
    t.match(await ask(lab, 'client', `${target}:7000`, 'x'.repeat(bytes)), /too long/, 'the error reached its socket')
    t.match(await lab.out('client', 'ip', 'route', 'get', address), / mtu 1450/)
    t.equal(await ask(lab, 'client', `${target}:7000`, 'x'.repeat(bytes - 50)), String(bytes - 50))
    t.equal(await ask(lab, NODE, `${target}:7000`, 'x'.repeat(4000)), '4000', 'from the host itself')
  }
})

lab.test('a neighbor cannot reach a port on loopback through its alias', async t => {
  await untilEchoed(NODE, '127.0.0.1', 7001)
  await lab.out('client', 'ip', 'route', 'add', '0.0.0.1', 'via', HOST)
  t.notOk(await isEchoed('client', '0.0.0.1', 7001))
  t.match(await lab.sh(NODE, 'nft list chain ip tapmesh_ports for-alias'),
    /packets [1-9].*"aliases are not/)
})

lab.test('no connection is reset while the table is missing, and a notification brings it back', async t => {
  const connection = lab.start('client', 'busybox', 'nc', HOST, '7000')
  connection.write('before\n')
  await until('the connection is open', () => connection.stdout.includes('before'))
  const { pid } = await lab.status(NODE)
  const arrivals = async () => Number(await lab.sh(NODE, "awk '/^Tcp: [0-9]/ { print $11 }' /proc/net/snmp"))
  await lab.sh(NODE, `kill -STOP ${pid}; nft flush ruleset`)
  const before = await arrivals()
  connection.write('during\n')
  await until("a segment has reached the host's own stack", async () => await arrivals() > before)
  await lab.sh(NODE, `kill -CONT ${pid}`)
  await t.resolves(until('the connection continues', () => connection.stdout.includes('during')))
  await connection.stop()
})

lab.test('a host that routes by source address serves the port with strict reverse path filtering', async t => {
  await lab.sh('client', 'ip address add 203.0.113.5/32 dev eth1')
  await lab.sh(NODE, `sysctl -qw net.ipv4.conf.eth1.rp_filter=1
    ip route add default via 192.168.56.1 table 7; ip rule add priority 200 from 192.168.56.0/24 lookup 7`)
  const request =
    `echo hi | timeout 2 perl -MIO::Socket::INET -e '$s = IO::Socket::INET->new(PeerAddr => "${HOST}:7000",
    LocalAddr => "203.0.113.5") or die; print $s scalar <STDIN>; print scalar <$s>'`
  await until('the client gets through', async () => (await lab.run('client', 'bash', '-c', request)).stdout === 'hi\n')
  await lab.sh(NODE, 'ip rule del priority 200 from 192.168.56.0/24; ip route flush table 7')
  await t.resolves(until('the copy of the rule is gone', async () => !(await lab.sh(NODE, 'ip rule')).includes('200:')))
})

lab.test("a published port 53 leaves the host's resolver alone", async t => {
  await lab.client(NODE).createNetwork({ name: 'net', expose: true })
  const task = await lab.bareTask(NODE, 'named', 'net').then(() => lab.task(NODE, 'named'))
  await lab.tapmesh(NODE, 'service', 'update', '-d', '--publish-add', '53:7/udp', '--publish-add', '53:7', 'echo')
  for (const protocol of ['udp', 'tcp']) await untilSteered(lab, NODE, 53, protocol)
  await untilEchoed(NODE, '127.0.0.1', 53)
  for (const transport of ['+notcp', '+tcp']) {
    t.equal(await lab.out(NODE, 'dig', '+short', transport, '@127.0.0.13', 'named.net'),
      `${task.endpoints[0]!.address}\n`)
  }
})

lab.test('a bridge with br_netfilter still bridges, and the host does not route on it', async t => {
  await lab.sh(NODE, `ip link add name br0 up type bridge nf_call_iptables 1 nf_call_ip6tables 1
    for n in 1 2; do
      ip netns add tm-vm$n; ip link add name port$n up master br0 type veth peer name eth0 netns tm-vm$n
      ip -n tm-vm$n link set dev eth0 up
      ip -n tm-vm$n address add 10.77.0.1$n/24 dev eth0; ip -n tm-vm$n address add fd00:77::1$n/64 dev eth0 nodad
    done
    ip address add 10.77.0.1/24 dev br0; ip address add fd00:77::1/64 dev br0 nodad`)
  for (const address of ['10.77.0.1', 'fd00:77::1']) await untilEchoed(`${NODE}/vm1`, address)
  for (const address of ['10.77.0.12', 'fd00:77::12']) await untilReached(lab, `${NODE}/vm1`, address)
  await lab.sh(`${NODE}/vm1`, 'ip route add 10.77.0.12 via 10.77.0.1')
  t.ok(await isSilent(lab, `${NODE}/vm1`, '10.77.0.12'))
  await lab.sh(NODE, `ip address flush dev br0; sysctl -qw net.ipv4.conf.br0.arp_ignore=1
    ip link add name own up type veth peer name port0; ip link set dev port0 up master br0
    ip address add 10.77.0.2/24 dev own; ip address add fd00:77::2/64 dev own nodad`)
  // The host is now only one more machine on the bridge.
  for (const address of ['10.77.0.2', 'fd00:77::2']) await untilEchoed(`${NODE}/vm1`, address)
  await lab.sh(NODE,
    'ip link del dev br0; ip link del dev own; for n in 1 2; do ip link del dev port$n; ip netns del tm-vm$n; done')
})

lab.test('ports and egress return after another program has switched forwarding on and off', async t => {
  await lab.sh(NODE, 'sysctl -qw net.ipv4.ip_forward=1')
  await until('the limit has ended',
    async () => !(await lab.sh(NODE, 'nft list tables ip')).includes('tapmesh_forward'))
  await lab.sh(NODE, 'sysctl -qw net.ipv4.ip_forward=0 net.ipv6.conf.all.forwarding=0')
  for (const address of [HOST, IPV6.ofNode(NODE)]) await untilEchoed('client', address)
  await untilReached(lab, `${NODE}/named`, INET)
  await lab.sh(NODE, 'ip link del dev tapmesh_gw')
  await t.resolves(untilReached(lab, `${NODE}/named`, INET), 'also after the gateway was deleted')
})

lab.test('with 100,000 routes, subnets avoid them, and what tapmesh needs is still repaired', async t => {
  const client = lab.client(NODE)
  // From 10.64.0.0 to 10.65.134.159.
  await lab.sh(NODE,
    `seq 0 99999 | awk '{ print "route add 10." 64 + int($1 / 65536) "." int($1 / 256) % 256 "." $1 % 256,
    "via 192.168.56.1 table", 100 + $1 % 2 }' | ip -batch -`)
  await t.rejects(client.createNetwork({ name: 'a', subnet: '10.65.134.128/26' }),
    /overlaps route 10\.65\.134\.128\/32 dev eth1/)
  await client.createNetwork({ name: 'beside', subnet: '10.65.134.160/27' })
  for (const change of ['ip route del 0.0.0.0/8 dev tm-ingress table local', 'ip link set dev tm-ingress down']) {
    await client.hostPlan() // the second reading is the first that is kept
    await lab.sh(NODE, change)
    await untilEchoed('client', HOST)
  }
  await lab.sh(NODE, 'ip route add 10.65.134.170 via 192.168.56.1')
  t.match((await lab.run(NODE, 'tapmesh', 'doctor')).stdout, /network beside \S+ overlaps route 10\.65\.134\.170/)
  await client.removeNetwork('beside')
})

lab.test('after a stop, clients are refused, and another program can serve the port', async t => {
  await lab.daemon(NODE, 'stop')
  t.match((await lab.run('client', 'bash', '-c', `exec 3<>/dev/tcp/${HOST}/7000`)).stderr, /Connection refused/)
  const program = lab.start(NODE, 'perl', '-e', OTHER_SERVER,
    '7000')
  await until('the program listens', () => program.stdout.includes('open'))
  t.ok(await isEchoed('client', HOST))
  await program.stop()
})

lab.test('--reset-host removes what a killed daemon has left, and the next daemon restores it', async t => {
  await lab.daemon(NODE, 'start')
  await untilEchoed('client', HOST)
  await untilPlanned()
  t.equal(await askBound(lab, NODE, 'tcp', HOST, 7000, 1, 'eth1'), '1', 'the rules of the stop were replaced')
  t.match(await lab.run(NODE, 'tapmesh', 'daemon', '--reset-host'), { code: 1, stderr: /daemon/ }, 'not while it runs')
  await lab.daemon(NODE, 'hand-over')
  t.match(await lab.run(NODE, 'tapmesh', 'daemon', '--reset-host'), { code: 1, stderr: /standby/ })
  await lab.daemon(NODE, 'start')
  await lab.daemon(NODE, 'kill')
  await lab.tapmesh(NODE, 'daemon', '--reset-host')
  const left = `nft list tables; ls /sys/class/net | grep -v '^eth\\|^lo$'
    for family in -4 -6; do ip $family route show table all proto static; done
    grep -l 1 /proc/sys/net/ipv?/conf/*/*forwarding; ls /var/lib/tapmesh | grep host.json || :`
  t.equal((await lab.run(NODE, 'bash', '-c', left)).stdout, '')
  await lab.daemon(NODE, 'start')
  await untilEchoed('client', HOST)
})
