// Egress: eth1 of each task, in the gateway network of its node. What users of Docker Swarm see of it, and that only
// traffic of tasks passes.
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { exec } from '../../src/base/exec.ts'
import { FAMILIES } from '../harness/families.ts'
import { useLab } from '../harness/lab.ts'
import { makeOctets, SERVER, sha256 } from '../harness/octets-server.ts'
import { tcpdump } from '../harness/tcpdump.ts'
import { curl, ping } from '../harness/traffic.ts'
import { DEADLINE_MS, until } from '../harness/wait.ts'
import { INET, isEchoed, isSilent, NODE } from './egress-lab.ts'

const lab = useLab({ nodes: 2, peers: 'none', ipv6: true,
  needs: { tools: ['ping', 'curl', 'ip', 'nft', 'sysctl', 'tcpdump'] } })
/** `inetSees` is the address of node1's router: all of node1 is seen behind it. */
const OF_FAMILY = {
  4: { inetSees: '198.51.100.11', foreign: '192.0.2.1', echo: 'icmp[icmptype] = icmp-echo' },
  6: { inetSees: '2001:db8:100::11', foreign: '2001:db8:200::1', echo: 'icmp6 and ip6[40] = 128' },
}
const FILE = join(tmpdir(), `tapmesh-way-out-${process.pid}`)
const CONFIG = '/etc/tapmesh/tapmesh.yaml'
const MULTICAST = join(import.meta.dirname, 'multicast.py')

/** Run a command in the namespace of a NAT router of the lab. */
async function inRouter(router: string, ...command: string[]): Promise<void> {
  const [pid = ''] = readFileSync(`/run/tapmesh-lab/${lab.name}/init`, 'utf8').split(' ')
  const { code, stderr } = await exec(['nsenter', '--target', pid, '--mount', '--net', '--',
    'ip', 'netns', 'exec', router, ...command], DEADLINE_MS)
  if (code !== 0) throw new Error(`${router}: ${command.join(' ')}: ${stderr}`)
}

writeFileSync(FILE, makeOctets())
t.teardown(() => rmSync(FILE, { force: true }))

lab.test('B3, B4, B6, B7: eth1 is in 172.18.0.0/16, the same on each node', async t => {
  await lab.createNetwork('mynet', lab.nodes)
  for (const node of lab.nodes) {
    await lab.runTask(node, 'web', 'mynet', 'sleep', '1000')
    const links = JSON.parse(await lab.out(`${node}/web`, 'ip', '-d', '-j', 'address')) as {
      ifname: string; mtu: number; address: string; addr_info: { local: string }[]
    }[]
    t.match(links.map(({ ifname, mtu }) => [ifname, mtu]),
      [['lo', 65_536], ['eth0', 1450], ['eth1', 1500]])
    t.match(links[2], { address: '02:42:ac:12:00:03',
      addr_info: [{ local: '172.18.0.3', prefixlen: 16, broadcast: '172.18.255.255' }] })
    t.equal(links[2]!.addr_info.length, 1, 'no IPv6 there')
    const routes = await lab.out(`${node}/web`, 'ip', 'route')
    t.match(routes, /^default via 172\.18\.0\.1 dev eth1 /m)
    t.match(routes, /^10\.0\.1\.0\/24 dev eth0 .*scope link src 10\.0\.1\.2/m)
    t.match(routes, /^172\.18\.0\.0\/16 dev eth1 .*scope link src 172\.18\.0\.3/m)
  }
})

