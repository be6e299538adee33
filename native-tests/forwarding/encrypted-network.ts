// What the tests of encrypted networks share: a cluster with such networks, and functions that inspect its traffic.
import { readFileSync } from 'node:fs'
import type { Test } from 'tap'
import { tokenOf, untilEqual } from '../harness/cluster.ts'
import { EXPERIMENT, frame, sendDatagrams, sendFrames } from '../harness/frames.ts'
import type { Lab } from '../harness/lab.ts'
import { download, streamHash, streamServer, untilStreams, upload } from '../harness/stream-server.ts'
import { tcpdump, TUNNELLED } from '../harness/tcpdump.ts'
import { curl } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'

export const [NODE1, NODE2, NODE3] = ['192.168.56.11', '192.168.56.12', '192.168.56.13']
export const [A, B] = ['10.9.0.11', '10.9.0.12']
export const URL = `http://${B}:8000`
export const PRIVATE = { subnet: '10.9.0.0/24', subnet6: 'fd00:9::/64' }
export const PLAIN = { subnet: '10.8.0.0/24', subnet6: 'fd00:8::/64' }
export const VNI = 5000
export const STATE = '/var/lib/tapmesh'
export const KEYS = `${STATE}/identity/network-keys`
const MARKER = 'what-tasks-say-to-each-other'
export const OCTETS = 10_000_000
/** Ethernet, IPv4 and UDP. */
const OUTER_OCTETS = 42

/**
 * A manager and two workers, with tasks on node1 and node2: a and b in the encrypted network "private", c and d in the
 * unencrypted "plain", e and f in the encrypted "other". node2 has two packet workers.
 * @param ipv6 "private" and "plain" are dual-stack; call silenceTasks() afterwards
 */
export async function setUp(lab: Lab, ipv6 = false): Promise<void> {
  const dualStack = ({ subnet6 }: typeof PLAIN): string[] => ipv6 ? ['--ipv6', '--subnet', subnet6] : []
  await lab.sh('node2', "printf 'plane:\\n  workers: 2\\n' >>/etc/tapmesh/tapmesh.yaml")
  await lab.daemon('node2', 'restart')
  await lab.tapmesh('node1', 'init', '--seal-ingress')
  const token = await tokenOf(lab, 'node1', 'worker')
  for (const node of ['node2', 'node3']) await lab.client(node).joinCluster({ token, seeds: [NODE1] })
  await lab.tapmesh('node1', 'network', 'create', '--opt', 'encrypted', '--subnet', '10.9.0.0/24', '--vni', String(VNI),
    ...dualStack(PRIVATE), 'private')
  await lab.tapmesh('node1', 'network', 'create', '--opt', 'encrypted=false', '--subnet', '10.8.0.0/24',
    ...dualStack(PLAIN), 'plain')
  await lab.tapmesh('node1', 'network', 'create', '-o', 'encrypted=true', '--subnet', '10.7.0.0/24', 'other')
  await untilEqual(lab)
  for (const [near, far, network, net] of [['a', 'b', 'private', 9], ['c', 'd', 'plain', 8],
    ['e', 'f', 'other', 7]] as const) {
    await lab.bareTask('node1', near, `${network},ip=10.${net}.0.11`)
    await lab.runTask('node2', far, `${network},ip=10.${net}.0.12`, ...streamServer(8000))
    await untilStreams(lab, `node1/${near}`, `http://10.${net}.0.12:8000`)
  }
  if (!ipv6) await silenceTasks(lab)
}

/** Without IPv6 they send nothing by themselves. */
export async function silenceTasks(lab: Lab): Promise<void> {
  for (const task of ['node1/a', 'node2/b', 'node1/c', 'node2/d', 'node1/e', 'node2/f']) {
    await lab.out(task, 'sysctl', 'net.ipv6.conf.eth0.disable_ipv6=1')
  }
}

export async function keysOn(lab: Lab, node: string): Promise<string[]> {
  const { id } = await lab.client(node).network('private')
  return JSON.parse(readFileSync(lab.path(node, KEYS), 'utf8')).keys
    .filter(key => key.network === id).map(key => key.secret)
}

/** Whether the marker is to be read on the underlay of node2, when a task there is asked for it. */
export async function showsMarker(lab: Lab, where: string, url: string): Promise<boolean> {
  const capture = await tcpdump(lab, 'node2', 'eth1', TUNNELLED)
  await curl(lab, where, '-o', '/dev/null', '-H', `X-Marker: ${MARKER}`, `${url}/1000`)
  await until('the answer is captured', () => capture.frames().some(({ length }) => length > 1000))
  await capture.stop()
  return capture.file().includes(MARKER)
}

export async function checkStreams(t: Test, lab: Lab, where: string, url: string,
  octets = OCTETS): Promise<void> {
  t.equal(await download(lab, where, url, octets), streamHash(octets), `from ${url}`)
  t.equal(await upload(lab, where, url, octets), streamHash(octets), `to ${url}`)
}

/** A frame from task to task that gets no reply, and its datagram. */
export async function recorded(lab: Lab, from = 'a', to = 'b'): Promise<{ datagram: Buffer; inner: string }> {
  const [source, target] = [await lab.task('node1', from), await lab.task('node2', to)].map(task =>
    task.endpoints[0].mac)
  const inner = frame(target, source, EXPERIMENT, '00'.repeat(47))
  return { datagram: await recordedAgain(lab, inner, from), inner }
}

/** Another datagram with a frame from `recorded`. It needs no API. */
export async function recordedAgain(lab: Lab, inner: string, from = 'a'): Promise<Buffer> {
  const capture = await tcpdump(lab, 'node2', 'eth1',
    `dst ${NODE2} and ${TUNNELLED} and udp[4:2] = ${8 + 26 + 61 + 16}`)
  await sendFrames(lab, `node1/${from}`, 'eth0', inner)
  await capture.atLeast(1)
  await capture.stop()
  return capture.frames()[0].subarray(OUTER_OCTETS)
}

export async function untilDropped(lab: Lab, reason: RegExp, from: string,
  datagrams: (Uint8Array | string)[]): Promise<void> {
  const { drops: before } = await lab.status('node2')
  const risen = async () => Object.entries((await lab.status('node2')).drops)
    .map(([name, n]) => [name, n - (before[name] ?? 0)] as const).filter(([, n]) => n !== 0)
  await sendDatagrams(lab, from, NODE2,
    ...datagrams.map(one => typeof one === 'string' ? one : Buffer.from(one).toString('hex')))
  await until(`${datagrams.length} drops for ${reason}`,
    async () => (await risen()).reduce((sum, [name, n]) => reason.test(name) ? sum + n : sum, 0) >= datagrams.length)
    .catch(async cause => { throw new Error(`${cause.message}; instead: ${(await risen()).join(' ')}`, { cause }) })
}
