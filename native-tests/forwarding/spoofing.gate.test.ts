// Who may send what: an endpoint only from its own addresses, an underlay host only if it is a
// given VTEP. All else is dropped, and counted under a name.
// job: forwarding 5
import type { Test } from 'tap'
import { frame6, icmp6 } from '../../src/path/ipv6.test-kit.ts'
import { FAMILIES } from '../harness/families.ts'
import {
  arp, BROADCAST, EXPERIMENT, frame, sendDatagrams, sendFrames, udpPacket, vxlan,
} from '../harness/frames.ts'
import { useLab } from '../harness/lab.ts'
import { tcpdump } from '../harness/tcpdump.ts'
import { ONE_REPLY, ping, untilReached } from '../harness/traffic.ts'
import { NO_RECONCILING, resetUnderlay } from '../harness/underlay.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 3, timers: NO_RECONCILING, needs: { tools: ['ping', 'tcpdump', 'perl', 'ethtool'] } })
const NODES = ['node1', 'node2']
const A = 'node1/a'
const A_IP = '10.0.1.11'
const A_MAC = '02:42:0a:00:01:0b'
const B_IP = '10.0.1.12'
const B_MAC = '02:42:0a:00:01:0c'
const STRANGER = '10.0.1.99'
const STRANGER_MAC = '02:42:de:ad:00:01'
const MYNET = { subnet: '10.0.1.0/24', subnet6: 'fd00:1::/64' }
const VNI = 4097
/** What node1 had dropped before this file began. */
let earlierDrops: Readonly<Record<string, number>> = {}

/** What was counted under `reason` on node1 while `body` ran, once it is `wanted` or more. */
async function dropsDuring(reason: string, wanted: number, body: () => Promise<unknown>) {
  const before = await lab.drops('node1', reason)
  await body()
  return until(`${wanted} more of drops.${reason}`, async () => {
    const more = await lab.drops('node1', reason) - before
    return more >= wanted && more
  })
}

/**
 * Send one frame from `where` and see whether it leaves its host, by one that surely does.
 * @param isExpected also wait for the frame itself: it is another flow, so the last one may overtake it
 */
async function leaves(t: Test, where: string, octets: string, isExpected = true): Promise<boolean> {
  const own = where === A ? A_MAC : '02:42:0a:00:01:15'
  const last = frame(BROADCAST, own, EXPERIMENT, '656e64')
  const capture = await tcpdump(lab, 'node2/b', 'eth0', `not ip6 and not ether dst ${A_MAC}`)
  await sendFrames(lab, where, 'eth0', octets)
  await sendFrames(lab, where, 'eth0', last)
  const seen = () => capture.frames().map(one => one.toString('hex'))
  await until('the last frame', () => seen().includes(last))
  if (isExpected) await until('the frame itself', () => seen().includes(octets))
  await capture.stop()
  t.comment(`${seen().length} frames seen`)
  return seen().includes(octets)
}

lab.test('an endpoint, and one that is promiscuous', async t => {
  await resetUnderlay(lab, NODES)
  await lab.createNetwork('mynet', NODES, { ipv6: true, subnet6: MYNET.subnet6 })
  await lab.bareTask('node1', 'a', `mynet,ip=${A_IP}`)
  await lab.bareTask('node1', 'free', 'mynet,ip=10.0.1.21', { promiscuous: true })
  await lab.bareTask('node2', 'b', `mynet,ip=${B_IP}`, { promiscuous: true })
  await untilReached(lab, A, B_IP)
  await untilReached(lab, 'node1/free', B_IP)
  t.match(await lab.task('node1', 'free'), { promiscuous: true })
  earlierDrops = (await lab.status('node1')).drops
})

const spoofed: [name: string, reason: string, octets: string][] = [
  ['a MAC that is not its own', 'spoofed_mac',
    frame(B_MAC, STRANGER_MAC, EXPERIMENT, '')],
  ['an IPv4 address that is not its own', 'spoofed_address',
    frame(B_MAC, A_MAC, '0800', udpPacket(STRANGER, B_IP))],
  ['an IPv4 address that is not its own, in a VLAN', 'spoofed_address',
    frame(B_MAC, A_MAC, '0800', udpPacket(STRANGER, B_IP), '81000007')],
  ['an IPv4 address that is not its own, behind three tags', 'too_many_tags',
    frame(B_MAC, A_MAC, '0800', udpPacket(STRANGER, B_IP), '810000008100000081000000')],
  ['ARP that says another has its MAC', 'spoofed_mac',
    frame(BROADCAST, A_MAC, '0806', arp(2, STRANGER_MAC, A_IP, B_IP))],
  ['ARP that takes the address of another', 'spoofed_address',
    frame(BROADCAST, A_MAC, '0806', arp(2, A_MAC, B_IP, A_IP))],
  ['a group address as its own', 'source_is_group',
    frame(B_MAC, '03:42:0a:00:01:0b', EXPERIMENT, '')],
]
for (const [name, reason, octets] of spoofed) {
  lab.test(`dropped: ${name}`, async t => {
    let left = true
    const more = await dropsDuring(reason, 1, async () => { left = await leaves(t, A, octets, false) })
    t.equal(more, 1, `drops.${reason}`)
    t.notOk(left)
  })
}

