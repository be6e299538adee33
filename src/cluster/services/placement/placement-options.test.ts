// Replica limits, placement preferences, platform constraints, capabilities and restart windows.
import { machine } from 'node:os'
import test from 'ava'
import { OWN_LABELS } from '../../features/node-labels.ts'
import { claimRow } from './claims.ts'
import { storedConstraint } from '../spec/constraints.ts'
import { decide } from './decide.ts'
import type { NodeFact, ServiceFact, TaskFact } from '../facts.ts'
import { planRebalance } from '../rollout/rebalance.ts'
import { restartAfter } from './restarts.ts'
import { type RolloutRow, type ServiceTemplate, taskRow } from '../rows.ts'
import { withIdentity } from '../identity.ts'
import { nodeOf, serviceOf, taskOf } from '../services.test-kit.ts'
import { templateOf } from '../templates.ts'

const node = (id: string, labels = {}) => nodeOf(id, { level: 4, labels: { ...OWN_LABELS, ...labels } })
function web(replicas: number, task: Partial<ServiceTemplate>): ServiceFact {
  const service = serviceOf('web', replicas, task)
  return { ...service, spec: { ...service.spec, task: withIdentity(service.spec.task, undefined, [], 4) } }
}
function places(nodes: NodeFact[], service: ServiceFact, tasks: TaskFact[] = [], rollout?: RolloutRow): string[] {
  const rollouts = new Map(rollout && [['web', rollout]])
  return decide({ nodes, services: [service], tasks, rollouts }).get('web')!.map(plan => plan.node ?? plan.reason)
}
const running = (service: ServiceFact, ...where: string[]) =>
  where.map((id, n) => taskOf(`web.${n + 1}@${id}`, 'running', { template: templateOf(service) }))
const countsOf = (names: string[], length: number) => Object.fromEntries(
  [...Map.groupBy(names, name => name.slice(0, length))].map(([name, all]) => [name, all.length]))

const TWO = [node('n1'), node('n2')]
const FULL = 'no suitable node (max replicas per node limit reached on 2 nodes)'

test('tasks beyond the limit per node wait', t => {
  t.deepEqual(places(TWO, web(5, { maxReplicasPerNode: 2 })).sort(), ['n1', 'n1', 'n2', 'n2', FULL])
})

test('a slot does not return to a node that has filled up', t => {
  const service = web(2, { maxReplicasPerNode: 1 })
  t.deepEqual(places(TWO, service, [...running(service, 'n1'), taskOf('web.2@n1', 'failed')]), ['', 'n2'])
})

test('a task can be replaced on a node that is full', t => {
  const rollout: RolloutRow = { generation: 1, state: 'updating', slots: ['1'], startedAt: 0, finishedAt: null, message: '' }
  t.deepEqual(places(TWO, web(2, { maxReplicasPerNode: 1 }), [taskOf('web.1@n1'), taskOf('web.2@n2')], rollout),
    ['n1', ''])
})

const ZONES = [node('a11', { zone: 'a', rack: '1' }), node('a12', { zone: 'a', rack: '1' }),
  node('a21', { zone: 'a', rack: '2' }), node('b11', { zone: 'b', rack: '1' }), node('none')]
const BY_ZONE = ['spread=node.labels.zone']

test('preferences spread tasks level by level, and nodes without the label are a group', t => {
  t.deepEqual(countsOf(places(ZONES, web(9, { placementPrefs: BY_ZONE })), 3), { a11: 1, a12: 1, a21: 1, b11: 3, non: 3 })
  t.deepEqual(countsOf(places(ZONES, web(12, { placementPrefs: [...BY_ZONE, 'spread=engine.labels.rack'] })), 3),
    { a11: 1, a12: 1, a21: 2, b11: 4, non: 4 })
})

test('a preference is ignored when its group is full', t => {
  t.deepEqual(countsOf(places(ZONES, web(5, { placementPrefs: BY_ZONE, maxReplicasPerNode: 1 })), 1), { a: 3, b: 1, n: 1 })
})

test('a rebalance follows the preferences', t => {
  const service = web(6, { placementPrefs: BY_ZONE })
  const moves = (...where: string[]) => planRebalance({ nodes: ZONES.slice(0, 4), services: [service],
    tasks: running(service, ...where), rollouts: new Map() }, service, 0).moves
  t.is(moves('a11', 'a12', 'a21', 'b11', 'b11', 'b11'), 0)
  t.is(moves('a11', 'a11', 'a12', 'a12', 'a21', 'b11'), 2)
})

test('platform constraints match what nodes report, and never a node that reports nothing', t => {
  const nodes = [node('own'), node('other', { 'tapmesh.platform.arch': 'm68k' }), nodeOf('old')]
  const placed = (constraint: string) => places(nodes, web(2, { constraints: [storedConstraint(constraint)] })).sort()
  t.deepEqual(placed('node.platform.os == Linux'), ['other', 'own'])
  t.deepEqual(placed(`Node.Platform.Arch!=${machine()}`), ['other', 'other'])
  t.is(placed('node.platform.os==windows')[0], 'no suitable node (feature level below 4 on 1 node; '
    + 'scheduling constraints not satisfied on 2 nodes)')
})

test('a task waits for a node that supports its options, and reports why', t => {
  const service = web(1, { init: true, dns: ['10.0.0.1'] })
  t.deepEqual(places([nodeOf('old')], service), ['no suitable node (feature level below 4 on 1 node)'])
  t.deepEqual(places([nodeOf('old'), node('new')], service), ['new'])
})

/** How often a slot is restarted whose tasks each fail after `lifeMs`, up to 500, and the row of its last task. */
function restartsOf(maxAttempts: number, restartWindowMs: number | undefined, lifeMs: number) {
  const service = web(1, { restart: { condition: 'any', delayMs: 0, maxAttempts }, restartWindowMs })
  let last = taskOf('web.1@n1', 'failed', { template: templateOf(service), stateAt: lifeMs })
  let count = 0
  for (; count < 500 && restartAfter(service, last).delayMs !== null; count++) {
    const state = { slot: '1', holder: null, handover: null, successor: null, losers: [], leaving: [], lost: [] }
    const row = taskRow.parse(claimRow(service, { ...state, ended: [last] }, last.stateAt))
    last = { ...last, ...row, state: 'failed', stateAt: row.claimedAt + lifeMs }
  }
  return { count, last }
}

test('only restarts within the window count toward the limit', t => {
  t.is(restartsOf(3, undefined, 60_000).count, 3)
  t.is(restartsOf(3, 120_000, 30_000).count, 3)
  t.is(restartsOf(3, 120_000, 50_000).count, 500)
})

test('many restarts within the window are counted in a small row', t => {
  const { count, last } = restartsOf(400, 600_000, 1000)
  t.is(count, 400)
  t.true(last.restarts!.length <= 34)
})
