// Paths of the underlay that are narrower than its devices: they are measured, and tasks that run
// already have the MTU that fits, with and without a word from the router on the way.
import { isDeepStrictEqual } from 'node:util'
import { peersOf, untilEqual } from '../harness/cluster.ts'
import { FAMILIES } from '../harness/families.ts'
import { useLab } from '../harness/lab.ts'
import { makeOctets, SERVER, sha256 } from '../harness/octets-server.ts'
import { mssOf, sizesTold, sumOf, SYNS, whileWide } from '../harness/segment-size.ts'
import { download, streamHash, streamServer, untilStreams, upload } from '../harness/stream-server.ts'
import { tcpdump } from '../harness/tcpdump.ts'
import { ONE_REPLY, ping, untilListens, untilReached } from '../harness/traffic.ts'
import { untilSame } from '../harness/until-same.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({
  nodes: 3, peers: 'cluster',
  needs: { tools: ['ping', 'curl', 'nft', 'tcpdump', 'ss'], rawSocket: true },
})
/** The hosts of the two tasks, and between them the router, which is a node as well. */
const [NEAR, ROUTER, FAR] = ['node1', 'node2', 'node3'] as const
const [NEAR_ADDRESS, ROUTER_ADDRESS, FAR_ADDRESS] = ['192.168.56.11', '192.168.56.12',
  '192.168.56.13'] as const
const A = 'node1/a'
const B = '10.0.1.13'
const MYNET = { subnet: '10.0.1.0/24', subnet6: 'fd00:1::/64' }
const NARROW = 1400
const VXLAN = 50
const TRANSFER_BYTES = 5_000_000

/** Both ways between the two hosts lead through the third, which passes packets of this size. */
async function setRouter(mtu: number): Promise<void> {
  for (const address of [NEAR_ADDRESS, FAR_ADDRESS]) {
    await lab.out(ROUTER, 'ip', 'route', 'replace', `${address}/32`, 'dev', 'eth1', 'mtu', 'lock',
      String(mtu))
  }
}

/** A router that drops what is too long and says nothing: a black hole. */
async function setSilence(isSilent: boolean): Promise<void> {
  await lab.sh(ROUTER, isSilent ? `nft -f - <<'NFT'
table ip silence {
  chain output {
    type filter hook output priority 0
    icmp type destination-unreachable counter drop
  }
}
NFT` : 'nft delete table ip silence')
}

async function untilTasksHave(mtu: number): Promise<number> {
  const beganMs = performance.now()
  await until(`tasks with MTU ${mtu}`, async () => {
    const seen = await Promise.all([A, 'node3/b'].map(task =>
      lab.out(task, 'cat', '/sys/class/net/eth0/mtu')))
    return seen.every(text => Number(text) === mtu)
  })
  return Math.round(performance.now() - beganMs)
}

/** What `node` knows of the ways to the others, by their names. */
async function pathsOf(node: string): Promise<Record<string, number | null>> {
  return Object.fromEntries((await peersOf(lab, node)).map(peer => [peer.name, peer.pathMtuOctets]))
}

async function untilPaths(node: string, wanted: Record<string, number>): Promise<void> {
  await until(`${node} knows the paths ${JSON.stringify(wanted)}`, async () =>
    isDeepStrictEqual(await pathsOf(node), wanted))
}

const fetchSum = () => lab.sh(A, `curl -sS --fail --max-time 60 http://${B}:8000/ | sha256sum`)

