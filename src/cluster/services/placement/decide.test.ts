// Who has each slot, and where the next task goes: the same on every node.
import { deepStrictEqual } from 'node:assert/strict'
import test from 'ava'
import { makeRandom, pick } from '../../../base/prng.ts'
import { WatchedMap } from '../../../base/watched-map.ts'
import { OWN_LABELS } from '../../features/node-labels.ts'
import { SLOT_TAKEN } from './claims.ts'
import { meetsAll, parseConstraint } from '../spec/constraints.ts'
import { decide, Decider } from './decide.ts'
import type { NodeFact, ServiceFact, TaskFact } from '../facts.ts'
import { restartAfter } from './restarts.ts'
import type { RolloutRow } from '../rows.ts'
import { nodeOf, serviceOf, taskOf } from '../services.test-kit.ts'
import type { SlotPlan } from './slot-plans.ts'
import { leaseSides, leaseSlot, replaceOrder, wantedSlots } from '../slots.ts'
import { load } from '../snapshots.test-kit.ts'
import { templateOf } from '../templates.ts'
import type { VolumeFact } from '../volume-rows.ts'

const NODES = ['n1', 'n2', 'n3'].map(id => nodeOf(id))

function plansOf(services: ServiceFact[], tasks: TaskFact[] = [], nodes: NodeFact[] = NODES,
  rollouts = new Map<string, RolloutRow>()): SlotPlan[] {
  return [...decide({ nodes, services, rollouts,
    tasks: tasks.map(task => started(task, services.find(one => one.id === task.service)!)),
  }).values()].flat()
}

/** A task of the service's generation was started with its template. */
function started(task: TaskFact, service: ServiceFact | undefined): TaskFact {
  return task.generation === service?.generation ? { ...task, template: templateOf(service) }
    : task
}

function leaseSlots(service: ServiceFact, nodes: NodeFact[], tasks: TaskFact[], rollout: RolloutRow): string[] {
  return wantedSlots(service, nodes).flatMap(slot => leaseSides(tasks.filter(task => task.slot === slot), true,
    replaceOrder(service, rollout, slot)).map(side => leaseSlot(slot, side)))
}

const nodesOf = (plans: readonly SlotPlan[]) => plans.map(plan => plan.node)

test('tasks are spread: one on each node, then another on each', t => {
  const plans = plansOf([serviceOf('web', 6)])
  t.deepEqual(plans.map(plan => plan.slot), ['1', '2', '3', '4', '5', '6'])
  for (const part of [plans.slice(0, 3), plans.slice(3)]) {
    t.deepEqual(nodesOf(part).sort(), ['n1', 'n2', 'n3'])
  }
})

test('the answer does not change while the claims come in, in whatever order', t => {
  const services = [serviceOf('web', 9), serviceOf('db', 2)]
  const first = plansOf(services)
  for (const kept of [0, 3, 5, 10]) {
    const claims = first.slice(0, kept)
      .map(plan => taskOf(`${plan.service.id}.${plan.slot}@${plan.node}`, 'assigned'))
    const then = plansOf(services, claims)
    t.deepEqual(then.map(plan => plan.node ?? plan.holder!.node), nodesOf(first))
  }
})

test('fewest tasks of the service come before fewest tasks', t => {
  const tasks = [taskOf('web.1@n1'), taskOf('db.1@n2'), taskOf('db.2@n2'), taskOf('db.3@n3')]
  const [, second, third] = plansOf([serviceOf('web', 3)], tasks)
  t.deepEqual([second!.node, third!.node], ['n3', 'n2'])
})