lab.test('nobody was deceived', async t => {
  t.match(await lab.out('node2/b', 'ip', 'neigh', 'show', A_IP), A_MAC)
  t.equal((await ping(lab, 'node2/b', A_IP)).received, 1)
})

const LIES = ['spoofed_mac', 'spoofed_address']
for (const [name, reason, octets] of spoofed.filter(row => LIES.includes(row[1]))) {
  lab.test(`passed by a promiscuous endpoint: ${name}`, async t => {
    const before = await lab.drops('node1', reason)
    t.ok(await leaves(t, 'node1/free', octets))
    t.equal(await lab.drops('node1', reason), before)
  })
}

// What these carry is not looked at, because a kernel does not look at it either.
const unread: [name: string, octets: string][] = [
  ['a tag of type 0x9100', frame(B_MAC, A_MAC, '0800', udpPacket(STRANGER, B_IP), '91000000')],
  ['a tag of type 0x9100 behind one of 802.1Q',
    frame(B_MAC, A_MAC, '0800', udpPacket(STRANGER, B_IP), '8100000091000000')],
  ['SNAP', frame(B_MAC, A_MAC, '0028', `aaaa030000000800${udpPacket(STRANGER, B_IP)}`)],
  ['SNAP behind a tag',
    frame(B_MAC, A_MAC, '0028', `aaaa030000000800${udpPacket(STRANGER, B_IP)}`, '81000000')],
]
lab.test('a kernel takes no IPv4 out of what is carried unread', async t => {
  // A datagram to the discard port, where nobody listens.
  const taken = async () => Number((await lab.sh('node2/b',
    `awk '/^Udp: [0-9]/ { print $3 }' /proc/net/snmp`)).trim())
  const before = await taken()
  for (const [name, octets] of unread) t.ok(await leaves(t, A, octets), name)
  t.equal(await taken(), before)
  const plain = frame(B_MAC, A_MAC, '0800', udpPacket(A_IP, B_IP), '8100000088a80000')
  t.ok(await leaves(t, A, plain), 'its own address behind two tags')
  await until('it is taken', async () => await taken() > before)
  t.equal(await taken(), before + 1, 'is taken')
})

for (const { name, inNetwork, version } of FAMILIES) {
  lab.test(`${name}: the same with ordinary programs: an address that was added`, async t => {
    const [own, b, stranger, free] = [A_IP, B_IP, STRANGER, '10.0.1.98'].map(address => inNetwork(MYNET, address))
    const add = (where: string, address: string) => lab.sh(where,
      `ip address add ${address}${version === 4 ? '/24' : '/64 nodad'} dev eth0`)
    await lab.out('node2/b', 'ip', 'neigh', 'flush', 'all') // it believed what it was just told
    // So did A, and a kernel ignores a correction within a second of the entry's last change.
    await lab.out(A, 'ip', 'neigh', 'replace', b, 'lladdr', B_MAC, 'dev', 'eth0')
    await add(A, stranger)
    await add('node1/free', free)
    await dropsDuring('spoofed_address', 1, async () => {
      t.equal((await ping(lab, A, b, '-c1', '-W1', '-I', stranger)).received, 0)
    })
    t.equal((await ping(lab, 'node1/free', b, ...ONE_REPLY, '-I', free)).received, 1)
    t.equal((await ping(lab, A, b, ...ONE_REPLY, '-I', own)).received, 1, 'its own goes on')
  })
}

lab.test('a router advertisement passes only from a promiscuous endpoint', async t => {
  const capture = await tcpdump(lab, 'node2/b', 'eth0', 'icmp6 and ip6[40] = 134')
  const from = (mac: string, address: string) => Buffer.from(frame6({ mac, address },
    { mac: '33:33:00:00:00:01', address: 'ff02::1' }, 58, icmp6(134, 0, 0, new Uint8Array(8)), { hopLimit: 255 }))
  const allowed = from('02:42:0a:00:01:15', 'fe80::42:aff:fe00:115')
  t.equal(await dropsDuring('rogue_router', 1, () =>
    sendFrames(lab, A, 'eth0', from(A_MAC, 'fe80::42:aff:fe00:10b').toString('hex'))), 1)
  await sendFrames(lab, 'node1/free', 'eth0', allowed.toString('hex'))
  await capture.atLeast(1)
  await capture.stop()
  t.same(capture.frames(), [allowed])
})