lab.test('a path as wide as the devices changes nothing', async () => {
  await lab.sh(ROUTER, `echo 1 > /proc/sys/net/ipv4/ip_forward
    echo 0 > /proc/sys/net/ipv4/conf/all/send_redirects
    echo 0 > /proc/sys/net/ipv4/conf/eth1/send_redirects`)
  await setRouter(1500)
  await lab.out(NEAR, 'ip', 'route', 'add', `${FAR_ADDRESS}/32`, 'via', ROUTER_ADDRESS)
  await lab.out(FAR, 'ip', 'route', 'add', `${NEAR_ADDRESS}/32`, 'via', ROUTER_ADDRESS)
  await lab.createNetwork('mynet', [NEAR], { ipv6: true, subnet6: MYNET.subnet6 })
  await untilEqual(lab)
  await lab.bareTask(NEAR, 'a', 'mynet,ip=10.0.1.11')
  await lab.runTask(FAR, 'b', `mynet,ip=${B}`, process.execPath, SERVER, '8000')
  await untilListens(lab, `${FAR}/b`, 8000)
  await untilReached(lab, A, B)
  await until('all paths are known', async () =>
    Object.values(await pathsOf(NEAR)).every(octets => octets === 1500))
  await untilTasksHave(1450)
})

lab.test('the router gets narrower: running tasks follow, and everything still passes', async t => {
  await setRouter(NARROW)
  t.comment(`tasks have it after ${await untilTasksHave(NARROW - VXLAN)} ms`)
  await untilPaths(NEAR, { [ROUTER]: 1500, [FAR]: NARROW })
  await untilPaths(FAR, { [NEAR]: NARROW, [ROUTER]: 1500 })
  t.match(await lab.tapmesh(NEAR, 'network', 'inspect', 'mynet'), /"Mtu": 1350/)
  t.match((await lab.task(NEAR, 'a')).endpoints, [{ mtu: NARROW - VXLAN }])
  const server = lab.start('node3/b', ...streamServer(8001))
  for (const { name, flag, headerBytes, host, inNetwork } of FAMILIES) {
    const [target, fits] = [inNetwork(MYNET, B), NARROW - VXLAN - headerBytes - 8]
    t.equal((await ping(lab, A, target, flag, ...ONE_REPLY, '-M', 'do', '-s', String(fits))).received, 1, name)
    t.match((await ping(lab, A, target, '-c1', '-W0.1', '-M', 'do', '-s', String(fits + 1))).text, /mtu(=|: )1350/, name)
    const url = `http://${host(target)}:8001`
    await untilStreams(lab, A, url)
    for (const transfer of [download, upload]) {
      t.equal(await transfer(lab, A, url, TRANSFER_BYTES), streamHash(TRANSFER_BYTES), `${name}: ${transfer.name}`)
    }
  }
  await server.stop()
})

lab.test('connections of tasks with a larger MTU begin with what fits: nothing is too large',
  async t => {
    const devices = [A, 'node3/b'].map(where => ({ where, name: 'eth0' }))
    const counts = async () => [await sumOf(lab, 'icmp.too_large_sent'),
      await sumOf(lab, 'tcp.mss_clamped')] as const
    const [{ captures, before }, sum] = await whileWide(lab, devices, 1450, async () => ({
      captures: await Promise.all(devices.map(({ where, name }) =>
        tcpdump(lab, where, name, SYNS))),
      before: await counts(),
    }), fetchSum)
    const after = await counts()
    for (const capture of captures) await capture.atLeast(2)
    const told = await Promise.all(captures.map(sizesTold))
    t.equal(sum, `${sha256(makeOctets())}  -\n`)
    t.strictSame(told, [['10.0.1.11 1410', `${B} 1310`], ['10.0.1.11 1310', `${B} 1410`]])
    t.equal(after[0] - before[0], 0)
    // A late reply makes the kernel repeat a SYN, and each copy is clamped.
    const sent = captures.flatMap(capture => capture.frames()).filter(frame => mssOf(frame) === 1410)
    t.equal(after[1] - before[1], sent.length, 'each SYN and SYN-ACK is clamped once')
  })

lab.test('tapmesh ping shows it', async t => {
  t.match(await lab.tapmesh(NEAR, 'ping', '-c', '2', FAR), /\nPath MTU: 1400 bytes/)
})

lab.test('a task with a larger MTU of its own is told the right one, in ICMP', async t => {
  const told = /Frag needed.*\(mtu = 1350\)/
  await until('fragmentation needed', async () => {
    await lab.sh(A, 'ip link set dev eth0 mtu 1450; ip route flush cache')
    return told.test((await ping(lab, A, B, '-c1', '-W2', '-M', 'do', '-s', '1400')).text)
  })
  await untilTasksHave(NARROW - VXLAN)
  t.pass('the reconciler gives it its MTU again')
})