const crowded = [taskOf('db.1@n1'), taskOf('db.2@n1'), taskOf('web.2@n1')]
const LAST = { claimedAt: 9 }
const homes: [name: string, last: TaskFact, nodes: NodeFact[], constraints: string[],
  node: string][] = [
  ['a task that failed', taskOf('web.1@n1', 'failed'), NODES, [], 'n1'],
  ['one that was stopped for an update', taskOf('web.1@n1', 'shutdown', { generation: 7 }), NODES, [],
    'n1'],
  ['a copy that only a split brought forth is no home',
    taskOf('web.1@n1', 'shutdown', { error: SLOT_TAKEN }), NODES, [], 'n3'],
  ['its node is drained', taskOf('web.1@n1', 'shutdown'),
    [nodeOf('n1', { availability: 'drain' }), ...NODES.slice(1)], [], 'n3'],
  ['its node is away', taskOf('web.1@n1', 'running', { isHidden: true }),
    [nodeOf('n1', { isAlive: false }), ...NODES.slice(1)], [], 'n3'],
  ['its node does not meet the constraints', taskOf('web.1@n1', 'shutdown'), NODES,
    ['node.hostname!=n1'], 'n3'],
  ['its node cannot run it', taskOf('web.1@n1', 'rejected'), NODES, [], 'n3'],
]
for (const [name, last, nodes, constraints, node] of homes) {
  test(`a slot stays on its node while that may have it: ${name}`, t => {
    const services = [serviceOf('web', 2, { constraints }), serviceOf('db', 2)]
    const [, , plan] = plansOf(services, [...crowded, { ...last, ...LAST }], nodes)
    t.is(plan!.slot, '1')
    t.is(plan!.node, node)
  })
}

test('a node that was away while the slot was given to another is no home any more', t => {
  const ended = [taskOf('web.1@n2', 'failed', { claimedAt: 9 }),
    taskOf('web.1@n1', 'shutdown', { claimedAt: 5, term: 1 })]
  t.deepEqual(nodesOf(plansOf([serviceOf('web', 1)], ended)), ['n1'])
})

test('new slots are spread around those that stay', t => {
  const ended = [taskOf('web.2@n1', 'shutdown'), taskOf('web.3@n2', 'shutdown')]
  t.deepEqual(nodesOf(plansOf([serviceOf('web', 3)], ended)), ['n3', 'n1', 'n2'])
})

const unfit: [name: string, nodes: NodeFact[], constraints: string[], reason: string][] = [
  ['no node at all', [], [], 'no suitable node'],
  ['constraints', NODES, ['node.hostname==other'],
    'no suitable node (scheduling constraints not satisfied on 3 nodes)'],
  ['all drained, paused or away', [nodeOf('n1', { availability: 'drain' }),
    nodeOf('n2', { availability: 'pause' }), nodeOf('n3', { isAlive: false })], [],
  'no suitable node (3 nodes not available for new tasks)'],
  ['both', [nodeOf('n1', { availability: 'drain' }), nodeOf('n2')], ['node.role==worker'],
    'no suitable node (scheduling constraints not satisfied on 1 node; '
      + '1 node not available for new tasks)'],
]
for (const [name, nodes, constraints, reason] of unfit) {
  test(`a slot that no node fits says why: ${name}`, t => {
    const [plan] = plansOf([serviceOf('web', 1, { constraints })], [], nodes)
    t.like(plan, { node: null, reason })
  })
}

test('a global service has one task on each node that is active, and none moves', t => {
  const nodes = [nodeOf('n1'), nodeOf('n2', { availability: 'pause' }),
    nodeOf('n3', { availability: 'drain' }), nodeOf('n4', { isAlive: false })]
  const plans = plansOf([serviceOf('util', null)], [taskOf('util.n3@n3')], nodes)
  t.deepEqual(plans.map(({ slot, isWanted, node }) => [slot, isWanted, node]),
    [['n1', true, 'n1'], ['n2', true, null], ['n3', false, null]])
  t.deepEqual(wantedSlots(serviceOf('util', null), nodes), ['n1', 'n2', 'n4'],
    'addresses of nodes that are away are kept')
})

test('a service that was made smaller: the highest slots are not wanted', t => {
  const tasks = ['1', '2', '10'].map(slot => taskOf(`web.${slot}@n1`))
  t.deepEqual(plansOf([serviceOf('web', 2)], tasks).map(plan => [plan.slot, plan.isWanted]),
    [['1', true], ['2', true], ['10', false]])
})

