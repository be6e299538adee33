// Which packets create, refresh and end the flows of VIPs and of direct conversations.
import test from 'ava'
import { reversed, UDP } from '../../wire/translate.test-kit.ts'
import { DATAGRAMS_SECONDS, FLOW_CLIENT, FLOW_KIND, FLOW_SHIFT, KIND_IPV6 } from '../conntrack/memory.ts'
import { conversation, FAMILIES, phases, segment } from './conversation.test-kit.ts'
import { applyAnswer } from './reverse-nat.ts'
import { ACK, RST, serviceRow, SYN } from './services.test-kit.ts'
import { hex, packetOf } from './translate.test-kit.ts'

const ALMOST_EXPIRED_MS = (DATAGRAMS_SECONDS - 1) * 1000

for (const family of FAMILIES) {
  for (const sender of ['client', 'backend', 'remapped direct client'] as const) {
    test(`${family}: a datagram from the ${sender} refreshes its UDP flow`, t => {
      // Without the flow cache, which refreshes flows by itself.
      const { lab, one, real, toBackend, toClient, toVip, virtual } = conversation(family, { hasCache: false })
      const send = {
        'client': () => toVip(packetOf(virtual, UDP)),
        'backend': () => toClient(packetOf(reversed(real), UDP)),
        'remapped direct client': () => toBackend(packetOf(real, UDP)),
      }[sender]
      toVip(packetOf(virtual, UDP))
      send()
      lab.advance(ALMOST_EXPIRED_MS)
      send()
      lab.advance(ALMOST_EXPIRED_MS)
      t.deepEqual(phases(one), ['datagrams'])
      lab.advance(1000)
      t.deepEqual(phases(one), [])
    })
  }
}

test('a SYN after a reset starts a new flow, and a SYN-ACK after a reset belongs to a direct connection', t => {
  const { one, real, toClient, toVip, virtual } = conversation('IPv4')
  for (const flags of [SYN, RST, SYN]) t.is(toVip(segment(virtual, flags)), hex(segment(real, flags)))
  t.deepEqual([phases(one), one.count('flows.remapped')], [['opening'], 0])
  toVip(segment(virtual, RST))
  const accept = segment(reversed(real), SYN | ACK)
  t.deepEqual([toClient(accept), phases(one)], [hex(accept), []])
})

test('a direct connection is remapped from its SYN until it ends', t => {
  const { one, real, remapped, toBackend, toVip, virtual } = conversation('IPv4')
  toVip(segment(virtual, SYN))
  t.is(toBackend(segment(real, ACK)), hex(segment(real, ACK)), 'an older connection keeps its port')
  t.is(toBackend(segment(real, SYN)), hex(segment(remapped, SYN)))
  t.deepEqual([phases(one), one.count('flows.remapped')], [['opening', 'opening'], 1])
  toVip(segment(virtual, RST))
  toBackend(segment(real, RST))
  t.deepEqual([toBackend(segment(real, SYN)), phases(one)], [hex(segment(real, SYN)), []])
})

test('a remapped direct connection does not reset an older one that has its new port', t => {
  const { one, real, remapped, toBackend, toClient, toVip, virtual } = conversation('IPv4')
  toVip(segment(virtual, SYN))
  toBackend(segment(real, SYN))
  toClient(segment(reversed(remapped), ACK))
  t.deepEqual([toBackend(segment(real, RST)), one.drops(), phases(one)], ['', { vip_no_flow: 1 }, ['opening']])
})

test('with Maglev, a segment without a flow starts an established one, unless it is a reset', t => {
  const { here, one, serve, toVip, virtual } = conversation('IPv4')
  serve(serviceRow([{ id: 0, address: here.address }], 'maglev'))
  t.deepEqual([toVip(segment(virtual, RST)), phases(one)], ['', []])
  toVip(segment(virtual, ACK))
  t.deepEqual(phases(one), ['established'])
})

test('a waiting IPv6 reply is not rewritten with a row that another flow has taken', t => {
  for (const [word, change] of [[FLOW_CLIENT, 1], [FLOW_KIND, KIND_IPV6]] as const) {
    const { one: { plane }, real, toClient, toVip, virtual } = conversation('IPv6', { hasCache: false })
    const { flows, frame, ring } = plane
    const reply = packetOf(reversed(real), UDP)
    toVip(packetOf(virtual, UDP))
    toClient(reply)
    // plane.frame still describes the reply, as while it waits for GRO.
    ring.octets.set(reply, frame.l3At)
    flows.own.rows[(frame.flow << FLOW_SHIFT) + word]! ^= change
    applyAnswer(plane, frame, false)
    t.is(hex(ring.octets.subarray(frame.l3At, frame.l3At + reply.length)), hex(reply))
  }
})
