// Whole clusters of orchestrators run in the simulations beside this file.
import { equal } from 'node:assert/strict'
import test from 'ava'
import { WatchedMap } from '../../../base/watched-map.ts'
import { makeDrainCounters } from './drains.ts'
import { ClusterFacts } from '../facts.ts'
import { Orchestrator } from './orchestrator.ts'
import type { LocalEvent } from '../orders.ts'
import { restartAfter } from '../placement/restarts.ts'
import { leaseKey, type ServiceTaskRow, TABLE_ROLLOUT, taskRow } from '../rows.ts'
import { nodeOf, serviceOf, taskOf } from '../services.test-kit.ts'
import { CheckedOrchestrator } from '../snapshots.test-kit.ts'
import { templateOf } from '../templates.ts'

test('a task reports a missing address 5 s after the last task claimed with it got one', t => {
  const service = serviceOf('web', 3, { networks: [{ id: 'net', aliases: [] }] })
  let ids = 0
  const machine = new CheckedOrchestrator({ node: 'n1', makeId: () => String(ids += 1), restored: [],
    drainCounters: makeDrainCounters() }, { nowMs: 0, wallMs: 0 })
  const errorAt = (nowMs: number, given: readonly string[]) => {
    const leases = new Map(given.map(slot => [leaseKey('net', { kind: 'slot', service: 'web', slot }),
      { address: `10.0.0.${slot}`, apart: false, turn: 1, freed: false }]))
    const { writes } = machine.step({ nowMs, wallMs: nowMs }, { nodes: [nodeOf('n1')], services: [service], tasks: [],
      rollouts: new Map(), rows: new Map(), leases, networks: new Map([['net', { name: 'mynet' }]]), mayJudge: true,
      isFollowed: true }, [])
    return writes.map(({ value }) => JSON.parse(new TextDecoder().decode(value!)) as ServiceTaskRow)
      .find(({ slot }) => slot === '3')!.error
  }
  t.is(errorAt(0, []), '')
  t.is(errorAt(4000, ['1']), '')
  t.is(errorAt(8000, ['1', '2']), '')
  t.is(errorAt(12_999, ['1', '2']), '')
  t.is(errorAt(13_000, ['1', '2']), 'waiting for an IP address on network mynet')
})

/** How often the rows of other nodes' tasks are read while n1 starts one more task of a service. */
function readsForOneStart(services: number, replicas: number): number {
  const facts = new ClusterFacts({ leases: new WatchedMap(), networks: new WatchedMap() })
  let reads = 0
  const counting = { get: (task: object, name: string) => (reads += 1, Reflect.get(task, name)) }
  for (const id of ['n1', 'n2']) facts.nodes.set(id, nodeOf(id))
  for (let n = 0; n < services; n += 1) {
    const service = serviceOf(`s${n}`, replicas)
    facts.services.set(service.id, service)
    for (let slot = 1; slot <= replicas; slot += 1) {
      const task = taskOf(`${service.id}.${slot}@n2`, 'running', { template: templateOf(service), listens: 1 })
      facts.tasks.set(`n2/${task.id}`, new Proxy(task, counting))
    }
  }
  const machine = new Orchestrator({ node: 'n1', facts, makeId: () => 'new', restored: [],
    drainCounters: makeDrainCounters() }, { nowMs: 0, wallMs: 0 })
  const step = (nowMs: number, ...events: LocalEvent[]) =>
    machine.step({ nowMs, wallMs: nowMs }, { mayJudge: true, isFollowed: true, contact: () => null }, events)
  equal(step(0).wakeAtMs, Infinity)
  reads = 0
  facts.services.set('s0', serviceOf('s0', replicas + 1))
  step(1)
  equal(step(1000).starts.length, 1)
  equal(step(1001, { type: 'running', task: 'new', container: 'c' }).wakeAtMs, Infinity)
  return reads
}

test('starting one more task takes the same work whatever the number of services and replicas', t => {
  const few = readsForOneStart(1, 10)
  t.is(readsForOneStart(1, 1000), few)
  t.is(readsForOneStart(100, 10), few)
})

