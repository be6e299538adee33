// Containers keep their addresses, and the host forgets the flows of addresses that are gone. node2 is a worker.
import { writeFileSync } from 'node:fs'
import { useLab } from '../harness/lab.ts'
import { DOCKER_CLIENTS } from '../harness/needs.ts'
import { until } from '../harness/wait.ts'
import { loadBox } from './box.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', ipv6: true,
  needs: { dockerClients: true, tools: ['podman', 'crun', 'curl', 'nft', 'nginx', 'python3'],
    files: ['/bin/busybox'] } })
const [MANAGER, NODE] = ['node1', 'node2']
const [CLIENT, ADDRESS] = ['192.168.56.1', '192.168.56.12']
const ENV = 'env DOCKER_HOST=unix:///run/tapmesh/docker.sock DOCKER_CONFIG=/run/docker-config'
const CONTAINERS = ['a', 'b', 'c']

const shOn = async (node: string, script: string) =>
  (await lab.sh(node, `docker() { ${ENV} ${DOCKER_CLIENTS.docker} "$@"; }
    compose() { ${ENV} ${DOCKER_CLIENTS.compose} -f /run/compose.yml "$@"; }; ${script}`)).trim()
const sh = (script: string) => shOn(NODE, script)
const page = async (address: string) => (await lab.run('client', 'curl', '-fs', '-m', '3', address)).stdout
const pidOf = async (name: string) => (await lab.task(NODE, name)).pid
const crash = async (...names: string[]) => {
  for (const pid of await Promise.all(names.map(pidOf))) await sh(`kill -9 -- -${pid}`)
}
/** Whether the host has a conntrack entry with this address. The file has IPv6 addresses in full. */
const isTracked = async (address: string) =>
  (await sh('cat /proc/net/nf_conntrack')).split(/\s+/).filter(word => word.startsWith('src='))
    .some(word =>
      address.includes(':') ? word.includes(':') && hostOf(word.slice(4)) === hostOf(address)
        : word === `src=${address}`
    )
const hostOf = (address6: string): string => new URL(`http://[${address6}]`).hostname

lab.test('nginx keeps reaching a Compose container that restarts and crashes', async t => {
  await loadBox(lab, NODE, 'localhost/box:1', { Cmd: ['sh', '/run.sh'], StopSignal: 'SIGKILL' },
    'echo run >>/www/index.html; exec httpd -f -h /www')
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(name => `${name}_temp_path /run/${name};`)
  writeFileSync(lab.path(NODE, '/run/nginx.conf'),
    `daemon off; master_process off; user root; pid /run/nginx.pid; events {}
    http { access_log off; ${temporary.join(' ')} server { location / { proxy_pass http://api; } } }`)
  writeFileSync(lab.path(NODE, '/run/compose.yml'), `
name: site
services:
  api: {image: 'localhost/box:1', restart: always}
  proxy:
    image: localhost/box:1
    command: /usr/sbin/nginx -e stderr -c /nginx.conf
    volumes: ['/usr:/usr:ro', '/etc/passwd:/etc/passwd:ro', '/etc/group:/etc/group:ro', '/run/nginx.conf:/nginx.conf:ro']
    ports: ['8080:80']
    depends_on: [api]`)
  const reaches = (runs: number) =>
    until(`run ${runs} of api`, async () => await page(`${ADDRESS}:8080`) === 'run\n'.repeat(runs))
  await sh('compose up -d')
  await reaches(1)
  const proxy = await pidOf('site-proxy-1')
  await sh('compose restart --no-deps api')
  await reaches(2)
  await crash('site-api-1')
  await reaches(3)
  t.equal(await pidOf('site-proxy-1'), proxy)
  await sh('compose down')
})

lab.test('containers on a worker keep all addresses, in any order and without a daemon', async t => {
  await lab.tapmesh(MANAGER, 'node', 'demote', NODE)
  await until('the demotion', async () => (await lab.client(NODE).cluster())?.role === 'worker')
  await shOn(MANAGER, `docker network create -d overlay --attachable --ipv6 wire
    tapmesh run -d --name far --network wire -- sleep 600`)
  await until('the network', async () => await sh('docker network ls -qf name=wire') !== '')
  await sh(`docker network create -d bridge --ipv6 near
    for name in a b; do docker run -d --name $name --restart always --network near --network wire localhost/box:1; done
    docker run -d --name c --restart always -p 8081:80 localhost/box:1`)
  const addresses = () =>
    sh(`for name in ${CONTAINERS.join(' ')}; do
      docker exec $name ip address | awk '/ether|scope global/ { print $2 }' | sort; done`)
  const before = await addresses()
  t.equal(before.split('\n').length, 2 * 6 + 2, 'MAC, IPv4 and IPv6 of two interfaces; c has only IPv4 egress')
  const { endpoints } = await lab.task(NODE, 'a')
  const onWire = endpoints.find(({ network }) => network === 'wire')!.address.split('/')[0]
  let runs = 1
  const check = async (what: string) => {
    const wanted = 'run\n'.repeat(++runs)
    await until(what, async () =>
      await page(`${ADDRESS}:8081`) === wanted
      && (await lab.run(`${MANAGER}/far`, 'curl', '-s', '-m', '1', onWire!)).stdout === wanted
      && (await lab.task(NODE, 'b')).state === 'running')
    t.equal(await addresses(), before, what)
  }
  await sh('docker restart c b a')
  await check('restart')
  await sh('docker stop a b c')
  await lab.daemon(NODE, 'restart')
  await sh('docker start c; docker start b; docker start a')
  await check('stop and start')
  const pids = await Promise.all(CONTAINERS.map(pidOf))
  await lab.daemon(NODE, 'kill')
  await sh(`kill -9 -- ${pids.map(pid => `-${pid}`).join(' ')}`)
  await lab.daemon(NODE, 'start')
  await check('exit without a daemon')
})

