// Probes of UDP port 4789 between nodes: blocked in one or both directions, a low path MTU, dropped UDP GSO batches, a
// kernel device on the same port, and a node that does not support probes. Each problem is reported with a fix that
// works, and a healthy lab reports nothing.
import type { Test } from 'tap'
import { ConflictError } from '../../src/api/client.ts'
import type { Finding } from '../../src/daemon/diagnostics/doctor/views.ts'
import { untilWhole } from '../harness/cluster.ts'
import { deployNetwork } from '../harness/deploy.ts'
import { Lab, useLab } from '../harness/lab.ts'
import { RELEASE, useRelease } from '../harness/release.ts'
import { ping, untilReached } from '../harness/traffic.ts'
import { typedAt } from '../harness/typed.ts'
import { until } from '../harness/wait.ts'

const failureDetectionMultiplier = 20
const lab = useLab({ nodes: 3, peers: 'cluster', timers: { failureDetectionMultiplier },
  needs: { tools: ['nft', 'ip', 'ping', 'python3', 'script'], links: ['vxlan'], cap: true, commit: RELEASE } })
const tree = useRelease(lab.lacks === false, failureDetectionMultiplier)
const [NEAR, FAR] = ['node1', 'node3'] as const
const CLOSED = 'node1 -> node3: UDP 4789 is blocked, although port 7946 is open. '
  + 'Tasks on these nodes cannot communicate. Open the port on node3 for node1.'
const LOGGED = 'tunnel connectivity lost'

/**
 * The tunnel's state between `node` and `other`, as `node` sees it now: outbound, then inbound, as in "open closed".
 */
async function ways(node: string, other: string): Promise<string> {
  const tunnel = (await lab.client(node).peers(true)).find(({ name }) => name === other)?.tunnel
  return `${tunnel?.out} ${tunnel?.in}`
}

async function untilWays(node: string, other: string, wanted: string): Promise<void> {
  let seen = ''
  await until(`${node} sees the ways to ${other} as ${wanted}`, async () => {
    seen = await ways(node, other)
    return seen === wanted
  }).catch(error => { throw new Error(`${error.message}, but as ${seen}`) })
}

/** Polls a command's output: a tunnel is "unknown" for a moment whenever a node takes 2 s to respond to probes. */
async function untilShown(look: () => Promise<string[]>, ...lines: (RegExp | string)[]): Promise<string[]> {
  let seen: string[] = []
  return until(`the output has ${lines.join(', ')}`, async () => {
    seen = await look()
    return lines.every((line, n) => typeof line === 'string' ? seen[n]?.includes(line) : line.test(seen[n] ?? ''))
      && seen
  }).catch(error => { throw new Error(`${error.message}, but is:\n${seen.join('\n')}`) })
}

/** In a terminal so wide that no line wraps. */
const peersAt = (node: string) => (): Promise<string[]> => typedAt(lab, node, 'tapmesh peers', 1000)

/** Drops matching underlay traffic that arrives at `node`. Each call replaces the previous rule. */
const drop = (node: string, rule: string): Promise<string> => lab.sh(node, `nft -f - <<'NFT'
table inet site
delete table inet site
table inet site {
  chain input {
    type filter hook input priority 0
    ${rule} drop
  }
}
NFT`)

async function findings(): Promise<readonly Finding[]> {
  return (await lab.client(NEAR).doctor()).checks.flatMap(one => one.findings)
}

const untilSilent = (): Promise<unknown> =>
  until('the doctor finds nothing', async () => (await findings()).length === 0)

/** Waits until the doctor reports all of these, each for its node, and returns the suggested fixes. */
async function found(t: Test, ...wanted: readonly [node: string, text: RegExp][]): Promise<string[]> {
  let all: readonly Finding[] = []
  const find = ([node, text]: typeof wanted[number]): Finding | undefined =>
    all.find(one => one.node === node && text.test(one.text))
  await until('the doctor says it', async () => {
    all = await findings()
    return wanted.every(find)
  }).catch(error => t.fail(String(error), { found: all }))
  return wanted.map(one => find(one)?.mend ?? '')
}

