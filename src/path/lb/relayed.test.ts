// The flows that a backend's node keeps for clients of source=preserve that have connected to another node.
import test from 'ava'
import { parseIpv4 } from '../../base/text.ts'
import { type Ends, reversed, TCP, UDP } from '../../wire/translate.test-kit.ts'
import { add } from '../conntrack/flows.test-kit.ts'
import { DATAGRAMS_SECONDS } from '../conntrack/memory.ts'
import { trackForward } from '../conntrack/tracking.ts'
import { framed, icmp, phases, segment } from './conversation.test-kit.ts'
import { errorFromHost } from './published-ports.ts'
import { PORT_TRIES } from './relayed.ts'
import { ACK, RST, SYN } from './services.test-kit.ts'
import { candidatePorts } from './source-port.ts'
import { address4, GATEWAY, hex, packetOf, received, scene } from './translate.test-kit.ts'

const CLIENT = '198.51.100.9'
const OUTSIDE: Ends = { source: address4(CLIENT), destination: address4('192.168.56.11'), ports: [5000, 8080] }
const inside = (port: number): Ends => ({ ...OUTSIDE, destination: address4('10.0.1.7'), ports: [port, 80] })

function setUp() {
  const parts = scene(true, { isPreserving: true }, { hasCache: false })
  const node = parts.lab.host(1)
  /** Gives the n-th possible source port to another connection. */
  const hold = (n: number, protocol = TCP) => add(node.plane.flows, {
    kind: protocol << 24 | 4096,
    backend: parseIpv4(parts.task.address),
    source: parseIpv4(CLIENT),
    replyPorts: candidatePorts(80 << 16 | 5000, n, parseIpv4(parts.host.address)),
  })
  return { ...parts, node, hold }
}

test('a relayed datagram refreshes its flow', t => {
  const { lab, node, request } = setUp()
  request(packetOf(OUTSIDE, UDP))
  lab.advance(2000)
  for (let n = 0; n < 2; n++) {
    request(packetOf(OUTSIDE, UDP))
    lab.advance((DATAGRAMS_SECONDS - 1) * 1000)
  }
  t.deepEqual(phases(node), ['datagrams'])
})

test('a relayed SYN after a reset starts a new flow', t => {
  const { node, request } = setUp()
  for (const [flags, phase] of [[SYN, 'opening'], [RST, 'closed'], [SYN, 'opening']] as const) {
    request(segment(OUTSIDE, flags))
    t.deepEqual(phases(node), [phase])
  }
})

test('a task that its node does not know as a backend yet gets the packets, and later a flow', t => {
  const { node, request, task } = setUp()
  const { services } = node.rows
  for (const [known, flags, expected] of [[[], SYN, []], [services, ACK, ['established']]]) {
    node.rows.services = known
    node.adopt()
    request(segment(OUTSIDE, flags))
    t.deepEqual([received(task).length, phases(node)], [1, expected])
  }
})

test('a relayed connection is dropped until one of its possible ports is free', t => {
  const { drops, hold, node, request, task } = setUp()
  const holders = Array.from({ length: PORT_TRIES }, (_, n) => hold(n))
  request(segment(OUTSIDE, SYN), segment(OUTSIDE, ACK))
  t.deepEqual([received(task), drops()], [[], { vip_ports: 2 }])
  trackForward(node.plane.flows, holders[1]!, RST, 0, 0, 0)
  request(segment(OUTSIDE, SYN))
  t.deepEqual([received(task).map(hex), phases(node).length], [[hex(segment(inside(61_464), SYN))], PORT_TRIES])
})

test('the replies and errors of a remapped connection have the port that each side knows', t => {
  const { entry, hold, host, lab, request, task } = setUp()
  const reply = (ends: Ends) => segment(reversed(ends), SYN | ACK)
  hold(0)
  request(segment(OUTSIDE, SYN))
  received(task)
  task.send(framed(task, GATEWAY, reply(inside(61_464))))
  errorFromHost(entry.plane, icmp(OUTSIDE, 'noHost', reply(OUTSIDE)))
  lab.run()
  t.deepEqual(received(host).map(hex), [hex(reply(OUTSIDE))])
  t.deepEqual(received(task).map(hex), [hex(icmp(inside(61_464), 'noHost', reply(inside(61_464))))])
  request(segment({ ...OUTSIDE, ports: [61_464, 8080] }, SYN))
  t.deepEqual(received(task).map(hex), [hex(segment(inside(63_496), SYN))], 'a client that has the replacement port')
})

test('a datagram from the replacement port is not coalesced with the remapped one before it', t => {
  const { hold, request, task } = setUp()
  const from = (port: number) =>
    packetOf({ ...OUTSIDE, ports: [port, 8080] }, UDP, new Uint8Array(100), { dontFragment: true })
  hold(0, UDP)
  request(from(5000), from(5000), from(61_464))
  t.deepEqual(received(task).map(packet => Buffer.from(packet).readUint16BE(20)), [61_464, 61_464, 63_496])
})