lab.test('the same with ordinary programs: a macvlan device', async t => {
  const macvlan = (where: string, address: string) => lab.sh(where, `
    ip link add link eth0 name mv0 type macvlan mode bridge
    ip address add ${address}/32 dev mv0
    ip link set dev mv0 up
    ip route add ${B_IP} dev mv0 src ${address} metric 1`)
  await macvlan(A, '10.0.1.97')
  await macvlan('node1/free', '10.0.1.96')
  await dropsDuring('spoofed_mac', 1, async () => {
    t.equal((await ping(lab, A, B_IP, '-c1', '-W1', '-I', 'mv0')).received, 0)
  })
  t.equal((await ping(lab, 'node1/free', B_IP, ...ONE_REPLY, '-I', 'mv0')).received, 1)
  for (const where of [A, 'node1/free']) await lab.out(where, 'ip', 'link', 'delete', 'dev', 'mv0')
}, { links: ['macvlan'] })

const inner = frame(A_MAC, STRANGER_MAC, EXPERIMENT, '68656c6c6f')
const NODE1 = '192.168.56.11'
const refused: [name: string, reason: string, host: string, datagram: string][] = [
  ['from a host that is no VTEP', 'unknown_vtep', 'client', vxlan(VNI, inner)],
  ['of a network that is not here', 'bad_vni', 'node2', vxlan(9999, inner)],
  ['with the I flag clear', 'bad_flags', 'node2', vxlan(VNI, inner, 'f7')],
  ['that is cut within the VXLAN header', 'malformed', 'node2', '08000000001001'],
  ['that is cut within the Ethernet header', 'malformed', 'node2',
    vxlan(VNI, inner).slice(0, 40)],
  ['with a MAC of ours as its source', 'source_is_local', 'node2',
    vxlan(VNI, frame(A_MAC, '02:42:0a:00:01:15', EXPERIMENT, ''))],
  ['with a group address as its source', 'source_is_group', 'node2',
    vxlan(VNI, frame(A_MAC, '03:42:0a:00:01:15', EXPERIMENT, ''))],
]
for (const [name, reason, host, datagram] of refused) {
  lab.test(`a datagram ${name} is drops.${reason}`, async t => {
    const capture = await tcpdump(lab, A, 'eth0', `ether proto 0x${EXPERIMENT}`)
    const more = await dropsDuring(reason, 3, () =>
      sendDatagrams(lab, host, NODE1, datagram, datagram, datagram))
    t.equal(more, 3)
    await sendDatagrams(lab, 'node2', NODE1, vxlan(VNI, inner))
    await capture.atLeast(1)
    await capture.stop()
    t.same(capture.frames().map(one => one.toString('hex')), [inner], 'only the good one')
  })
}

lab.test('reserved bits are ignored: RFC 7348 section 5', async t => {
  const capture = await tcpdump(lab, A, 'eth0', `ether proto 0x${EXPERIMENT}`)
  await sendDatagrams(lab, 'node2', NODE1, `ffabcdef001001ff${inner}`)
  await capture.atLeast(1)
  await capture.stop()
  t.same(capture.frames().map(one => one.toString('hex')), [inner])
})

lab.test('a frame for a MAC that is not here is for promiscuous endpoints, or dropped', async t => {
  const lost = frame('02:42:0a:00:01:77', STRANGER_MAC, EXPERIMENT, '6c6f7374')
  const before = await lab.drops('node1', 'unknown_mac')
  const capture = await tcpdump(lab, 'node1/free', 'eth0', `ether proto 0x${EXPERIMENT}`)
  await sendDatagrams(lab, 'node2', NODE1, vxlan(VNI, lost))
  await capture.atLeast(1)
  await capture.stop()
  t.same(capture.frames().map(one => one.toString('hex')), [lost])
  t.equal(await lab.drops('node1', 'unknown_mac'), before)
  await lab.client('node1').removeTask('free')
  await lab.out('node2/b', 'ip', 'neigh', 'flush', 'all') // or it would ask where `free` is
  t.equal((await ping(lab, 'node2/b', A_IP)).received, 1, 'what it has already sent has arrived')
  t.equal(await dropsDuring('unknown_mac', 1, () =>
    sendDatagrams(lab, 'node2', NODE1, vxlan(VNI, lost))), 1)
})

lab.test('every drop has a name in status --json', async t => {
  const { drops } = JSON.parse(await lab.tapmesh('node1', 'status', '--json')) as
    { drops: Record<string, number> }
  const reasons = [...spoofed, ...refused].map(row => row[1])
  for (const reason of reasons) t.ok(drops[reason]! > earlierDrops[reason]!, reason)
  t.match(await lab.tapmesh('node1', 'status'),
    new RegExp(`^DROPPED +COUNT +REASON\n[^]*^unknown_vtep +${earlierDrops['unknown_vtep']! + 3} `, 'm'))
})