lab.test('B2, B15, E7, E9: host, network ls and inspect show it as Docker does', async t => {
  const { id, wayOut } = await lab.task(NODE, 'web')
  t.match(wayOut, { network: 'tapmesh_gwbridge', interface: 'eth1', address: '172.18.0.3',
    prefix: 16, gateway: '172.18.0.1', mac: '02:42:ac:12:00:03', mtu: 1500 })
  t.match(await lab.out(NODE, 'ip', 'address', 'show', 'dev', 'tapmesh_gw'),
    /mtu 1500[^]*inet 172\.18\.0\.1\/16/)
  t.match(await lab.tapmesh(NODE, 'network', 'ls'),
    /^[0-9a-f]{12} +tapmesh_gwbridge +bridge +local +172\.18\.0\.0\/16/m)
  const shown = JSON.parse(await lab.tapmesh(NODE, 'network', 'inspect', 'tapmesh_gwbridge'))
  t.match(shown, [{
    Name: 'tapmesh_gwbridge', Scope: 'local', Driver: 'bridge',
    IPAM: { Config: [{ Subnet: '172.18.0.0/16', Gateway: '172.18.0.1' }] },
    Containers: { [id]: { Name: `gateway_${id.slice(0, 12)}`, MacAddress: '02:42:ac:12:00:03',
      IPv4Address: '172.18.0.3/16' } },
    Options: { 'com.docker.network.bridge.enable_icc': 'false' },
  }])
  t.same(JSON.parse(await lab.tapmesh(NODE, 'network', 'inspect', 'docker_gwbridge')), shown,
    "by Docker's name, too")
  t.match(await lab.tapmesh(NODE, 'status'), /^Egress +172\.18\.0\.0\/16 via tapmesh_gw, 1 task/m)
  for (const words of [['rm', 'tapmesh_gwbridge'], ['create', 'tapmesh_gwbridge']]) {
    t.match(await lab.run(NODE, 'tapmesh', 'network', ...words),
      { code: 1, stderr: /"tapmesh_gwbridge"/ })
  }
})

lab.test('a task of a dual-stack network has IPv6 there at once, until it leaves that network', async t => {
  await lab.createNetwork('dual', [NODE], { ipv6: true })
  const addresses = () => lab.out(`${NODE}/web`, 'ip', '-6', '-o', 'address', 'show', 'dev', 'eth1')
  await lab.client(NODE).connectTask('dual', { task: 'web' })
  await lab.client(NODE).disconnectTask('dual', 'web')
  t.equal(await addresses(), '')
  const { wayOut } = await lab.client(NODE).connectTask('dual', { task: 'web' })
  t.match(await addresses(), `inet6 ${wayOut?.address6}/64 scope global nodad`)
  t.match(await lab.out(`${NODE}/web`, 'ip', '-6', 'route'), `default via ${wayOut?.gateway6} dev eth1`)
  t.match(await lab.tapmesh(NODE, 'status'), /^Egress +fd\S+::\/64 via tapmesh_gw, 1 task, forwarding on /m)
  t.notMatch(await lab.out('node2', 'nft', 'list', 'tables'), 'ip6', 'a node without such tasks has no IPv6 rules')
})

lab.test('C15: ping and curl get out, with an address of the host', async t => {
  lab.start('inet', 'tapmesh', 'whoami', '--port', '80')
  for (const { client, host, inet, name, ofNode, version } of FAMILIES) {
    const { echo, inetSees } = OF_FAMILY[version]
    const capture = await tcpdump(lab, 'client', 'eth1', `${echo} and src host ${ofNode(NODE)}`)
    for (const target of [inet, client]) t.ok(await isEchoed(lab, `${NODE}/web`, target), target)
    await capture.atLeast(1)
    await capture.stop()
    const page = await until('the page', async () => {
      const { code, stdout } = await lab.run(`${NODE}/web`, 'curl', '-s', `http://${host(inet)}/`)
      return code === 0 && stdout
    })
    t.match(page, /^Hostname: inet$/m, name)
    t.match(page, `RemoteAddr: ${host(inetSees)}:`, name)
  }
})

