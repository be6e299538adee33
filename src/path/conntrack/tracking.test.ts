// The rules by which TCP segments change the phase of a flow.
import test from 'ava'
import { TCP_ACK as ACK, TCP_FIN as FIN, TCP_RST as RST, TCP_SYN as SYN } from '../../wire/tcp.ts'
import { ageFlows } from './ageing.ts'
import { add, byReply, byRequest, listed, twoWorkers } from './flows.test-kit.ts'
import { CLOSED_SECONDS, OPENING_SECONDS, PHASE_NAMES, PHASE_OPENING } from './memory.ts'
import { NO_FLOW } from './table.ts'
import { discardFlow, isFlowOver, isMistakenByBackend, trackForward as client,
  trackReply as backend } from './tracking.ts'

for (const [name, sender, receiver] of [['client', client, backend], ['backend', backend, client]] as const) {
  test(`a reset from the ${name} counts from 64 KiB behind to 32 MiB ahead, also where sequence numbers wrap`, t => {
    const { owner } = twoWorkers()
    for (const acknowledged of [0, 0x1234_0000, 0x7fff_0000, 0x8000_0000, 0xffff_0000]) {
      const ends = (distance: number) => {
        const flow = add(owner)
        receiver(owner, flow, ACK, 0, acknowledged | 0, 0)
        sender(owner, flow, ACK, 0, 0x5555_0000, 0)
        sender(owner, flow, RST, acknowledged + distance | 0, 0, 0)
        return isFlowOver(owner, flow)
      }
      t.deepEqual([-65_537, -65_536, 0, 2 ** 25 - 1, 2 ** 25].map(ends), [false, true, true, true, false],
        acknowledged.toString(16))
    }
  })

  test(`any reset from the ${name} counts until its peer has acknowledged something`, t => {
    const { owner } = twoWorkers()
    const flow = add(owner)
    sender(owner, flow, RST, 0x4000_0000, 0, 0)
    t.true(isFlowOver(owner, flow))
  })

  test(`only an ACK from the ${name} itself revokes its reset`, t => {
    const { owner } = twoWorkers()
    const flow = add(owner)
    sender(owner, flow, RST, 0, 0, 0)
    t.true(receiver(owner, flow, ACK, 0, 0, 0))
    t.true(sender(owner, flow, 0, 0, 0, 0))
    t.true(isFlowOver(owner, flow))
    sender(owner, flow, ACK, 0, 0, 0)
    t.is(PHASE_NAMES[listed(owner)[0]!.phase], 'established')
  })

  test(`a SYN from the ${name} removes a flow only if it has ended`, t => {
    const { owner } = twoWorkers()
    const flow = add(owner)
    t.true(sender(owner, flow, SYN, 0, 0, 0))
    receiver(owner, flow, RST, 0, 0, 0)
    t.false(sender(owner, flow, SYN, 0, 0, 0))
    t.deepEqual(listed(owner), [])
  })
}

const HANDSHAKES = [
  ['SYN-ACK, then ACK', [[backend, SYN | ACK], [client, ACK]], 'established', false],
  ['ACK before the SYN-ACK', [[client, ACK], [backend, SYN | ACK]], 'opening', false],
  ['SYN-ACK, then a repeated SYN', [[backend, SYN | ACK], [client, SYN]], 'opening', false],
  ['no reply', [[client, ACK]], 'opening', false],
  ['a challenge ACK', [[backend, ACK], [client, ACK]], 'opening', true],
  ['the FIN of an older connection', [[backend, FIN | ACK]], 'opening', true],
  ['a refusal', [[backend, RST | ACK]], 'closed', false],
] as const
for (const [name, segments, phase, isMistaken] of HANDSHAKES) {
  test(`handshake with ${name}: ${phase}`, t => {
    const { owner } = twoWorkers()
    const flow = add(owner, { state: PHASE_OPENING })
    for (const [side, flags] of segments) side(owner, flow, flags, 0, 0, 0)
    t.deepEqual([PHASE_NAMES[listed(owner)[0]!.phase], isMistakenByBackend(owner, flow)], [phase, isMistaken])
  })
}

test('only the owner changes the phase, and does so before the old phase expires', t => {
  const { other, owner } = twoWorkers()
  const flow = add(owner, { state: PHASE_OPENING })
  backend(other, flow, SYN | ACK, 0, 0, 0)
  client(other, flow, ACK, 0, 0, 1)
  t.is(PHASE_NAMES[listed(owner)[0]!.phase], 'opening')
  ageFlows(owner, OPENING_SECONDS, 8)
  t.is(PHASE_NAMES[listed(owner)[0]!.phase], 'established')
})

test('a flow that another worker discards is hidden at once, and removed by its owner', t => {
  const { other, owner } = twoWorkers()
  discardFlow(other, add(owner, { state: PHASE_OPENING }), 0)
  t.deepEqual([byRequest(owner), byReply(owner)], [NO_FLOW, NO_FLOW])
  ageFlows(owner, OPENING_SECONDS, 8)
  t.is(listed(owner).length, 1)
  ageFlows(owner, OPENING_SECONDS + CLOSED_SECONDS, 8)
  t.deepEqual(listed(owner), [])
})
