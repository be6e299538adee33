// Tasks whose egress interface also carries a bridge network, or their ports in host mode.
import { writeFileSync } from 'node:fs'
import { loadBox } from '../docker-api/box.ts'
import { useLab } from '../harness/lab.ts'
import { DOCKER_CLIENTS } from '../harness/needs.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', ipv6: true, timers: { reconcileSeconds: 1 },
  needs: { dockerClients: true, tools: ['podman', 'crun', 'nft', 'python3', 'tc'], files: ['/bin/busybox'] } })
const [CLIENT, NODE, OTHER] = ['192.168.56.1', '192.168.56.11', '192.168.56.12']
const [CLIENT6, NODE6] = ['fd00:56::1', 'fd00:56::11']

/** Replies with its own address and its peer's on port 80. Like TFTP, it replies from another port on port 69. */
const SERVER = `import socket, sys, threading
host = sys.argv[1] if sys.argv[1:] else socket.gethostbyname(socket.gethostname())
family = socket.AF_INET6 if ':' in host else socket.AF_INET
def udp(port):
    s = socket.socket(family, socket.SOCK_DGRAM); s.bind((host, port))
    return s
def echo(s, out):
    while True:
        data, peer = s.recvfrom(9000)
        out.sendto((host + ' ' + peer[0]).encode().ljust(len(data)), peer)
main = udp(80)
for pair in (main, main), (udp(69), udp(0)): threading.Thread(target=echo, args=pair).start()
server = socket.create_server((host, 80), family=family)
while True:
    s, peer = server.accept(); s.send((s.getsockname()[0] + ' ' + peer[0]).encode()); s.close()`
const ASK = `import socket, sys
protocol, host, port, size = sys.argv[1:]
s = socket.socket(socket.AF_INET6 if ':' in host else socket.AF_INET, 1 if protocol == 'tcp' else 2); s.settimeout(2)
if protocol == 'tcp': s.connect((host, int(port)))
else:
    s.setsockopt(socket.IPPROTO_IP, 10, 0); s.sendto(b'x' * int(size), (host, int(port)))
print(s.recv(9000).decode())`

const sh = async (script: string): Promise<string> =>
  (await lab.sh('node1', `docker() { DOCKER_HOST=unix:///run/tapmesh/docker.sock DOCKER_CONFIG=/run/docker-config \
    ${DOCKER_CLIENTS.docker} "$@"; }; set -e; ${script}`)).trim()
const ask = async (where: string, protocol: string, host: string, port = 80, size = 1): Promise<string> =>
  (await lab.run(where, 'python3', '-c', ASK, protocol, host, String(port), String(size))).stdout.trim()
const untilReply = (expected: string, ...question: Parameters<typeof ask>): Promise<unknown> =>
  until(`"${expected}" for ${question.join(' ')}`, async () => await ask(...question) === expected)
const placeOf = async (container: string): Promise<string> =>
  `node1/${(await lab.task('node1', container)).id.slice(0, 12)}`
const serve = (name: string, options: string, host = ''): Promise<string> =>
  sh(`docker run -d --name ${name} -v /usr:/usr:ro -v /run/server.py:/server.py:ro ${options} localhost/box:1 \
    /usr/bin/python3 /server.py ${host}`)
/** The interfaces with their IPv4 addresses, and the default route. */
const layoutOf = async (where: string): Promise<string[]> =>
  (await lab.sh(where, `ip -o link | awk -F'[:@ ]+' '$2 != "lo" { print $2 }' | sort | while read -r name; do
    echo $name $(ip -o -4 address show $name | awk '{ print $4 }'); done; ip route show default | cut -d ' ' -f 1-5`))
    .trim().split('\n')
const A = ['eth0 172.30.0.10/24', 'default via 172.30.0.1 dev eth0']