const early = taskOf('web.1@n2', 'assigned', { createdAt: 5 })
const contests: [name: string, others: TaskFact[], holder: string][] = [
  ['the earlier claim', [taskOf('web.1@n1', 'assigned', { createdAt: 6 })], 'n2'],
  ['of equal ones the first node', [taskOf('web.1@n1', 'assigned', { createdAt: 5 })], 'n1'],
  ['one that runs', [taskOf('web.1@n1', 'running', { createdAt: 6 })], 'n1'],
  ['what a majority gave away', [taskOf('web.1@n3', 'assigned', { createdAt: 7, term: 1 })], 'n3'],
  ['not one that is to stop', [taskOf('web.1@n1', 'draining', { desired: 'shutdown' })], 'n2'],
  ['not one whose node is away', [taskOf('web.1@n1', 'running', { isHidden: true })], 'n2'],
]
for (const [name, others, holder] of contests) {
  test(`of two tasks in a slot it has: ${name}`, t => {
    for (const tasks of [[early, ...others], [...others, early]]) {
      const [plan] = plansOf([serviceOf('web', 1)], tasks)
      t.is(plan!.holder?.node, holder)
      t.is(plan!.node, null, 'and nobody starts a third')
      t.true(plan!.losers.every(task => task.node !== holder))
    }
  })
}

test('a slot whose task is about to stop waits for that; after it, it is given anew', t => {
  const leaving = taskOf('web.1@n1', 'draining', { desired: 'shutdown' })
  t.is(plansOf([serviceOf('web', 1)], [leaving])[0]!.node, null)
  t.not(plansOf([serviceOf('web', 1)], [{ ...leaving, state: 'shutdown' }])[0]!.node, null)
})

const rollout: RolloutRow = { generation: 2, state: 'updating', slots: ['1'], startedAt: 0,
  finishedAt: null, message: '' }

test('start-first: a second task in the slot that is named, with the address of the other side',
  t => {
    const web = serviceOf('web', 2, {}, { update: { ...serviceOf('x', 1).spec.update,
      order: 'start-first' } }, 2)
    const tasks = [taskOf('web.1@n1'), taskOf('web.2@n2')]
    const rollouts = new Map([['web', rollout]])
    const [first, second] = plansOf([web], tasks, NODES, rollouts)
    t.deepEqual([first!.node, second!.node], ['n1', null], 'where the data of the slot are')
    t.deepEqual(leaseSlots(web, NODES, tasks, rollout), ['1', '1+', '2'])
    const next = taskOf('web.1@n3', 'starting', { generation: 2, side: 1, createdAt: 9 })
    const [during] = plansOf([web], [...tasks, next], NODES, rollouts)
    t.is(during!.holder?.node, 'n1')
    t.is(during!.successor?.node, 'n3')
    t.deepEqual(during!.losers, [])
    const [after] = plansOf([web], [...tasks, { ...next, state: 'running' }], NODES, rollouts)
    t.is(after!.holder?.node, 'n3')
    t.deepEqual(after!.losers.map(task => task.node), ['n1'])
    t.deepEqual(leaseSlots(web, NODES, [{ ...next, state: 'running' }, tasks[1]!],
      { ...rollout, slots: [] }), ['1+', '2'])
  })

const START_FIRST = { update: { ...serviceOf('x', 1).spec.update, order: 'start-first' as const } }
const DRAINED = [nodeOf('n1', { availability: 'drain' }), ...NODES.slice(1)]

test('a standby task is placed with the room that the old task has reserved', t => {
  const web = serviceOf('web', 1, { resources: { reserveMemoryOctets: 100 } }, {}, 2)
  const nodes = [nodeOf('n1', { labels: OWN_LABELS, resources: { memoryOctets: 100, nanoCpus: 1e9 } })]
  const rollout: RolloutRow = { generation: 2, state: 'updating', slots: ['1'], startedAt: 0, finishedAt: null,
    message: '' }
  t.like(plansOf([web], [taskOf('web.1@n1')], nodes, new Map([['web', rollout]]))[0],
    { handover: 'standby', node: 'n1' })
})