lab.test('a new task gets the MTU that fits', async t => {
  await lab.bareTask(NEAR, 'late', 'mynet')
  t.equal(await lab.out('node1/late', 'cat', '/sys/class/net/eth0/mtu'), '1350\n')
})

lab.test('a restart begins with what was known', async t => {
  const watch = lab.start(A, 'ip', 'monitor', 'link')
  await until('changes are seen', async () => {
    await lab.sh(A, 'ip link set dev lo down; ip link set dev lo up')
    return watch.stdout.includes('lo:')
  })
  await lab.daemon(NEAR, 'restart')
  await until('the path is known again', async () => (await pathsOf(NEAR))[FAR] === NARROW)
  await lab.out(A, 'ip', 'link', 'set', 'dev', 'lo', 'mtu', '60000')
  await until('the last change', () => watch.stdout.includes('mtu 60000'))
  await watch.stop()
  t.notMatch(watch.stdout, 'mtu 1450')
})

const addressesOf = (task: string) => lab.out(task, 'ip', 'address', 'show', 'dev', 'eth0')
const A_IPV6 = 'inet6 fe80::42:aff:fe00:10b/64'

lab.test('on a path too narrow for IPv6 tasks go on with IPv4, and new ones start', async t => {
  t.match(await addressesOf(A), A_IPV6)
  await setRouter(1300)
  await untilTasksHave(1250)
  await lab.bareTask(NEAR, 'thin', 'mynet')
  for (const task of [A, 'node1/thin']) t.notMatch(await addressesOf(task), 'inet6', task)
  t.match(await lab.task(NEAR, 'thin'), { error: null, endpoints: [{ ipv6: '', mtu: 1250 }] })
  t.equal((await ping(lab, A, B)).received, 1)
})

lab.test('the router gets wider again: so do tasks, and nothing remembers', async t => {
  await setRouter(1500)
  const pinged = (from: string, to: string) => lab.client(from).pingNode(to, 2)
  await until('both know it, for it was asked for', async () => (await Promise.all([
    pinged(NEAR, FAR), pinged(FAR, NEAR),
  ])).every(view => view.pathMtuOctets === 1500))
  await untilTasksHave(1450)
  await until('a ping as long as it may be', async () =>
    (await ping(lab, A, B, '-c1', '-W1', '-M', 'do', '-s', '1422')).received === 1)
  await until('IPv6 is back', async () => (await addressesOf(A)).includes(A_IPV6))
  await untilReached(lab, A, 'fd00:1::d')
  const settings = ['addr_gen_mode', 'accept_ra', 'router_solicitations']
  // The kernel may create the same address before the daemon has written these settings.
  await untilSame(t, 'and no router is asked for',
    () => lab.out(A, 'sysctl', '-n', ...settings.map(name => `net.ipv6.conf.eth0.${name}`)), '1\n0\n0\n')
})

lab.test('a router that is silent about it is found out as well', async t => {
  await setSilence(true)
  await setRouter(NARROW)
  t.comment(`tasks have it after ${await untilTasksHave(NARROW - VXLAN)} ms`)
  await untilPaths(NEAR, { [ROUTER]: 1500, [FAR]: NARROW })
  t.match(await lab.out(ROUTER, 'nft', 'list', 'table', 'ip', 'silence'),
    /counter packets [1-9]/, 'it had something to say')
  t.equal(await fetchSum(), `${sha256(makeOctets())}  -\n`)
  await setSilence(false)
})

lab.test('a node that leaves the cluster knows of no paths, and has the MTU of its device',
  async t => {
    await lab.client(NEAR).leaveCluster(true)
    await lab.client(FAR).leaveCluster(true)
    await untilTasksHave(1450)
    await lab.daemon(NEAR, 'restart')
    t.match((await lab.task(NEAR, 'a')).endpoints, [{ mtu: 1450 }])
  })
