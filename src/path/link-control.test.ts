// NDP, MLD and IGMP are exempt from policies, and the first two may come from "::", but only if they stay on the link.
import test from 'ava'
import { linkLocalOfMac } from '../base/text.ts'
import { fromOnlyPort } from './inside.ts'
import { payloadOf, station, udp } from './frames.test-kit.ts'
import { FAMILIES, frame6, icmp6, type Options6, solicitation } from './ipv6.test-kit.ts'
import { Lab } from './lab.test-kit.ts'
import { arrivals, enforce, guard } from './policy/policy.test-kit.ts'

const [SENDER, RECEIVER] = [station('10.0.1.2'), station('10.0.1.3')]
const OUTSIDE = '2001:db8::1'
const MLD = { hopLimit: 1, extensions: [0] }
const NDP = { hopLimit: 255 }

function makeLab() {
  const lab = new Lab({ hosts: 1, strict: true, ipv6: true })
  const host = lab.host(0)
  const [sender, receiver] = [host.addEndpoint(SENDER.address), host.addEndpoint(RECEIVER.address)]
  lab.share()
  return { host, sender, receiver,
    arrives: (frame: Uint8Array): boolean => arrivals(lab, sender, receiver, frame) === 1 }
}

/** Every frame is for the receiver's MAC, as if it were a router. */
function message(type: number, from: string, to: string, options: Options6): Uint8Array {
  const body = type === 135 ? solicitation({ ...SENDER, address: '::' }, RECEIVER.address).subarray(62) : []
  return frame6({ ...SENDER, address: from }, { ...RECEIVER, address: to }, 58, icmp6(type, 0, 0, body), options)
}

function igmp(to: string, ttl: number): Uint8Array {
  return FAMILIES[0].frame(SENDER, { ...RECEIVER, address: to }, 2, new Uint8Array(8)).with(22, ttl)
}

test('an egress policy exempts only the messages that no router forwards', t => {
  const { arrives, host, sender } = makeLab()
  guard(host, sender, { egress: enforce() })
  const own = SENDER.address
  for (const type of [130, 131, 132, 143]) {
    t.true(arrives(message(type, own, 'ff02::1', MLD)))
    t.false(arrives(message(type, own, OUTSIDE, MLD)))
    t.false(arrives(message(type, own, 'ff0e::1', {})))
  }
  t.true(arrives(message(133, own, 'ff02::2', NDP)))
  t.true(arrives(message(133, own, RECEIVER.address, NDP)))
  t.true(arrives(message(133, own, linkLocalOfMac(RECEIVER.mac), NDP)))
  t.true(arrives(message(133, linkLocalOfMac(SENDER.mac), OUTSIDE, NDP)))
  t.false(arrives(message(133, own, OUTSIDE, NDP)))
  t.false(arrives(message(135, own, RECEIVER.address, {})))
  t.deepEqual([igmp('224.0.0.22', 1), igmp('239.1.1.1', 64), igmp('192.0.2.1', 1)].map(arrives), [true, false, false])
})

test('only NDP and MLD may come from the unspecified address', t => {
  const { arrives, host } = makeLab()
  t.true(arrives(message(133, '::', 'ff02::2', NDP)))
  t.true(arrives(message(143, '::', 'ff02::16', MLD)))
  const refused = [
    ...[6, 17, 132].map(protocol => frame6({ ...SENDER, address: '::' }, RECEIVER, protocol, udp(1, 2, payloadOf(20)))),
    message(128, '::', RECEIVER.address, {}), message(143, '::', OUTSIDE, MLD),
    FAMILIES[0].frame({ ...SENDER, address: '0.0.0.0' }, RECEIVER, 17, udp(68, 67, payloadOf(20))),
  ]
  t.deepEqual(refused.filter(arrives), [])
  t.deepEqual(host.drops(), { spoofed_address: refused.length })
})

test('an MLD report from the unspecified address opens no flow cache entry for echo requests', t => {
  const { host, receiver, sender } = makeLab()
  const delivered = [143, 128].map(type => {
    sender.send(message(type, '::', 'ff02::1', { hopLimit: 1 }))
    fromOnlyPort(host.plane, sender.slot)
    return receiver.takeAll().length
  })
  t.deepEqual(delivered, [1, 0])
})
