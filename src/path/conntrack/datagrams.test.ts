// Brief UDP flows with two workers, and bursts of fragmented datagrams.
import test from 'ava'
import { ageFlows } from './ageing.ts'
import { datagramRank, RANK_ENDED, RANK_IN_USE, STATE_FIRST_DATAGRAM, trackDatagram } from './datagrams.ts'
import { add, FLOW, listed, twoWorkers } from './flows.test-kit.ts'
import { findFragment, makeFragments, noteFragment } from './fragments.ts'
import { DATAGRAMS_SECONDS, PHASE_DATAGRAMS } from './memory.ts'
import type { Flows } from './table.ts'

const marks = (flows: Flows): number[] => listed(flows).map(({ mark }) => mark)
const addBrief = (flows: Flows, mark: number): number => add(flows, { mark, state: STATE_FIRST_DATAGRAM })

test('a flow that continues only on another worker lasts as long as any conversation', t => {
  const { other, owner } = twoWorkers()
  addBrief(owner, 1)
  trackDatagram(other, addBrief(owner, 2), true, 2)
  ageFlows(owner, DATAGRAMS_SECONDS + 1, 8)
  t.deepEqual(marks(owner), [2])
  ageFlows(owner, DATAGRAMS_SECONDS + 2, 8)
  t.deepEqual(marks(owner), [])
})

test('a flow that continues only on another worker outlasts a flood', t => {
  const { other, owner } = twoWorkers()
  trackDatagram(other, addBrief(owner, 1), true, 2)
  for (let n = 0; n < 20; n++) addBrief(owner, 2)
  t.true(marks(owner).includes(1))
})

test('in a table full of idle flows, a new exchange does not replace the previous one', t => {
  const { owner } = twoWorkers(128)
  for (let client = 0; client < 128; client++) add(owner, { client, state: PHASE_DATAGRAMS })
  for (const mark of [1, 2]) addBrief(owner, mark)
  t.deepEqual(marks(owner).filter(mark => mark !== FLOW.mark), [1, 2])
})

test('a port is reused soon after a response, later without one, and last from a conversation', t => {
  const { other, owner } = twoWorkers()
  const flows = [addBrief(owner, 1), addBrief(owner, 2), add(owner, { state: PHASE_DATAGRAMS })]
  trackDatagram(other, flows[0]!, true, 1)
  const at = (seconds: number): string =>
    flows.map(flow => datagramRank(owner, flow, seconds))
      .map(rank => rank === RANK_IN_USE ? 'used' : rank < RANK_ENDED ? 'idle' : 'ended').join()
  t.deepEqual([1, 2, 5, 120].map(at), ['used,used,used', 'ended,used,used', 'ended,ended,idle', 'ended,ended,ended'])
})

test('no datagram of a burst is forgotten before its last fragment', t => {
  const { owner } = twoWorkers()
  const [fragments, flow] = [makeFragments(), add(owner)]
  for (let burst = 0; burst < 100; burst++) {
    const ids = Array.from({ length: 32 }, (_, n) => burst * 32 + n)
    for (const id of ids) noteFragment(fragments, owner, FLOW.kind, 1, 2, id, flow, 0)
    t.deepEqual(ids.filter(id => findFragment(fragments, owner, FLOW.kind, 1, 2, id, 0) !== flow), [])
  }
})