lab.test("a bridge container's only interface has its address, its default route and its ports", async t => {
  await loadBox(lab, 'node1', 'localhost/box:1', { StopSignal: 'SIGKILL' })
  for (const node of ['node1', 'node2']) writeFileSync(lab.path(node, '/run/server.py'), SERVER)
  for (const host of [CLIENT, CLIENT6]) lab.start('client', 'python3', '-c', SERVER, host)
  await sh(`docker network create --subnet 172.30.0.0/24 app
    docker network create --subnet 172.30.1.0/24 --ipv6 --subnet fd30:1::/64 dual
    docker network create --subnet 172.30.2.0/24 other
    docker network create -d overlay --attachable --ipv6 --subnet 10.30.0.0/24 wire`)
  await serve('a', '--network app --ip 172.30.0.10 -p 8080:80 -p 8080:80/udp -p 6900:69/udp')
  await serve('b', '--network app --ip 172.30.0.11')
  await serve('c', '--network other --ip 172.30.2.10')
  const [a, b, c] = await Promise.all(['a', 'b', 'c'].map(placeOf))
  t.same(await layoutOf(a), A)
  t.match(await lab.sh(a, 'ip link show eth0'), 'mtu 1500')
  await untilReply(`172.30.0.10 ${CLIENT}`, 'client', 'tcp', NODE, 8080)
  await untilReply('172.30.0.11 172.30.0.10', a, 'tcp', '172.30.0.11')
  await untilReply('172.30.2.10 172.30.2.1', 'node1', 'tcp', '172.30.2.10')
  for (const protocol of ['tcp', 'udp']) {
    t.equal(await ask('client', protocol, NODE, 8080, 1472), `172.30.0.10 ${CLIENT}`)
    t.equal(await ask(a, protocol, CLIENT, 80, 1472), `${CLIENT} ${NODE}`)
    t.equal(await ask(b, protocol, '172.30.0.10', 80, 1472), '172.30.0.10 172.30.0.11')
    for (const [where, host] of [[a, NODE], [a, '172.30.0.1'], [b, NODE], [c, NODE], ['node1', '127.0.0.1']])
      t.equal(await ask(where, protocol, host, 8080), '172.30.0.10 172.30.0.1', `${where} to ${host}`)
  }
  t.equal(await ask('client', 'udp', NODE, 6900), `172.30.0.10 ${CLIENT}`)
  await lab.sh('client', `ip route add 172.30.0.0/24 via ${NODE}`)
  t.same(await Promise.all([c, 'client'].map(where => ask(where, 'tcp', '172.30.0.10'))), ['', ''], 'it is isolated')
  t.equal(await sh('docker inspect -f "{{.NetworkSettings.Networks.app.Gateway}}" a'), '172.30.0.1')
  t.match(await sh('tapmesh trace --what-if "tcp client > node1:8080"'), 'to port 80 of container a')
})

lab.test('the host has the gateway address of a network without containers', async t => {
  await sh('docker network create --subnet 172.30.3.0/24 idle')
  t.match(await sh('ip address'), '172.30.3.1/32')
  await serve('bound', '--network idle --ip 172.30.3.10 -p 172.30.3.1:8083:80')
  await untilReply('172.30.3.10 172.30.3.1', 'node1', 'tcp', '172.30.3.1', 8083)
  await sh('docker rm -f bound; docker network rm idle')
})

lab.test('a segment that belongs to no connection does not leave with the address of the container', async t => {
  const a = await placeOf('a')
  await lab.sh('client', `nft 'table ip leaks { chain in { type filter hook prerouting priority raw;
    ip saddr 172.30.0.10 counter; }; }'`)
  await lab.out(a, 'python3', '-c', `import socket, struct
fin = struct.pack('!HHIIBBHHH', 40000, 80, 1, 1, 0x50, 0x11, 100, 0, 0)
socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_TCP).sendto(fin, ('${CLIENT}', 0))`)
  t.equal(await ask(a, 'tcp', CLIENT), `${CLIENT} ${NODE}`)
  t.match(await lab.sh('client', 'nft list table ip leaks'), 'packets 0 ')
})

lab.test('egress and ports work without the daemon, and a broken interface is repaired', async t => {
  const [a, b] = await Promise.all(['a', 'b'].map(placeOf))
  await lab.daemon('node1', 'kill')
  t.equal(await ask(a, 'tcp', CLIENT), `${CLIENT} ${NODE}`)
  t.equal(await ask('client', 'tcp', NODE, 8080), `172.30.0.10 ${CLIENT}`)
  await lab.daemon('node1', 'start')
  const { device } = (await lab.task('node1', 'a')).wayOut!
  const tap = device.replace('tmg', 'tmt')
  for (const damage of ['true', `ip link del ${tap}`, `ip link del ${device}`, `tc qdisc del dev ${device} ingress`]) {
    await sh(damage)
    await untilReply('172.30.0.10 172.30.0.11', b, 'tcp', '172.30.0.10')
    await untilReply(`172.30.0.10 ${CLIENT}`, 'client', 'tcp', NODE, 8080)
  }
  t.same(await layoutOf(a), A)
})

lab.test('the default routes of a container with NET_ADMIN follow the MTU of the host', async () => {
  await serve('admin', '--network dual --cap-add NET_ADMIN')
  const admin = await placeOf('admin')
  await sh('ip link set eth0 mtu 1400')
  await until('it is lowered', async () => (await lab.sh(admin, 'ip route show default')).includes('mtu 1400'))
  await sh('ip link set eth0 mtu 1500')
  await until('it is raised', async () => !(await lab.sh(admin, 'ip route show default')).includes('mtu'))
  await sh('docker rm -f admin')
})