test('a drained node keeps a task of a start-first service until another is in service', t => {
  const web = serviceOf('web', 1, {}, START_FIRST)
  const old = taskOf('web.1@n1', 'running', { createdAt: 1 })
  const [before] = plansOf([web], [old], DRAINED)
  t.is(before!.holder?.node, 'n1')
  t.true(before!.node === 'n2' || before!.node === 'n3')
  const next = taskOf('web.1@n2', 'starting', { createdAt: 5, side: 1 })
  t.like(plansOf([web], [old, next], DRAINED)[0], { holder: { node: 'n1' }, successor: { node: 'n2' }, losers: [],
    node: null })
  const [after] = plansOf([web], [old, { ...next, state: 'running' }], DRAINED)
  t.is(after!.holder?.node, 'n2')
  t.deepEqual(after!.losers.map(({ node }) => node), ['n1'])
  t.is(plansOf([web], [old, { ...next, state: 'running' }])[0]!.holder?.node, 'n1', 'were it active again')
})

const staying: [name: string, service: ServiceFact, task: TaskFact][] = [
  ['of a stop-first service', serviceOf('web', 1), taskOf('web.1@n1')],
  ['that is not in service yet', serviceOf('web', 1, {}, START_FIRST), taskOf('web.1@n1', 'starting')],
  ['of a global service', serviceOf('web', null, {}, START_FIRST), taskOf('web.n1@n1')],
]
for (const [name, service, task] of staying) {
  test(`nothing is started beside a task of a drained node ${name}`, t => {
    t.is(plansOf([service], [task], DRAINED).find(plan => plan.slot === task.slot)!.node, null)
  })
}

test('a node that refused a command comes last, and so does one where it failed often', t => {
  const refused = [taskOf('web.1@n1', 'rejected'), taskOf('web.2@n2', 'rejected')]
  const plans = plansOf([serviceOf('web', 2)], refused)
  t.deepEqual(nodesOf(plans), ['n3', 'n3'])
  t.deepEqual(nodesOf(plansOf([serviceOf('web', 3, {}, {}, 2)], refused)).sort(),
    ['n1', 'n2', 'n3'], 'what failed in an earlier generation says nothing')
})

const restarts: [name: string, restart: object, last: TaskFact, delayMs: number | null][] = [
  ['failed', {}, taskOf('web.1@n1', 'failed'), 5000],
  ['complete, any', {}, taskOf('web.1@n1', 'complete'), 5000],
  ['complete, on-failure', { condition: 'on-failure' }, taskOf('web.1@n1', 'complete'), null],
  ['failed, on-failure', { condition: 'on-failure' }, taskOf('web.1@n1', 'failed'), 5000],
  ['failed, none', { condition: 'none' }, taskOf('web.1@n1', 'failed'), null],
  ['stopped', { condition: 'none' }, taskOf('web.1@n1', 'shutdown'), 0],
  ['an earlier generation', {}, taskOf('web.1@n1', 'failed', { generation: 7 }), 0],
  ['one attempt left', { maxAttempts: 2 }, taskOf('web.1@n1', 'failed', { attempt: 1 }), 5000],
  ['no attempt left', { maxAttempts: 2 }, taskOf('web.1@n1', 'failed', { attempt: 2 }), null],
  ['refused twice', {}, taskOf('web.1@n1', 'rejected', { attempt: 1 }), 10_000],
  ['refused often', {}, taskOf('web.1@n1', 'rejected', { attempt: 50 }), 60_000],
  ['a delay of 0 is no busy loop', { delayMs: 0 }, taskOf('web.1@n1', 'failed'), 100],
  ['a delay of 0 grows for a rejected task', { delayMs: 0 }, taskOf('web.1@n1', 'rejected', { attempt: 10 }), 60_000],
]
for (const [name, restart, last, delayMs] of restarts) {
  test(`restart: ${name}`, t => {
    const { spec } = serviceOf('web', 1)
    const service = serviceOf('web', 1, { restart: { ...spec.task.restart, ...restart } })
    t.is(restartAfter(service, started(last, service)).delayMs, delayMs)
  })
}