lab.test("a container's conntrack entries go with it in both families, and those of others stay", async t => {
  const gateway6 = (await sh('ip -o -6 address show dev tapmesh_gw scope global')).match(/inet6 ([^/]+)/)![1]
  const flowsOf = async (name: string) => {
    await sh(`docker exec ${name} sh -c 'nslookup -timeout=1 x ${CLIENT} & ping -c 1 ${CLIENT}; ping -c 1 ${gateway6}'`)
    const { address, address6 } = (await lab.task(NODE, name)).wayOut!
    return () => Promise.all([address, address6!].map(one => isTracked(one.split('/')[0]!)))
  }
  await sh('sysctl -q net.netfilter.nf_conntrack_icmp_timeout=3600 net.netfilter.nf_conntrack_icmpv6_timeout=3600')
  const [a, b] = [await flowsOf('a'), await flowsOf('b')]
  t.same(await a(), [true, true])
  await sh('docker network disconnect near a; docker network disconnect wire a')
  await until('the entries of a to go', async () => !(await a()).includes(true))
  t.same(await b(), [true, true])
  await sh('docker update --restart no b')
  const pid = await pidOf('b')
  await lab.daemon(NODE, 'kill')
  await sh(`kill -9 -- -${pid}`)
  await lab.daemon(NODE, 'start')
  await until('the entries of b to go', async () => !(await b()).includes(true))
  await sh('docker rm -f a b c')
})

lab.test('a UDP peer that never pauses reaches whatever has the port now', async t => {
  const peer = lab.start('client', 'python3', '-c', `from socket import *; from time import sleep
s = socket(AF_INET, SOCK_DGRAM); s.bind(('', 51820)); address = s.recvfrom(9)[1]
while True: s.sendto(b'x', address); sleep(0.05)`)
  await until('the peer', async () => await lab.sh('client', 'ss -Hlun sport 51820') !== '')
  // As VPN and SIP servers do, it sends first, from the port on which it listens.
  writeFileSync(lab.path(NODE, '/run/vpn.py'), `from socket import *
s = socket(AF_INET, SOCK_DGRAM); s.bind(('', 51820)); s.sendto(b'x', ('${CLIENT}', 51820))
s.recv(9); print('reached', flush=True)
while True: s.recv(9)`)
  const run = (
    name: string,
  ) => `docker run -d --name ${name} -p 51820:51820/udp -v /usr:/usr:ro -v /run/vpn.py:/vpn.py \
    localhost/box:1 /usr/bin/python3 /vpn.py`
  const isReached = async (script: string, name: string, times: number) => {
    await sh(script)
    t.ok(await until(script, async () => await sh(`docker logs ${name} | wc -l`) === String(times)))
  }
  await isReached(run('first'), 'first', 1)
  await isReached('docker restart first', 'first', 2)
  await isReached(`docker rm -f first; ${run('second')}`, 'second', 1)
  await sh('docker rm -f second')
  const program = lab.start(NODE, 'python3', '/run/vpn.py')
  await until('the program of the host', () => program.stdout.includes('reached'))
  await program.stop()
  await isReached(run('third'), 'third', 1)
  await sh('docker rm -f third')
  await peer.stop()
})

lab.test('a SYN from before a container has its port gets a reply when it is retransmitted', async t => {
  // During a restart, the socket that reserves the port drops SYNs. Dropping resets keeps that state for longer.
  await sh(`docker run -d --name other localhost/box:1; nft -f - <<<'table ip mute {
    chain host { type filter hook output priority -400; tcp flags & rst == rst drop; }
    chain task { type filter hook prerouting priority -400; tcp flags & rst == rst drop; }
  }'`)
  const client = lab.start('client', 'curl', '-s', `${ADDRESS}:8083`)
  await until('the entry', async () => /SYN_SENT.* dport=8083/.test(await sh('cat /proc/net/nf_conntrack')))
  await sh('docker run -d --name late -p 8083:80 localhost/box:1')
  t.equal(await until('the response', () => client.stdout || null), 'run\n')
  await sh('nft delete table ip mute; docker rm -f other late')
})

lab.test("published ports work after Swarm's recipe has moved the ingress subnet", async t => {
  const publish = 'tapmesh service update -q --publish-add 8082:80 hello'
  const isServedFrom = async (subnet: string) => {
    for (const address of ['192.168.56.11', ADDRESS]) {
      t.ok(await until(`a response from ${address}`,
        async () => (await page(`${address}:8082`)).includes(`RemoteAddr: ${subnet}`)))
    }
  }
  await shOn(MANAGER, `tapmesh service create -q --name hello --constraint node.hostname==${NODE} -p 8082:80 \
    -- tapmesh whoami`)
  await isServedFrom('10.0.0.')
  await shOn(MANAGER, 'tapmesh service update -q --publish-rm 80 hello')
  await until('the removal', () => shOn(MANAGER, 'yes | docker network rm ingress').catch(() => false))
  await shOn(MANAGER, `docker network create -d overlay --ingress --subnet 10.11.0.0/16 --gateway 10.11.0.2 \
    --opt com.docker.network.driver.mtu=1200 my-ingress; ${publish}`)
  await isServedFrom('10.11.')
  t.match(await sh('ip link show dev tm-ingress'), /mtu 1200/)

  await shOn(MANAGER, 'ip route add 10.11.7.0/24 via 192.168.56.1')
  const { stdout } = await lab.run(MANAGER, 'tapmesh', 'doctor')
  const [replace] = stdout.match(/tapmesh network create .* ingress\b/)!
  await shOn(MANAGER, replace.replace('CIDR', '10.12.0.0/16'))
  await isServedFrom('10.12.')
})