test('a rebalance counts the task of a slot whose history is pruned in the same step', t => {
  const facts = new ClusterFacts({ leases: new WatchedMap(), networks: new WatchedMap() })
  const service = serviceOf('web', 3)
  const template = templateOf(service)
  facts.nodes.set('n1', nodeOf('n1'))
  facts.nodes.set('n2', nodeOf('n2', { role: 'worker' }))
  facts.services.set('web', service)
  facts.rollouts.set('web', { generation: 1, state: 'updating', cause: 'rebalance', slots: [], startedAt: 0,
    finishedAt: null, message: 'rebalance in progress' })
  for (const id of ['web.2@n2', 'web.3@n2']) facts.tasks.set(`n2/${id}`, taskOf(id, 'running', { template }))
  const restored = (['running', 'shutdown'] as const).map(state => ({
    id: state, row: taskRow.parse(taskOf('web.1@n1', state, { template })), container: null, exitCode: null,
    local: state === 'running' ? state : 'none' as const,
  }))
  const now = { nowMs: 0, wallMs: 0 }
  const machine = new Orchestrator(
    { node: 'n1', facts, makeId: () => 'new', restored, drainCounters: makeDrainCounters() }, now)
  const { forgets, writes } = machine.step(now, { mayJudge: true, isFollowed: true, contact: () => null }, [])
  t.deepEqual(forgets, ['shutdown'])
  t.deepEqual(writes.filter(({ table }) => table === TABLE_ROLLOUT), [])
})

test('a task starts only when the version of the policy that its service awaits has arrived', t => {
  const facts = new ClusterFacts({ leases: new WatchedMap(), networks: new WatchedMap() })
  const service = serviceOf('web', 1)
  facts.nodes.set('n1', nodeOf('n1'))
  facts.rows.set('web', { ...service, createdAt: 0, updatedAt: 0, awaitedPolicies: { db: '7' } })
  facts.services.set('web', service)
  const machine = new Orchestrator({ node: 'n1', facts, makeId: () => 'new', restored: [],
    drainCounters: makeDrainCounters() }, { nowMs: 0, wallMs: 0 })
  const step = (nowMs: number) =>
    machine.step({ nowMs, wallMs: nowMs }, { mayJudge: true, isFollowed: true, contact: () => null }, [])
  t.deepEqual(step(0).starts, [])
  facts.policyStamps.set('db', 6n)
  const { starts, writes } = step(60_000)
  t.deepEqual(starts, [])
  t.regex(new TextDecoder().decode(writes[0]!.value!), /waiting for network policy db/)
  facts.policyStamps.set('db', 7n)
  t.is(step(60_001).starts.length, 1)
})

test('a member whose node row is missing counts toward the size of the cluster', t => {
  const facts = new ClusterFacts({ leases: new WatchedMap(), networks: new WatchedMap() })
  facts.settings.set('settings', { onPartition: 'majority' })
  facts.nodes.set('n1', nodeOf('n1', { level: 4 }))
  facts.nodes.set('n2', nodeOf('n2', { level: 4, isAlive: false }))
  facts.services.set('web', serviceOf('web', 1))
  const machine = new Orchestrator({ node: 'n1', facts, makeId: () => 'new', restored: [],
    drainCounters: makeDrainCounters() }, { nowMs: 0, wallMs: 0 })
  const step = (nowMs: number, unlisted: string[]) => machine.step({ nowMs, wallMs: nowMs },
    { mayJudge: true, isFollowed: true, contact: () => null, unlisted: () => unlisted }, [])
  t.deepEqual(step(0, ['n3']).writes, [])
  t.is(step(1000, []).starts.length, 1)
})

test('a completed slot does not run again on a node that gets its new template ID before the service', t => {
  const restart = { condition: 'none', delayMs: 0, maxAttempts: null } as const
  const withIds = (id: string, formerIds?: string[]) =>
    serviceOf('web', 1, { restart, identity: { id, formerIds, level: 4 } })
  const facts = new ClusterFacts({ leases: new WatchedMap(), networks: new WatchedMap() })
  facts.nodes.set('n1', nodeOf('n1'))
  facts.services.set('web', withIds('new', ['old']))
  const row = taskRow.parse(taskOf('web.1@n1', 'complete', { template: 'old' }))
  const now = { nowMs: 0, wallMs: 0 }
  const machine = new Orchestrator({ node: 'n1', facts, makeId: () => 'again', drainCounters: makeDrainCounters(),
    restored: [{ id: 'done', row, container: null, exitCode: 0, local: 'none' }] }, now)
  const { writes } = machine.step(now, { mayJudge: true, isFollowed: true, contact: () => null }, [])
  const written = taskRow.parse(JSON.parse(new TextDecoder().decode(writes.at(-1)!.value!)))
  t.is(written.template, 'new')
  t.is(restartAfter(withIds('old'), taskOf('web.1@n1', 'complete', written)).delayMs, null)
  t.is(restartAfter(withIds('other'), taskOf('web.1@n1', 'complete', written)).delayMs, 0)
})
