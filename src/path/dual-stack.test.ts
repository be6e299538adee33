// Source checks and neighbor discovery in dual-stack networks.
import test from 'ava'
import { linkLocalOfMac, parseIpv4 } from '../base/text.ts'
import { writeVirtioChecksum } from '../wire/virtio.ts'
import { writeVxlan } from '../wire/vxlan.ts'
import type { DropName } from './counters.ts'
import { payloadOf, PRIORITY_TAG, type Station, station, udp, viewOf, VLAN_10 } from './frames.test-kit.ts'
import {
  bytes6, fragments6, frame6, icmp6, linkLayerOption, type Options6, solicitation, words6,
} from './ipv6.test-kit.ts'
import { Lab, type LabOptions, VNI } from './lab.test-kit.ts'
import { GATEWAY, serviceRow, VIP } from './lb/services.test-kit.ts'
import { ROUTER_MAC } from './router.ts'

const A = station('10.0.1.2')
const NEAR = station('10.0.1.3')
const FAR = station('10.0.1.4')
const THIRD = station('10.0.1.5')
const HOST = station('10.0.1.6')
const FREE = station('10.0.1.66')
const ALL_NODES = { mac: '33:33:00:00:00:01', address: 'ff02::1' }
const [HOP_BY_HOP, ROUTING, FRAGMENT, OPTIONS] = [0, 43, 44, 60]
const [SOLICITED, OVERRIDE, ROUTER] = [1 << 30, 1 << 29, 1 << 31]

/** A, NEAR and HOST are on the first host, FAR on the second and THIRD on the third. */
function makeMesh(promiscuous = false, options: LabOptions = {}) {
  const lab = new Lab({ hosts: 3, strict: true, ipv6: true, ...options })
  const [one, two] = [lab.host(0), lab.host(1)]
  const [a, near] = [one.addEndpoint(A.address, { promiscuous }), one.addEndpoint(NEAR.address)]
  const far = two.addEndpoint(FAR.address)
  lab.host(2).addEndpoint(THIRD.address)
  one.addEndpoint(HOST.address, { role: 'host' })
  for (const host of lab.hosts) {
    host.rows.networks[0]!.gateway = parseIpv4(GATEWAY.address)
    host.rows.services = [serviceRow([{ id: 0, address: THIRD.address }])]
  }
  lab.share()
  return { lab, one, two, a, near, far }
}

function encapsulated(frame: Uint8Array): Uint8Array {
  const datagram = Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 0, ...frame)
  writeVxlan(viewOf(datagram), 0, VNI)
  return datagram
}

const from = (address: string): Station => ({ mac: A.mac, address })
const data = (address: string): Uint8Array => frame6(from(address), FAR, 17, udp(1, 2, payloadOf(9)))
const discovery = (message: Uint8Array, options?: Options6): Uint8Array =>
  frame6(from(linkLocalOfMac(A.mac)), FAR, 58, message, { hopLimit: 255, ...options })
const about = (type: number, target: string, ...options: ArrayLike<number>[]): Uint8Array =>
  icmp6(type, 0, 0, [...bytes6(words6(target)), ...options.flatMap(option => Array.from(option))])
const RA = icmp6(134, 0, 0x40000708, new Uint8Array(8))
const NONCE = [14, 1, 1, 2, 3, 4, 5, 6]

