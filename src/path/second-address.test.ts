// Addresses besides an endpoint's own: those that the user lists, and any on a bridge network.
import test from 'ava'
import { Prefix } from '../base/ip.ts'
import { linkLocalOfMac, parseIpv4 } from '../base/text.ts'
import { writeVxlan } from '../wire/vxlan.ts'
import { HEAD_AT_PERMIT_INDEX, HEAD_AT_PERMITS } from './fib/permits.ts'
import type { PermitRow } from './fib/rows.ts'
import { arpReply, arpRequest, type Station, station, viewOf } from './frames.test-kit.ts'
import { bytes6, FAMILIES, frame6, icmp6, linkLayerOption, solicitation, words6 } from './ipv6.test-kit.ts'
import { Lab, type LabEndpoint, VNI } from './lab.test-kit.ts'
import { GATEWAY, serviceRow, VIP } from './lb/services.test-kit.ts'
import { allow, ANY, arrivals, cidr, enforce, groupOf, guard, identify, packets } from './policy/policy.test-kit.ts'
import type { RulePeer } from './policy/rows.ts'

const FLOATING = '10.0.1.200'
const UNLISTED = '10.0.1.201'
const FLOATING_PREFIXES = ['10.0.1.200/32', 'fd00:1::c8/128']
const VIRTUAL_MAC = '00:00:5e:00:01:07'
const ALL_NODES = { mac: '33:33:00:00:00:01', address: 'ff02::1' }

function listing(...texts: string[]): PermitRow {
  const rangesOf = (family: number) =>
    texts.map(text => Prefix.tryParse(text)!).filter(({ first }) => first.family === family)
      .map(({ first, last }) => ({ first: first.value, last: last.value }))
  return { listed: { 4: rangesOf(4), 6: rangesOf(6) } }
}

/** `a` and `b` have the permit, and are on different hosts; `near` is beside `a`. */
function overlay(permit = listing(...FLOATING_PREFIXES)) {
  const lab = new Lab({ hosts: 3, strict: true, ipv6: true })
  const [one, two, three] = [lab.host(0), lab.host(1), lab.host(2)]
  const [a, near] = [one.addEndpoint('10.0.1.2', { permit }), one.addEndpoint('10.0.1.3')]
  const [b, far] = [two.addEndpoint('10.0.1.4', { permit }), three.addEndpoint('10.0.1.5')]
  for (const host of lab.hosts) host.rows.networks[0]!.gateway = parseIpv4(GATEWAY.address)
  lab.share()
  return { lab, one, three, a, b, near, far }
}

/** Only `listed` lists the floating address. */
function bridge() {
  const lab = new Lab({ hosts: 1, ipv6: true })
  const host = lab.host(0)
  host.rows.networks[0]!.gateway = parseIpv4(GATEWAY.address)
  const add = (address: string, ...prefixes: string[]) =>
    host.addEndpoint(address, { permit: { ...listing(...prefixes), isUnfiltered: true } })
  return { lab, host, a: add('10.0.1.2'), b: add('10.0.1.3'), listed: add('10.0.1.4', ...FLOATING_PREFIXES) }
}

const as = ({ mac }: Station, address: string): Station => ({ mac, address })

function encapsulated(frame: Uint8Array): Uint8Array {
  const datagram = Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 0, ...frame)
  writeVxlan(viewOf(datagram), 0, VNI)
  return datagram
}