lab.test('policies and flows cover both kinds of traffic', async t => {
  await serve('guarded', '--network app --ip 172.30.0.12 --label guarded -p 8082:80')
  const guarded = await placeOf('guarded')
  await untilReply(`172.30.0.12 ${CLIENT}`, 'client', 'tcp', NODE, 8082)
  await sh(`tapmesh flows; tapmesh policy create out --egress --from label=guarded --to cidr=${CLIENT}/32 --port 80/udp
    tapmesh policy create in --to label=guarded`)
  await untilReply('', guarded, 'tcp', CLIENT)
  t.same(
    await Promise.all([ask(guarded, 'udp', CLIENT), ask(guarded, 'tcp', '172.30.0.10'),
      ask('client', 'tcp', NODE, 8082),
      ask('node1', 'tcp', '172.30.0.12')]),
    [`${CLIENT} ${NODE}`, '', '', ''],
  )
  for (const line of [`guarded +${CLIENT} +80/udp .*answered`, `guarded +${CLIENT} +80/tcp .*denied`,
    'guarded +a +80/tcp +app +denied'])
    await until(line, async () => new RegExp(line).test(await sh('tapmesh flows guarded')))
  t.match(await sh(`tapmesh trace --what-if 'tcp guarded > ${CLIENT}:80' || true`),
    /on the egress interface.*policy out/)
  t.match(await sh("tapmesh trace --what-if 'tcp b > a:80'"), /b.* a.*would (be delivered|reach)/)
  await sh('tapmesh policy rm in out; docker rm -f guarded')
})

lab.test('egress moves with the networks of a container, and has IPv6 if one of them has', async t => {
  await serve('many', '--network wire --network name=other,ip=172.30.2.20 --network name=app,ip=172.30.0.20 -p 8081:80',
    '0.0.0.0')
  const many = await placeOf('many')
  t.match(await layoutOf(many), ['eth0 172.30.0.20/24', /^eth1 10\./, 'eth2 172.30.2.20/24',
    'default via 172.30.0.1 dev eth0'])
  await untilReply(`${CLIENT6} ${NODE6}`, many, 'tcp', CLIENT6)
  await sh('docker network disconnect wire many; docker network disconnect app many')
  t.same(await layoutOf(many), ['eth2 172.30.2.20/24', 'default via 172.30.2.1 dev eth2'])
  t.equal(await lab.sh(many, 'ip -6 address show scope global; ip -6 route | grep via || true'), '')
  t.equal(await ask('client', 'tcp', NODE, 8081), `172.30.2.20 ${CLIENT}`)
  t.equal(await ask(many, 'tcp', '172.30.2.10'), '172.30.2.10 172.30.2.20')
  await sh('docker network connect wire many; docker network disconnect other many')
  t.match(await ask('client', 'tcp', NODE, 8081), /^172\.18\./)
  await sh('docker network disconnect wire many; docker network connect --ip 172.30.1.20 dual many')
  t.same(await layoutOf(many), ['eth0 172.30.1.20/24', 'default via 172.30.1.1 dev eth0'])
  t.equal(await ask(many, 'tcp', CLIENT6), `${CLIENT6} ${NODE6}`)
  t.equal(await ask('client', 'tcp', NODE, 8081), `172.30.1.20 ${CLIENT}`)
  await sh('docker rm -f many')
})

lab.test('host access to a bridge network passes through the endpoint of the host', async t => {
  await serve('six', '--network dual --ip 172.30.1.10', 'fd30:1::a')
  await sh('tapmesh network expose --route app; tapmesh network expose dual')
  const addressIn = (prefix: string) =>
    sh(`ip -o address | awk -F '[ /]+' '$2 ~ /^tmh/ && $4 ~ /^${prefix}/ { print $4 }'`)
  const [host, host6, a] = [await addressIn('172.30.0'), await addressIn('fd30'), await placeOf('a')]
  lab.start('node1', 'python3', '-c', SERVER, host)
  await untilReply(`fd30:1::a ${host6}`, 'node1', 'tcp', 'fd30:1::a')
  await untilReply(`${host} 172.30.0.10`, a, 'tcp', host)
  for (const where of ['node1', 'client']) t.equal(await ask(where, 'tcp', '172.30.0.10'), `172.30.0.10 ${host}`)
  t.equal(await ask(a, 'tcp', CLIENT), `${CLIENT} ${NODE}`)
  t.equal(await ask('client', 'tcp', NODE, 8080), `172.30.0.10 ${CLIENT}`)
  for (const where of ['node1', await placeOf('b')])
    for (const to of [host, '172.30.0.1']) t.equal(await ask(where, 'tcp', to, 8080), '172.30.0.10 172.30.0.1')
  t.match(await lab.run('node1', 'tapmesh', 'doctor'), { code: 0 })
})