/** The reasons to drop a frame of A: at its port, at another node, and at its port if it is promiscuous. */
const CASES: [name: string, frame: Uint8Array, port?: DropName, vtep?: DropName, promiscuous?: DropName][] = [
  ['its own address', data('fd00:1::2')],
  ['its link-local address', data(linkLocalOfMac(A.mac))],
  ['the address of a task on a third node', data('fd00:1::5'), 'spoofed_address', 'wrong_vtep', 'spoofed_address'],
  ['the address of the receiver', data('fd00:1::4'), 'spoofed_address', 'source_is_local', 'spoofed_address'],
  ['the address of a VIP', data(VIP.address), 'spoofed_address', 'wrong_vtep', 'spoofed_address'],
  ['the address of the gateway', data('fd00:1::1'), 'spoofed_address', 'wrong_vtep', 'spoofed_address'],
  ...['fd00:1::42', 'fd00:2::2', 'fd00:1:0:1::2', 'fd00:1::1:0:2', 'fd00:1::a00:100', '::ffff:a00:102']
    .map((address): typeof CASES[number] =>
      [`the unassigned address ${address}`, data(address), 'spoofed_address', 'unknown_source']),
  ['an advertisement of its address', discovery(about(136, A.address, linkLayerOption(2, A.mac)))],
  ['an advertisement of another address', discovery(about(136, THIRD.address, linkLayerOption(2, A.mac))),
    'spoofed_address', 'wrong_vtep', 'spoofed_address'],
  ['an advertisement of another MAC', discovery(about(136, A.address, linkLayerOption(2, THIRD.mac))),
    'spoofed_mac', 'wrong_vtep', 'spoofed_mac'],
  ['a solicitation with another MAC in its last option',
    discovery(about(135, 'fe80::1', NONCE, linkLayerOption(1, A.mac), linkLayerOption(1, THIRD.mac))),
    'spoofed_mac', 'wrong_vtep', 'spoofed_mac'],
  ['a router solicitation', discovery(icmp6(133, 0, 0, linkLayerOption(1, A.mac)))],
  ['a router solicitation with an unassigned MAC', discovery(icmp6(133, 0, 0, linkLayerOption(1, FREE.mac))),
    'spoofed_mac', 'unknown_source'],
  ['an option of length 0', discovery(about(136, A.address, new Uint8Array(8))), 'malformed', 'malformed', 'malformed'],
  ['a truncated option', discovery(about(136, A.address, [2, 1, 0])), 'malformed', 'malformed', 'malformed'],
  ['a fragmented advertisement', discovery(about(136, A.address), { extensions: [OPTIONS, FRAGMENT] }),
    'malformed', 'malformed', 'malformed'],
  ['a router advertisement', discovery(RA), 'rogue_router', 'rogue_router'],
  ['a redirect', discovery(about(137, A.address, bytes6(words6('2001:db8::1')))), 'rogue_router', 'rogue_router'],
  ['a router advertisement behind extension headers', discovery(RA, { extensions: [HOP_BY_HOP, ROUTING, OPTIONS] }),
    'rogue_router', 'rogue_router'],
  ['a router advertisement behind VLAN tags', discovery(RA, { tags: [PRIORITY_TAG, VLAN_10] }),
    'rogue_router', 'rogue_router'],
  ['the first fragment of a router advertisement', fragments6(discovery(RA), 8)[0]!, 'rogue_router', 'rogue_router'],
  ['a first fragment that ends before the ICMPv6 type', fragments6(discovery(RA, { extensions: [OPTIONS] }), 8)[0]!,
    'malformed', 'malformed', 'malformed'],
  ['a first fragment that ends between extension headers',
    fragments6(discovery(RA, { extensions: [OPTIONS, OPTIONS] }), 8)[0]!, 'malformed', 'malformed', 'malformed'],
  ['the first fragment of an echo request', fragments6(discovery(icmp6(128, 0, 1, RA)), 8)[0]!],
  ['a later fragment that looks like a router advertisement', fragments6(discovery(icmp6(128, 0, 1, RA)), 8)[1]!],
]
for (const [name, frame, ...reasons] of CASES) {
  test(`source check: ${name}`, t => {
    for (const [n, where] of (['port', 'VTEP', 'promiscuous port'] as const).entries()) {
      const { lab, one, two, a, far } = makeMesh(where === 'promiscuous port')
      if (where === 'VTEP') two.receive(encapsulated(frame), one.address)
      else a.send(frame)
      lab.run()
      const reason = reasons[n]
      t.deepEqual((where === 'VTEP' ? two : one).drops(), reason === undefined ? {} : { [reason]: 1 }, where)
      t.deepEqual(far.takeAll(), reason === undefined ? [frame] : [], where)
    }
  })
}

test('in an IPv4-only network, only a promiscuous endpoint may be an IPv6 router or use a global address', t => {
  const frames = [discovery(RA), data('fd00:1::2'), data('fd00:1::5'),
    discovery(about(136, A.address, linkLayerOption(2, THIRD.mac)), { extensions: [FRAGMENT] })]
  for (const promiscuous of [false, true]) {
    const { lab, one, a, far } = makeMesh(promiscuous, { ipv6: false })
    for (const frame of frames) {
      a.send(frame)
      lab.run()
    }
    t.deepEqual(far.takeAll(), promiscuous ? frames : [])
    t.deepEqual(one.drops(), promiscuous ? {} : { rogue_router: 1, spoofed_address: 3 })
  }
})