lab.test('in a healthy lab all tunnels are open, and nothing is reported', async t => {
  await deployNetwork(lab, 'mynet')
  await lab.bareTask(NEAR, 'a', 'mynet,ip=10.0.1.11')
  await lab.bareTask(FAR, 'b', 'mynet,ip=10.0.1.13')
  await untilReached(lab, `${NEAR}/a`, '10.0.1.13')
  for (const node of lab.nodes) {
    for (const other of lab.nodes) if (other !== node) await untilWays(node, other, 'open open')
    t.notMatch(await lab.log(node), LOGGED)
    t.equal(await lab.drops(node, 'bad_vni'), 0)
  }
  const lines = await untilShown(peersAt(NEAR), / TUNNEL /, /^node2 .* alive +open /, /^node3 .* alive +open /)
  t.equal(lines.length, 3)
  t.match(await lab.tapmesh(NEAR, 'peers'), /^PEER +ADDRESS +STATE +RTT +TABLES +LAST SEEN +PATH MTU +REASON\n/,
    'a program reads what it has always read')
})

lab.test('one direction blocked: both ends, the log and the doctor report it, and the fix works', async t => {
  await drop(FAR, 'ip saddr 192.168.56.11 udp dport 4789')
  await untilWays(NEAR, FAR, 'closed open') // a result from the last second is reused
  await untilShown(peersAt(NEAR), /TUNNEL/, / open /, /^node3 .* closed out /, '', CLOSED)
  await untilShown(peersAt(FAR), /TUNNEL/, /^node1 .* closed in /, / open /, '', CLOSED)
  await untilShown(async () => [await lab.tapmesh(NEAR, 'ping', '-c1', FAR)], CLOSED)
  await untilShown(async () => [await lab.tapmesh(NEAR, 'status')], `Tunnels    ${CLOSED}`)
  t.equal((await ping(lab, `${NEAR}/a`, '10.0.1.13', '-c1', '-W1')).received, 0)
  const [way, mend] = await found(t, ['node1 → node3', /^UDP port 4789 is blocked \(gossip port 7946 is open\): /],
    [FAR, new RegExp('^traffic from node1 to UDP port 4789 reaches eth1 but is dropped: '
      + 'rule "ip saddr 192.168.56.11 udp dport 4789 drop" of chain input of nftables table inet site$')])
  t.equal(way, 'allow UDP port 4789 from node1 on node3')
  t.match(mend, 'ip saddr { 192.168.56.11, 192.168.56.12 } udp dport 4789 accept')
  await lab.sh(FAR, mend!)
  await untilReached(lab, `${NEAR}/a`, '10.0.1.13')
  await untilWays(NEAR, FAR, 'open open')
  for (const node of [NEAR, FAR]) {
    const log = await until('the log says that it is open', async () => {
      const text = await lab.log(node)
      return text.includes('tunnel connectivity restored') && text
    })
    t.equal(log.split(LOGGED).length, 2, `${node} has said it once`)
  }
})

lab.test('both directions blocked in transit: the doctor reports that nothing arrives', async t => {
  await lab.sh(NEAR, `nft -f - <<'NFT'
table inet between {
  chain output { type filter hook output priority 0; ip daddr 192.168.56.13 udp dport 4789 drop; }
  chain input { type filter hook prerouting priority -400; ip saddr 192.168.56.13 udp dport 4789 drop; }
}
NFT`)
  await untilWays(NEAR, FAR, 'closed closed')
  await untilWays(FAR, NEAR, 'closed closed')
  await untilWays(NEAR, 'node2', 'open open')
  t.match(await found(t, [FAR, /^traffic from node1 to UDP port 4789 does not reach eth1$/]),
    [/^allow UDP port 4789 from node1 in the firewalls, /])
  await lab.sh(NEAR, 'nft delete table inet between')
  await untilWays(FAR, NEAR, 'open open')
})

/** Repeatedly sends a network's frame and a fake probe, and prints each response. */
const STRANGER = `import socket, sys
udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
udp.bind(('192.168.56.1', 7946))
udp.settimeout(0.2)
while True:
    for octets in sys.argv[1:]: udp.sendto(bytes.fromhex(octets), ('192.168.56.11', 4789))
    try: print('answer', udp.recv(2000), flush=True)
    except TimeoutError: pass`