lab.test('nothing of a bridge network stays on the host, and its subnet can be used again at once', async () => {
  await sh(`docker rm -f a b c six; docker network rm app dual other
    docker network create --subnet 172.30.0.0/24 app; docker network rm app`)
  await until('the host is clean',
    async () =>
      !/172\.30\.|fd30|tm[gt][0-9a-f]{12}|fwmark/.test(
        await sh('ip address; ip route show table all; ip rule; ip -6 rule'),
      ))
})

const HOST_PORTS = '-p mode=host,published=8090,target=80 -p mode=host,published=8090,target=80,protocol=udp '
  + '-p mode=host,published=6969,target=69,protocol=udp'
async function serviceOnNode(name: string, options: string, host = '') {
  await sh(`tapmesh service create -q --name ${name} --constraint node.hostname==node1 ${options} -- \
    python3 /run/server.py ${host}`)
  const task = (await lab.client('node1').tasks()).find(one =>
    one.name.startsWith(`${name}.`) && one.state === 'running'
  )!
  return { where: `node1/${task.name}`, ...task.wayOut! }
}

lab.test('a port in host mode arrives at the address from which the traffic of the task leaves', async t => {
  const { address, where } = await serviceOnNode('alone', `${HOST_PORTS} -p 8091:80`)
  t.same(await layoutOf(where), [`eth0 ${address}/16`, 'default via 172.18.0.1 dev eth0'])
  await untilReply(`${address} ${CLIENT}`, 'client', 'tcp', NODE, 8090)
  for (const size of [1, 1472, 4000]) t.equal(await ask('client', 'udp', NODE, 8090, size), `${address} ${CLIENT}`)
  t.equal(await ask('client', 'udp', NODE, 6969), `${address} ${CLIENT}`)
  for (const [from, to, port] of [[where, NODE, 8090], ['node1', '127.0.0.1', 8090], ['client', NODE6, 8090],
    ['client', OTHER, 8091]] as const) t.match(await ask(from, 'tcp', to, port), `${address} `, `${from} to ${to}`)
  await lab.sh(where, 'nft flush ruleset')
  await untilReply(`${address} ${CLIENT}`, 'client', 'tcp', NODE, 8090)
  await sh('tapmesh service rm alone')
})

lab.test('beside an overlay network it arrives on eth1, also over IPv6', async t => {
  const { address, address6, where } = await serviceOnNode('beside',
    '--network wire -p mode=host,published=8092,target=80,source=preserve', '::')
  t.match(await layoutOf(where), [/^eth0 10\./, `eth1 ${address}/16`, 'default via 172.18.0.1 dev eth1'])
  await untilReply(`${address6} ${CLIENT6}`, 'client', 'tcp', NODE6, 8092)
  t.match(await lab.run('node1', 'tapmesh', 'doctor'), { code: 0 })
})

lab.test('a client whose address is in the subnet of an overlay network of the task gets replies', async () => {
  const { address } = await serviceOnNode('overlap', '--network wire -p mode=host,published=8094,target=80', '0.0.0.0')
  await lab.sh('client', `ip address add 10.30.0.77/32 dev lo; ip route add ${NODE} dev eth1 src 10.30.0.77`)
  await sh(`ip route add 10.30.0.77 via ${CLIENT}`)
  await untilReply(`${address} 10.30.0.77`, 'client', 'tcp', NODE, 8094)
  await lab.sh('client', 'ip address del 10.30.0.77/32 dev lo')
})

lab.test('doctor names a route that has come to overlap a bridge network whose gateway the host has', async t => {
  await sh(
    `docker network create --subnet 10.80.0.0/24 vpn; docker network create --internal --subnet 10.80.1.0/24 closed
    docker network create --subnet 10.81.0.0/24 yielding
    ip route add 10.80.0.0/16 via ${CLIENT}; ip address add 10.81.0.9/16 dev eth1`,
  )
  const overlaps = async () =>
    (await lab.run('node1', 'tapmesh', 'doctor')).stdout.match(/network \S+ \(10\.8.*dev \w+/g)
  t.same(await overlaps(), ['network vpn (10.80.0.0/24) overlaps route 10.80.0.0/16 dev eth1'])
  await sh('ip route del 10.80.0.0/16; ip address del 10.81.0.9/16 dev eth1')
  t.equal(await overlaps(), null)
})

lab.test('while the cluster is held for a downgrade, new tasks have the interfaces of 0.4.0', async t => {
  await sh('tapmesh cluster feature-level --max 8')
  const { where } = await serviceOnNode('held', '-p mode=host,published=8093,target=80')
  t.match(await layoutOf(where), [/^eth0 10\./, /^eth1 172\.18\./, 'default via 172.18.0.1 dev eth1'])
})