test('checksum offload cannot overwrite an ICMPv6 type or an extension header after the checks', t => {
  const { lab, one, a, far } = makeMesh()
  for (const extensions of [[], [OPTIONS]]) {
    const vnetHeader = new Uint8Array(10)
    writeVirtioChecksum(viewOf(vnetHeader), 0, 54, 0)
    a.port.inbound.push({ octets: discovery(icmp6(128, 0, 1), { extensions }), vnetHeader, source: 0, tos: 0, flow: 0 })
  }
  lab.run()
  t.deepEqual([far.takeAll(), one.drops()], [[], { malformed: 2 }])
})

function advertisement(owner: Station, to: Station, flags: number, options?: Options6): Uint8Array {
  const body = [...bytes6(words6(owner.address)), ...linkLayerOption(2, owner.mac)]
  return frame6(owner, to, 58, icmp6(136, 0, flags, body), { hopLimit: 255, ...options })
}

for (const [name, owner] of Object.entries({ NEAR, FAR, VIP, GATEWAY, HOST })) {
  test(`solicitations for ${name} get a local reply`, t => {
    const { lab, one, a, near } = makeMesh()
    const flags = OVERRIDE | (owner === GATEWAY ? ROUTER : 0)
    const linkLocal = from(linkLocalOfMac(A.mac))
    a.send(solicitation(A, owner.address), solicitation(linkLocal, owner.address, owner),
      solicitation(A, owner.address, undefined, { tags: [VLAN_10] }), solicitation(from('::'), owner.address))
    lab.run()
    t.deepEqual(a.takeAll(), [
      advertisement(owner, A, flags | SOLICITED), advertisement(owner, linkLocal, flags | SOLICITED),
      advertisement(owner, A, flags | SOLICITED, { tags: [VLAN_10] }), advertisement(owner, ALL_NODES, flags),
    ])
    t.deepEqual([near.takeAll(), one.count('frames.underlay_out'), one.count('ndp.answered')], [[], 0, 4])
  })
}

test('duplicate address detection for its own address gets no reply', t => {
  const { lab, one, a } = makeMesh()
  a.send(solicitation(from('::'), A.address))
  lab.run()
  t.deepEqual([a.takeAll(), one.drops()], [[], {}])
})

test('a solicitation for an unassigned address reaches only promiscuous endpoints', t => {
  const { lab, one, a, near, far } = makeMesh()
  const question = solicitation(A, FREE.address)
  a.send(question)
  lab.run()
  t.deepEqual(one.drops(), { unknown_address: 1 })
  const bridge = lab.host(2).addEndpoint('10.0.1.7', { promiscuous: true })
  lab.share()
  a.send(question)
  lab.run()
  t.deepEqual([a, near, far, bridge].map(end => end.takeAll()), [[], [], [], [question]])
})

test('without a cluster, a solicitation is flooded, and on the owner\'s host only the owner gets it', t => {
  const lab = new Lab({ ipv6: true })
  const a = lab.host(0).addEndpoint(A.address)
  const [far, third] = [lab.host(1).addEndpoint(FAR.address), lab.host(1).addEndpoint(THIRD.address)]
  a.send(solicitation(A, FAR.address))
  far.send(advertisement(FAR, A, SOLICITED))
  lab.run()
  t.deepEqual([a, far, third].map(end => end.takeAll()),
    [[advertisement(FAR, A, SOLICITED)], [solicitation(A, FAR.address)], []])
})

test('the router finds the MAC of an IPv6 destination', t => {
  const { lab, one, a, near, far } = makeMesh()
  const datagram = (to: Station): Uint8Array => frame6(A, to, 17, udp(1, 2, payloadOf(9)))
  a.send(...[NEAR.address, FAR.address, FREE.address, 'fd00:2::3'].map(address => datagram({ mac: ROUTER_MAC, address })))
  lab.run()
  t.deepEqual([near.takeAll(), far.takeAll(), one.drops()], [[datagram(NEAR)], [datagram(FAR)], { unknown_address: 2 }])
})