lab.test('a path silently limited to 1400 bytes is found, and an unknown sender gets no response', async t => {
  const { vni } = (await lab.status(NEAR)).networks.find(({ name }) => name === 'mynet')!
  const stranger = lab.start('client', 'python3', '-c', STRANGER,
    '0800000000000000 02746d507200 02746d507200 88b5 0003 616263',
    `08000000${vni.toString(16).padStart(6, '0')}00 ffffffffffff 020000000001 9000 ${'00'.repeat(46)}`)
  await drop(FAR, 'udp dport 4789 meta length 1401-1500')
  t.match(await found(t,
    ['node1 → node3', /^1500-byte packets \(network MTU 1450\) are dropped because the path MTU is 1400: /],
    [NEAR, /^unknown VTEP 192\.168\.56\.1 sends packets to UDP port 4789: /]),
  [/ tapmesh network create --mtu 1350 /, /^block UDP port 4789 from that address, /])
  await stranger.stop()
  t.equal(stranger.stdout, '')
  t.ok((await lab.status(NEAR)).cluster!.counters['tunnels.refused']! > 0, 'it is counted')
  for (const [node, task] of [[NEAR, 'a'], [FAR, 'b']] as const) await lab.client(node).removeTask(task, true)
  await until('mynet is unused', () => lab.client(NEAR).removeNetwork('mynet').then(() => true, error => {
    if (!(error instanceof ConflictError)) throw error
  }))
  await lab.createNetwork('mynet', [NEAR], { mtu: 1350 })
  await untilSilent()
})

lab.test('dropped UDP GSO batches, and a kernel VXLAN device that wants the same port', async t => {
  const add = 'ip link add name vx0 type vxlan id 42 dstport 4789 dev eth1'
  await lab.sh(FAR, add)
  await drop(FAR, 'udp dport 4789 meta length > 1500')
  const [setting, mend] = await found(t, ['node1 → node3', /^UDP GSO batches are dropped/],
    [FAR, /^kernel VXLAN device vx0 is also configured for UDP port 4789/])
  t.match(setting, /plane: \{udpSegment: false\}/)
  await lab.sh(FAR, `nft delete table inet site; ${mend}`)
  // For the downgrade in the next test.
  await lab.tapmesh(FAR, 'cluster', 'feature-level', '--max', '3')
  await lab.daemon(FAR, 'stop')
  await lab.sh(FAR, `${add}; ip link set dev vx0 up`)
  const { code, stderr, stdout } = await lab.run(FAR, 'timeout', '100', 'tapmesh', 'daemon')
  t.not(code, 0)
  t.match(stderr + stdout, /UDP 192\.168\.56\.13:4789 is already in use by a kernel VXLAN device /)
  await lab.sh(FAR, mend!)
})

/** The number of probes that the release on FAR has dropped, after it has read all datagrams sent so far. */
async function droppedProbes(): Promise<number> {
  const before = await lab.drops(FAR, 'malformed')
  await lab.sh(NEAR, 'echo >/dev/udp/192.168.56.13/4789')
  await until(`${FAR} has read the marker`, async () => await lab.drops(FAR, 'malformed') > before)
  return lab.drops(FAR, 'bad_vni')
}

lab.test('a node of the first release has no probes: it is unknown, never closed, and is sent none', async t => {
  const old = new Lab({ nodes: 3, tree })
  await lab.tapmesh(FAR, 'daemon', '--export-state')
  await old.daemon(FAR, 'start')
  await untilWhole(lab)
  await untilWays(NEAR, FAR, 'unknown unknown')
  const probes = async (): Promise<number> => (await lab.status(NEAR)).cluster!.counters['tunnels.probesIn']!
  // Until its silence was noticed, it was probed like the daemon that it replaced.
  await untilWays('node2', FAR, 'unknown unknown')
  const early = await droppedProbes()
  const before = await probes()
  await until('node2 was looked at twice more', async () =>
    await ways(NEAR, 'node2') === 'open open' && await probes() >= before + 2)
  t.equal(await ways(NEAR, FAR), 'unknown unknown')
  t.equal(await droppedProbes(), early)
  await untilShown(peersAt(NEAR), /TUNNEL/, /^node2 .* open /, /^node3 .* unknown /)
  t.match(await old.tapmesh(FAR, 'peers'), /node1 .* alive /)
  await old.daemon(FAR, 'stop')
  await lab.daemon(FAR, 'start')
  await untilWays(NEAR, FAR, 'open open')
})