lab.test('tasks of a node do not meet there, and nobody comes in', async t => {
  await lab.bareTask(NODE, 'other', 'dual')
  const { wayOut } = await lab.task(NODE, 'other')
  t.equal(wayOut?.address, '172.18.0.4')
  await Promise.all(FAMILIES.map(async ({ inet, name, ofNode, version }) => {
    const [other, gateway] = version === 4 ? [wayOut!.address, wayOut!.gateway] : [wayOut!.address6!, wayOut!.gateway6!]
    const { foreign } = OF_FAMILY[version]
    t.ok(await isSilent(lab, `${NODE}/web`, other), `${name}: as a neighbor`)
    await lab.out(`${NODE}/web`, 'ip', 'route', 'add', other, 'via', gateway)
    t.ok(await isSilent(lab, `${NODE}/web`, other), `${name}: through the host`)
    t.ok(await isEchoed(lab, NODE, other), `${name}: the host itself reaches it`)
    await lab.sh('client', `ip route add ${other} via ${ofNode(NODE)}; ip route add ${inet} via ${ofNode(NODE)}`)
    t.ok(await isSilent(lab, 'client', other), `${name}: from outside`)
    t.ok(await isSilent(lab, 'client', inet), `${name}: the node is no router for others`)
    await lab.out(`${NODE}/web`, 'ip', 'address', 'add', foreign, 'dev', 'lo')
    t.ok(await isSilent(lab, `${NODE}/web`, inet, '-I', foreign), `${name}: from an address that is not its own`)
    await lab.out(`${NODE}/web`, 'ip', 'address', 'del', `${foreign}/${version === 4 ? 32 : 128}`, 'dev', 'lo')
    const dropped = await lab.out(NODE, 'nft', 'list', 'ruleset', version === 4 ? 'ip' : 'ip6')
    for (const rule of ['isolate tasks from each other', 'drop other inbound traffic', 'do not forward unrelated']) {
      t.match(dropped, new RegExp(`packets [1-9].*${rule}`), `${name}: ${rule}`)
    }
  }))
})

lab.test('a host that answers no question for its addresses is a way out, too', async t => {
  const knobs = ['arp_ignore=8', 'arp_announce=2', 'arp_filter=1', 'rp_filter=1']
  const set = (...words: string[]) =>
    lab.out(NODE, 'sysctl', '-qw', ...words.map(word => `net.ipv4.conf.all.${word}`))
  await set(...knobs)
  await lab.bareTask(NODE, 'asks', 'mynet')
  for (const task of ['web', 'asks']) t.ok(await isEchoed(lab, `${NODE}/${task}`, INET), task)
  t.match(await lab.out(`${NODE}/asks`, 'ip', 'neighbour', 'show', 'dev', 'eth1'),
    /^172\.18\.0\.1 lladdr 02:42:ac:12:00:01 PERMANENT/m)
  await set(...knobs.map(knob => knob.replace(/\d/, '0')))
  await lab.client(NODE).removeTask('asks')
})

lab.test('a narrow path is told of, and long transfers pass', async t => {
  await inRouter('nat1', 'ip', 'link', 'set', 'dev', 'wan', 'mtu', '1300')
  const long = ['-c1', '-W2', '-M', 'do', '-s', '1400']
  lab.start('inet', process.execPath, SERVER, '8000')
  await until('the server of files', async () =>
    (await lab.run('inet', 'curl', '-sfo', '/dev/null', 'http://127.0.0.1:8000/')).code === 0)
  for (const { headerBytes, host, inet, name } of FAMILIES) {
    await until(`${name}: the packet is too big`, async () =>
      /mtu ?[=:] ?1300/.test((await ping(lab, `${NODE}/web`, inet, ...long)).text))
    t.ok(await isEchoed(lab, `${NODE}/web`, inet, '-M', 'do', '-s', `${1292 - headerBytes}`), name)
    const [url, hash] = [`http://${host(inet)}:8000/`, sha256(makeOctets())]
    const got = await lab.sh(`${NODE}/web`, `curl -gsS --fail --max-time 100 '${url}' | sha256sum`)
    t.equal(got, `${hash}  -\n`, name)
    t.equal(await curl(lab, `${NODE}/web`, '--upload-file', FILE, url), hash, name)
  }
  await inRouter('nat1', 'ip', 'link', 'set', 'dev', 'wan', 'mtu', '1500')
})