for (const family of FAMILIES) {
  const { error, udp } = packets(family)
  const data = (from: Station, to: Station, port = 5000) => udp(from, to, [port, 53])
  const ask = family.ipv6 ? solicitation : arpRequest
  /** A gratuitous ARP or an unsolicited neighbor advertisement. */
  const announce = (from: Station, address: string) =>
    !family.ipv6 ? arpRequest(as(from, address), address) : frame6(as(from, linkLocalOfMac(from.mac)), ALL_NODES, 58,
      icmp6(136, 0, 1 << 29, [...bytes6(words6(address)), ...linkLayerOption(2, from.mac)]), { hopLimit: 255 })
  const floatingCidr = cidr(FLOATING_PREFIXES[+family.ipv6]!)

  test(`${family.name}: a listed address is found, announced and used by each endpoint in turn`, t => {
    const { a, b, far, lab, near } = overlay()
    t.is(arrivals(lab, far, a, ask(far, FLOATING)), 1)
    t.is(b.takeAll().length, 1)
    for (const holder of [a, b]) {
      near.takeAll()
      const floating = as(holder, FLOATING)
      t.is(arrivals(lab, holder, far, announce(holder, FLOATING), arpReply(floating, far)), 2)
      t.is(near.takeAll().length, 1)
      for (const end of [far, far, near, near]) t.is(arrivals(lab, holder, end, data(floating, end)), 1)
      holder.takeAll()
      t.is(arrivals(lab, far, holder, data(far, floating)), 1)
    }
    t.deepEqual(lab.hosts.map(host => host.drops()), [{}, {}, {}])
  })

  test(`${family.name}: the sender's node and the receiver's drop every other source`, t => {
    const wide = listing('10.0.1.0/25', 'fd00:1::/121', 'fe80::/64')
    for (const hasService of [false, true]) {
      const { a, b, far, lab, near, one, three } = overlay(wide)
      for (const host of hasService ? lab.hosts : []) host.rows.services = [serviceRow([{ id: 0, address: b.address }])]
      lab.share()
      const others = [UNLISTED, near.address, b.address, far.address, GATEWAY.address,
        ...hasService ? [VIP.address] : []]
      const tries: [LabEndpoint, string][] = [...others.map((address): [LabEndpoint, string] => [a, address]),
        [near, '10.0.1.77']]
      if (family.ipv6) tries.push([a, linkLocalOfMac(b.mac)])
      for (const [end, address] of tries) {
        for (const frame of [data(as(end, address), far), announce(end, address)]) {
          const before = one.drops()['spoofed_address'] ?? 0
          t.is(arrivals(lab, end, far, frame), 0, address)
          t.is(one.drops()['spoofed_address'], before + 1)
          // A node is trusted not to confuse its own endpoints.
          if (address !== near.address) three.receive(encapsulated(frame), one.address)
          t.is(arrivals(lab, end, far), 0, address)
        }
      }
      t.is(arrivals(lab, a, far, data(as(a, '10.0.1.77'), far)), 1)
      t.is(arrivals(lab, a, far, data({ mac: VIRTUAL_MAC, address: '10.0.1.77' }, far)), 0)
    }
  })

  test(`${family.name}: a listed address has the rights of its endpoint, and its restrictions`, t => {
    const { a, b, far, lab, near, one, three } = overlay()
    identify(lab.hosts, [a, b, near, far])
    guard(three, far, { ingress: enforce(allow(groupOf(a))), egress: enforce(allow(groupOf(a))) })
    t.is(arrivals(lab, a, far, data(as(a, FLOATING), far)), 1)
    t.is(arrivals(lab, b, far, data(as(b, FLOATING), far)), 0)
    const request = data(far, as(a, FLOATING), 6000)
    t.is(arrivals(lab, far, a, request), 1)
    t.is(arrivals(lab, a, far, error(as(a, FLOATING), far, request)), 1)
    t.is(arrivals(lab, far, b, data(far, as(b, FLOATING), 6000)), 0)
    t.is(arrivals(lab, far, a, data(far, as(a, UNLISTED))), 0)
    guard(one, a, { ingress: enforce(), egress: enforce() })
    t.is(arrivals(lab, a, near, data(as(a, FLOATING), near)), 0)
    t.is(arrivals(lab, near, a, data(near, as(a, FLOATING))), 0)
  })

  test(`${family.name}: a client with a listed address reaches a VIP`, t => {
    for (const where of ['near', 'far'] as const) {
      const { a, lab, [where]: backend } = overlay()
      for (const host of lab.hosts) host.rows.services = [serviceRow([{ id: 0, address: backend.address }])]
      lab.share()
      const client = as(a, FLOATING)
      a.send(data(client, VIP))
      lab.run()
      t.deepEqual(backend.takeAll(), [data(client, backend)])
      backend.send(udp(backend, client, [53, 5000]))
      lab.run()
      t.deepEqual(a.takeAll(), [udp(VIP, client, [53, 5000])])
    }
  })

  test(`${family.name}: a client with a listed address reaches itself through a VIP`, t => {
    const { a, lab } = overlay()
    for (const host of lab.hosts) host.rows.services = [serviceRow([{ id: 0, address: a.address }])]
    lab.share()
    a.send(data(as(a, FLOATING), VIP))
    lab.run()
    t.deepEqual(a.takeAll(), [data(GATEWAY, a)])
    a.send(udp(a, GATEWAY, [53, 5000]))
    lab.run()
    t.deepEqual(a.takeAll(), [udp(VIP, as(a, FLOATING), [53, 5000])])
  })

  test(`${family.name}: a bridge passes any address and MAC but those of other endpoints and the gateway`, t => {
    const { a, b, host, lab, listed } = bridge()
    const foreign = family.ipv6 ? '2001:db8::7' : '192.0.2.7'
    const virtual = { mac: VIRTUAL_MAC, address: UNLISTED }
    t.is(arrivals(lab, b, a, data(b, virtual)), 1)
    listed.takeAll()
    t.is(arrivals(lab, a, b, data(as(a, UNLISTED), b), data(as(a, foreign), b), data(virtual, b)), 3)
    t.is(arrivals(lab, b, a, data(b, virtual)), 1)
    t.is(listed.takeAll().length, 0)
    t.is(arrivals(lab, a, b, announce(virtual, UNLISTED)), 1)
    for (const { address } of [listed, GATEWAY]) {
      for (const from of [a, virtual]) t.is(arrivals(lab, a, b, data(as(from, address), b), announce(from, address)), 0)
    }
    t.is(arrivals(lab, a, b, data(as(listed, UNLISTED), b), data(b, station('10.0.1.99'))), 0)
    t.deepEqual(host.drops(), { spoofed_address: 8, spoofed_mac: 2 })
  })

  test(`${family.name}: on a bridge, an address that is not listed opens no path around a policy`, t => {
    const cases: [peer: (from: Station) => RulePeer, incoming: number, outgoing: number][] = [
      [() => ANY, 1, 1], [groupOf, 0, 0], [() => ({ kind: 'network', network: 0 }), 0, 0], [() => floatingCidr, 0, 1],
    ]
    for (const [peer, incoming, outgoing] of cases) {
      const { a, b, host, lab, listed } = bridge()
      identify(lab.hosts, [a, b, listed])
      const rules = enforce(allow(peer(a)), allow(peer(listed)))
      guard(host, b, { ingress: rules, egress: rules })
      t.is(arrivals(lab, listed, b, data(as(listed, FLOATING), b)), 1)
      t.is(arrivals(lab, b, listed, data(b, as(listed, FLOATING), 6000)), 1)
      for (const from of [as(a, FLOATING), { mac: VIRTUAL_MAC, address: FLOATING }]) {
        t.is(arrivals(lab, a, b, data(from, b)), incoming)
        t.is(arrivals(lab, b, a, data(b, from, 6000)), outgoing)
      }
    }
    const { a, b, host, lab } = bridge()
    guard(host, a, { egress: enforce() })
    t.is(arrivals(lab, a, b, data(as(a, UNLISTED), b), data({ mac: VIRTUAL_MAC, address: UNLISTED }, b)), 0)
  })
}

test('a second MAC stays learned while it sends', t => {
  const { a, b, lab, listed } = bridge()
  const { udp } = packets(FAMILIES[0])
  const virtual = { mac: VIRTUAL_MAC, address: UNLISTED }
  for (let n = 0; n < 20; n++) {
    arrivals(lab, a, b, udp(virtual, b, [1, 2]))
    lab.advance(60_000)
    t.is(arrivals(lab, b, listed, udp(b, virtual, [2, 1])), 0)
  }
})

test('the tables of a release without permits can be resumed', t => {
  const { a, far, lab, one } = overlay()
  for (const head of [HEAD_AT_PERMITS, HEAD_AT_PERMIT_INDEX]) one.plane.tables.words[head] = 0
  const { udp } = packets(FAMILIES[0])
  t.is(arrivals(lab, a, far, udp(as(a, FLOATING), far, [1, 2]), arpRequest(a, FLOATING), udp(a, far, [1, 2])), 1)
  t.deepEqual(one.drops(), { spoofed_address: 1, unknown_address: 1 })
})