const constraints: [text: string, isMet: boolean][] = [
  ['node.hostname==n1', true], ['node.hostname == N1', true], ['node.id!=n1', false],
  ['node.role==manager', true], ['node.role!=worker', true], ['node.labels.zone==b', true],
  ['node.labels.zone!=b', false], ['node.labels.other!=b', true], ['node.labels.other==b', false],
]
for (const [text, isMet] of constraints) {
  test(`constraint ${text}`, t => {
    t.notThrows(() => parseConstraint(text))
    t.is(meetsAll([text], nodeOf('n1', { labels: { zone: 'b' } })), isMet)
  })
}

for (const text of ['', 'node.hostname', 'node.hostname=n1', 'hostname==n1', 'node.os==linux',
  'node.labels.==x', 'node.role==boss', 'node.hostname==']) {
  test(`no constraint: "${text}"`, t => {
    t.throws(() => parseConstraint(text), { message: /^invalid constraint ".*"; use node\.hostname/ })
    t.false(meetsAll([text], nodeOf('n1')))
  })
}

test('plans that follow each change equal those made from scratch', t => {
  const random = makeRandom(5)
  const oneOf = <T>(all: readonly T[]): T => all[pick(random, all.length)]!
  const decider = new Decider()
  const [nodes, services] = [new WatchedMap<NodeFact>(), new WatchedMap<ServiceFact>()]
  const [rollouts, tasks] = [new WatchedMap<RolloutRow>(), new WatchedMap<TaskFact>()]
  nodes.watch((id, node) => decider.setNode(id, node))
  services.watch((id, service) => decider.setService(id, service))
  rollouts.watch((id, rollout) => decider.setRollout(id, rollout))
  tasks.watch((_, after, before) => decider.setTask(after, before))
  const copies = new WatchedMap<VolumeFact>()
  copies.watch((key, volume) => decider.setVolume(key, volume))
  load(nodes, NODES.map(node => [node.id, node]))
  const templates = [{}, DATA, { resources: { reserveMemoryOctets: 2 ** 30 } }]
  const extras = [{},
    { ports: [{ protocol: 'tcp', mode: 'host', published: 80, target: 80, source: 'node' }] },
    { update: { ...serviceOf('any', 1).spec.update, order: 'start-first' } }]
  const plain = (plans: readonly SlotPlan[]) => plans.map(plan => ({ ...plan, group: null }))
  for (let round = 0; round < 2000; round += 1) {
    const id = oneOf(['api', 'db', 'web'])
    const service = services.get(id)
    const node = oneOf(NODES).id
    const slot = id === 'db' ? node : String(1 + pick(random, 4))
    const task = `${id}.${slot}@${node}`
    const dice = pick(random, 30)
    if (dice < 2) {
      services.set(id, serviceOf(id, id === 'db' ? null : 3, { force: pick(random, 2), ...oneOf(templates) },
        oneOf(extras), 1 + pick(random, 2)))
    } else if (dice === 2) oneOf([services, nodes, rollouts]).delete(oneOf([id, node]))
    else if (dice === 3 && id !== 'db' && service !== undefined) {
      services.set(id, { ...service, spec: { ...service.spec, replicas: pick(random, 6) } })
    } else if (dice < 6) {
      rollouts.set(id, { generation: service?.generation ?? 1, slots: oneOf([[], [slot]]), state: 'updating',
        moving: oneOf([undefined, [task]]), startedAt: 1, finishedAt: null, message: '' })
    } else if (dice < 10) {
      nodes.set(node, nodeOf(node, { isAlive: pick(random, 5) > 0, ...pick(random, 5) > 0 && { level: 4, labels: OWN_LABELS },
        availability: oneOf(['active', 'active', 'drain']), resources: { memoryOctets: 2 ** 31, nanoCpus: 1e9 } }))
    } else if (dice < 12) {
      const name = `data-${slot}`
      copies.put(`${node}/${name}`, oneOf([undefined, { node, name, uses: oneOf([{}, { [`${id}/${slot}`]: round }]) }]))
    } else if (dice < 18) tasks.delete(task)
    else {
      const state = oneOf(['assigned', 'running', 'running', 'rejected', 'shutdown'] as const)
      tasks.set(task, started(taskOf(task, state, { isHidden: pick(random, 6) === 0, createdAt: pick(random, 5),
        generation: 1 + pick(random, 2) }), service))
    }
    if (pick(random, 2) === 0) continue
    decider.update()
    const full = decide({ nodes: [...nodes.values()], services: [...services.values()], rollouts,
      tasks: [...tasks.values()], volumes: copies })
    for (const [name, plans] of full) deepStrictEqual(plain(decider.slotsOf(name)!.ordered), plain(plans))
  }
  t.pass()
})