lab.test("egress has the uplink's MTU or its network's, and TCP needs no ICMP", async t => {
  const mtuOf = async (task: string): Promise<number> =>
    Number(await lab.out(`${NODE}/${task}`, 'cat', '/sys/class/net/eth1/mtu'))
  const untilMtu = (task: string, mtu: number) => until(`${task} has MTU ${mtu}`, async () => await mtuOf(task) === mtu)
  const transfer = async (what: string): Promise<void> => {
    await lab.sh('inet', 'ip route flush cache; ip -6 route flush cache')
    await lab.sh(`${NODE}/web`, 'ip route flush cache; ip -6 route flush cache')
    for (const { host, inet, name } of FAMILIES) {
      const [url, hash] = [`http://${host(inet)}:8000/`, sha256(makeOctets())]
      const got = await lab.sh(`${NODE}/web`, `curl -gsS --fail --max-time 100 '${url}' | sha256sum`)
      t.equal(got, `${hash}  -\n`, `${what}: ${name} download`)
      t.equal(await curl(lab, `${NODE}/web`, '--upload-file', FILE, url), hash, `${what}: ${name} upload`)
    }
  }
  lab.start('inet', process.execPath, SERVER, '8000')
  await until('the server of files', async () =>
    (await lab.run('inet', 'curl', '-sfo', '/dev/null', 'http://127.0.0.1:8000/')).code === 0)
  await lab.tapmesh(NODE, 'network', 'create', '-o', 'com.docker.network.driver.mtu=1300', 'narrow')
  await lab.bareTask(NODE, 'narrow', 'narrow')
  t.equal(await mtuOf('narrow'), 1300)
  // The path carries 1,340 bytes, and reports nothing.
  await inRouter('nat1', 'nft', `add table inet hole; add chain inet hole out { type filter hook output priority 0; }
    add rule inet hole out icmp type destination-unreachable drop; add rule inet hole out icmpv6 type packet-too-big drop`)
  await inRouter('nat1', 'ip', 'link', 'set', 'dev', 'wan', 'mtu', '1340')
  await inRouter('nat1', 'ip', 'link', 'set', 'dev', 'lan', 'mtu', '1340')

  const hops = await Promise.all(FAMILIES.map(async ({ inet }) =>
    `${inet} ${/via \S+ dev \S+/.exec(await lab.out(NODE, 'ip', 'route', 'get', inet))![0]}`))
  for (const hop of hops) await lab.sh(NODE, `ip route add ${hop} mtu 1340`)
  await transfer('a narrow route')
  t.equal(await mtuOf('web'), 1500)
  for (const hop of hops) await lab.sh(NODE, `ip route del ${hop}`)

  await lab.sh(NODE, `ip link add name unplugged up mtu 600 type veth peer name unplugged-peer
    ip route add default dev unplugged metric 9000; ip link set dev eth0 mtu 1340`)
  await untilMtu('web', 1340)
  t.equal((await lab.task(NODE, 'web')).wayOut?.mtu, 1340)
  t.equal(await mtuOf('narrow'), 1300)

  await lab.sh(NODE, `ip link add name vpn up mtu 1200 type veth peer name vpn-peer; ip link set dev vpn-peer up
    ip route add default dev vpn table 51820`)
  await untilMtu('narrow', 1200)
  await untilMtu('web', 1280)
  await until('the IPv4 route has the MTU', async () => /^default .* mtu 1200/.test(await lab.sh(`${NODE}/web`, 'ip route')))
  await transfer('a VPN below the minimum of IPv6')

  await lab.sh(`${NODE}/narrow`, 'ip link set dev eth1 mtu 1000')
  await lab.sh(NODE, 'ip link del dev vpn; ip link del dev unplugged; ip link set dev eth0 mtu 1500')
  await untilMtu('web', 1500)
  await until('the route is as before', async () => !(await lab.sh(`${NODE}/web`, 'ip route')).includes('mtu'))
  const { device } = (await lab.task(NODE, 'narrow')).wayOut!
  await until("the host's end has the network's MTU, and no IPv6", async () =>
    await lab.sh(NODE, `cat /sys/class/net/${device}/mtu /proc/sys/net/ipv6/conf/${device}/disable_ipv6 || :`) === '1300\n1\n')
  t.equal(await mtuOf('narrow'), 1000, 'a task keeps the lower MTU that it has set')

  await lab.sh(NODE, `cp ${CONFIG} ${CONFIG}.first; echo 'egress: {mtu: 1340}' >>${CONFIG}
    kill -HUP ${(await lab.status(NODE)).pid}`)
  await untilMtu('web', 1340)
  await transfer('egress.mtu')
  await lab.sh(NODE, `mv ${CONFIG}.first ${CONFIG}; kill -HUP ${(await lab.status(NODE)).pid}`)
  await untilMtu('web', 1500)
  await lab.tapmesh(NODE, 'network', 'create', '--opt', 'com.docker.network.driver.mtu=1360', 'docker_gwbridge')
  await untilMtu('web', 1360)
  await lab.tapmesh(NODE, 'network', 'rm', 'docker_gwbridge')
  await untilMtu('web', 1500)
  for (const link of ['wan', 'lan']) await inRouter('nat1', 'ip', 'link', 'set', 'dev', link, 'mtu', '1500')
  await inRouter('nat1', 'nft', 'delete table inet hole')
  await lab.client(NODE).removeTask('narrow')
})

