// Flows that are idle, or whose backend leaves the tables.
import test from 'ava'
import { COUNT_FLOWS_UNSERVED } from '../counters.ts'
import { serviceLab } from '../lb/services.test-kit.ts'
import { ageFlows, BACKEND_AWAITED, backendOf, followTables, hasFlowTimers, NO_BACKEND, sweepFlows } from './ageing.ts'
import { add, FLOW, listed, twoWorkers } from './flows.test-kit.ts'
import { DATAGRAMS_SECONDS, ORPHAN_SECONDS, PHASE_DATAGRAMS } from './memory.ts'
import { flowsOfBackend } from './rows.ts'
import { isHolding, removeFlow, ROW_MASK } from './table.ts'
import { touchFlow } from './tracking.ts'

const tablesWith = (...ids: number[]) => serviceLab(ids.map(id => ({ id, address: '10.0.1.9' }))).one.plane.tables
const EMPTY = tablesWith()
const RENUMBERED = tablesWith(0)

test('only the owner updates or removes a flow whose backend has changed', t => {
  const { other, owner } = twoWorkers()
  const flow = add(owner)
  const counts = () => [FLOW.backendId, 0].map(id => flowsOfBackend(owner.shards, id).active)
  t.deepEqual([backendOf(other, flow, RENUMBERED), counts()], [0, [1, 0]])
  t.deepEqual([backendOf(owner, flow, RENUMBERED), counts()], [0, [0, 1]])
  t.deepEqual([backendOf(other, flow, EMPTY), counts()], [NO_BACKEND, [0, 1]])
  t.deepEqual([backendOf(owner, flow, EMPTY), counts()], [NO_BACKEND, [0, 0]])
})

test('a sweep starts when backends are lost, and checks 4,096 rows at a time', t => {
  const { owner } = twoWorkers(4100)
  for (let ports = 0; ports < 4100; ports++) add(owner, { ports, replyPorts: ports })
  removeFlow(owner, 2)
  const sweep = () => [sweepFlows(owner, EMPTY), owner.counters[COUNT_FLOWS_UNSERVED]]
  followTables(owner, EMPTY, false, false)
  ageFlows(owner, 1, 8)
  t.deepEqual(sweep(), [false, 0])
  followTables(owner, EMPTY, false, true)
  t.deepEqual([sweep(), sweep()], [[true, 4096], [false, 4099]])
})

test('after a restart, a flow waits exactly ORPHAN_SECONDS for its backend', t => {
  const { other, owner } = twoWorkers()
  const flow = add(owner)
  ageFlows(owner, 100, 8)
  followTables(owner, EMPTY, true, false)
  ageFlows(owner, 99 + ORPHAN_SECONDS, 8)
  t.deepEqual([backendOf(owner, flow, EMPTY), isHolding(other)], [BACKEND_AWAITED, true])
  ageFlows(owner, 100 + ORPHAN_SECONDS, 8)
  sweepFlows(owner, EMPTY)
  t.deepEqual([listed(owner), isHolding(other)], [[], false])
})

test('a flow stops waiting when its backend returns, even without a packet', t => {
  const { owner } = twoWorkers()
  const flow = add(owner, { backendId: 0 })
  followTables(owner, EMPTY, true, false)
  followTables(owner, RENUMBERED, false, false)
  sweepFlows(owner, RENUMBERED)
  t.is(backendOf(owner, flow, EMPTY), NO_BACKEND)
})

test('a worker needs a timer only while it has flows or waits for backends', t => {
  const { owner } = twoWorkers()
  removeFlow(owner, add(owner) & ROW_MASK)
  t.false(hasFlowTimers(owner))
  const flow = add(owner)
  followTables(owner, RENUMBERED, true, false)
  t.deepEqual([hasFlowTimers(owner), isHolding(owner)], [true, false])
  followTables(owner, EMPTY, true, false)
  removeFlow(owner, flow & ROW_MASK)
  t.true(hasFlowTimers(owner))
})

test('flows expire in the order of their last packets', t => {
  const { owner } = twoWorkers()
  const flows = [0, 1, 2, 3].map(mark => add(owner, { mark, state: PHASE_DATAGRAMS }))
  t.false(ageFlows(owner, 0, 8), 'there is no work left')
  for (const [n, mark] of [1, 1, 3, 0].entries()) touchFlow(owner, flows[mark]!, n + 1)
  for (const [seconds, left] of [[0, 1, 3], [0, 1, 3], [0, 3], [0], []].entries()) {
    t.false(ageFlows(owner, DATAGRAMS_SECONDS + seconds, 8))
    t.deepEqual(listed(owner).map(({ mark }) => mark), left)
  }
})

test('another worker refreshes a flow without writing the lists of its owner', t => {
  const { other, owner } = twoWorkers()
  const flow = add(owner)
  add(owner)
  const head = owner.own.head.slice()
  touchFlow(other, flow, 5)
  t.deepEqual(owner.own.head, head)
  ageFlows(owner, 7, 8)
  t.deepEqual(listed(owner).map(({ idleSeconds }) => idleSeconds), [2, 7])
})