const DATA = { mounts: [{ type: 'volume', source: 'data-{{.Task.Slot}}', target: '/data' } as const] }
const ran = (state: TaskFact['state'], more: Partial<TaskFact> = {}) =>
  taskOf('db.1@n1', state, { container: 'c', ...LAST, ...more })
const DOWN = [nodeOf('n1', { isAlive: false }), ...NODES.slice(1)]
const volumes: [name: string, tasks: TaskFact[], nodes: NodeFact[], constraints: string[],
  node: string | null, reason: RegExp][] = [
  ['it is there', [ran('failed')], NODES, [], 'n1', /^$/],
  ['that has failed often', Array.from({ length: 9 }, (_, n) => ran('failed', { id: `${n}` })), NODES, [], 'n1', /^$/],
  ['it is down', [ran('running', { isHidden: true })], DOWN, [], null,
    /^volume "data-1" is on n1, which is down; .*--constraint-add node.hostname!=n1 db` or `tapmesh node rm n1`$/],
  ['it is drained', [ran('shutdown')], [nodeOf('n1', { availability: 'drain' }), ...NODES.slice(1)], [], null,
    /"data-1" is on n1, whose availability is "drain"; move the volume, or run .* --availability active n1`; to start/],
  ['it is forgotten', [ran('running', { isHidden: true })], NODES.slice(1), [], 'n2', /^$/],
  ['it is ruled out', [ran('shutdown', { generation: 0 })], DOWN, ['node.hostname!=n1'], 'n2', /^$/],
  ['a task was refused there', [ran('rejected', { container: null })], NODES, [], 'n2', /^$/],
  ['a task was withdrawn there before it began', [ran('shutdown', { container: null })],
    [nodeOf('n1', { availability: 'drain' }), ...NODES.slice(1)], [], 'n2', /^$/],
  ['only the place of its task is kept', [ran('shutdown', { container: null, exitCode: 0 })], NODES, [], 'n1', /^$/],
  ['others were refused there since', [ran('rejected', { container: null, claimedAt: 11 }),
    taskOf('db.1@n3', 'complete', { container: 'c', ...LAST })], NODES, [], 'n3', /^$/],
]
for (const [name, tasks, nodes, constraints, node, reason] of volumes) {
  test(`a slot waits for the node of its volume: ${name}`, t => {
    const crowd = [taskOf('web.1@n3'), taskOf('web.2@n3')]
    const [plan, ...more] = plansOf([serviceOf('db', 1, { constraints, ...DATA }), serviceOf('web', 2)],
      [...tasks, ...crowd], nodes)
    t.is(more.length, 2)
    t.is(plan!.node, node)
    t.regex(plan!.reason, reason)
    t.is(node === 'n2' || plan!.others.length === 0, true, 'nobody takes it in place of that node')
  })
}