lab.test('a task of internal networks has none, until it gets another network', async t => {
  await lab.createNetwork('inner', [NODE], { internal: true })
  await lab.bareTask(NODE, 'shy', 'inner')
  t.equal((await lab.task(NODE, 'shy')).wayOut, null)
  t.same((await lab.out(`${NODE}/shy`, 'ls', '/sys/class/net')).trim().split('\n'), ['eth0', 'lo'])
  t.match((await ping(lab, `${NODE}/shy`, INET)).text, 'Network is unreachable')
  await lab.client(NODE).connectTask('mynet', { task: 'shy' })
  t.match(await lab.task(NODE, 'shy'), { endpoints: [{ interface: 'eth0' }, { interface: 'eth1' }],
    wayOut: { interface: 'eth2', address: '172.18.0.7' } })
  t.ok(await isEchoed(lab, `${NODE}/shy`, INET))
  await lab.client(NODE).disconnectTask('mynet', 'shy')
  t.equal((await lab.task(NODE, 'shy')).wayOut, null)
  t.same((await lab.out(`${NODE}/shy`, 'ls', '/sys/class/net')).trim().split('\n'), ['eth0', 'lo'])
  await lab.client(NODE).removeTask('shy')
})

lab.test('multicast and broadcast use the first network, unless the task has its own route', async t => {
  const device = async (task: string, address: string): Promise<string | undefined> =>
    / dev (\w+)/.exec(await lab.out(`${NODE}/${task}`, 'ip', 'route', 'get', address))?.[1]
  await lab.createNetwork('second', [NODE])
  await lab.bareTask(NODE, 'sender', '', { networks: [{ network: 'mynet' }, { network: 'second' }] })
  for (const group of ['239.1.2.3', '224.0.0.251', '255.255.255.255']) {
    const receiver = lab.start(`${NODE}/web`, 'python3', '-u', MULTICAST, 'receive', group)
    await until('the receiver listens', () => receiver.stdout !== '')
    await lab.out(`${NODE}/sender`, 'python3', MULTICAST, 'send', group)
    await until(`a datagram to ${group} arrives`, () => receiver.stdout.includes('hello'))
    t.equal(await device('sender', group), 'eth0', group)
  }
  await lab.out(`${NODE}/sender`, 'ip', 'route', 'add', '224.0.0.0/4', 'dev', 'eth1')
  await lab.client(NODE).disconnectTask('mynet', 'sender')
  t.equal(await device('sender', '255.255.255.255'), 'eth2', 'the next network takes over')
  t.equal(await device('sender', '239.1.2.3'), 'eth1', 'its own route stays')
  await lab.client(NODE).removeTask('sender')
}, { tools: ['python3'] })
