// Waiting slots are placed again only when the result can differ, and always have the plan of a full recomputation.
import { deepStrictEqual } from 'node:assert/strict'
import { mock } from 'node:test'
import test from 'ava'
import { makeRandom, pick } from '../../../base/prng.ts'
import { WatchedMap } from '../../../base/watched-map.ts'
import { OWN_LABELS } from '../../features/node-labels.ts'
import { ClusterFacts, type ServiceFact } from '../facts.ts'
import { nodeOf, serviceOf, taskOf } from '../services.test-kit.ts'
import { templateOf } from '../templates.ts'
import { currentPlans, UNREAD_CHANGES_MAX } from './current-plans.ts'
import { decide } from './decide.ts'
import { Placement } from './placement.ts'
import type { SlotPlan } from './slot-plans.ts'

const GIB = 2 ** 30
const SEEDS = Number(process.env['SEEDS'] ?? 8)
const NODE = { level: 4, labels: OWN_LABELS, resources: { memoryOctets: 4 * GIB, nanoCpus: 2e9 } }
const LABELED = { ...NODE, labels: { ...OWN_LABELS, disk: 'ssd' } }
const SSD = { constraints: ['node.labels.disk==ssd'] }

const reserving = (gibibytes: number) => ({ resources: { reserveMemoryOctets: gibibytes * GIB } })
const mounting = (source: string) => ({ mounts: [{ type: 'volume', source, target: '/data' } as const] })
const hostPort = (published: number) => ({
  ports: [{ protocol: 'tcp', mode: 'host', published, target: 80, source: 'node' } as const],
})

function clusterOf(nodes: readonly string[]): ClusterFacts {
  const facts = new ClusterFacts({ leases: new WatchedMap(), networks: new WatchedMap() })
  for (const id of nodes) facts.nodes.set(id, nodeOf(id, NODE))
  return facts
}

function start(facts: ClusterFacts, { node, service, slot }: SlotPlan): void {
  const { generation, id } = service
  const task = taskOf(`${id}.${slot}@${node}`, 'running', { generation, template: templateOf(service) })
  facts.tasks.set(task.id, task)
}

function create(facts: ClusterFacts, service: ServiceFact): void {
  facts.services.set(service.id, service)
  for (const plan of currentPlans(facts, service.id)) if (plan.node !== null) start(facts, plan)
  currentPlans(facts, service.id)
}

/** Each placement of a slot without a volume begins with stay(). */
function slotsPlacedBy(work: () => void): number {
  const { mock: calls } = mock.method(Placement.prototype, 'stay')
  work()
  const count = calls.callCount()
  calls.restore()
  return count
}

const OBSTACLES = [
  ['a constraint', SSD, {}],
  ['memory', reserving(3), {}],
  ['a port', {}, hostPort(80)],
] as const
for (const [obstacle, task, more] of OBSTACLES) {
  for (const [services, replicas] of [[2000, 1], [1, 2000]] as const) {
    test(`a creation places only its own slot while ${services} x ${replicas} slots wait for ${obstacle}`, t => {
      const facts = clusterOf(['n1'])
      create(facts, serviceOf('holder', 1, reserving(2), hostPort(80)))
      for (let n = 0; n < services; n += 1) facts.services.set(`w${n}`, serviceOf(`w${n}`, replicas, task, more))
      t.regex(currentPlans(facts, 'w0')[0]!.reason, /^no suitable node/)
      t.is(slotsPlacedBy(() => create(facts, serviceOf('fits', 1, reserving(1), hostPort(81)))), 1)
      t.true(facts.tasks.has('fits.1@n1'))
      facts.volumes.set('n1/other', { node: 'n1', name: 'other', uses: {} })
      t.is(slotsPlacedBy(() => create(facts, serviceOf('waits', 1, task, more))), 1)
      if (task === SSD) facts.nodes.set('n1', nodeOf('n1', LABELED))
      else facts.tasks.delete('holder.1@n1')
      facts.services.delete('holder')
      t.is(currentPlans(facts, 'w0')[0]!.node, 'n1')
    })
  }
}

test('plans that are not read are discarded, and computed again on request', t => {
  const facts = clusterOf(['n1'])
  create(facts, serviceOf('web', 1, SSD))
  const [before] = currentPlans(facts, 'web')
  for (let n = 0; n <= UNREAD_CHANGES_MAX; n += 1) facts.nodes.set('n1', nodeOf('n1', NODE))
  facts.nodes.set('n1', nodeOf('n1', LABELED))
  const [after] = currentPlans(facts, 'web')
  t.not(after, before)
  t.is(after!.node, 'n1')
})

const NODES = ['n1', 'n2', 'n3']
const SERVICES = ['a', 'b', 'c', 'd', 'e', 'global']
const RESERVATIONS = [{}, reserving(1), reserving(2), reserving(3), { resources: { reserveNanoCpus: 1e9 } }]
const OPTIONS = [{}, {}, SSD, { maxReplicasPerNode: 1 }, { onNodeLoss: 'wait' as const }, mounting('v{{.Task.Slot}}'),
  mounting('v1')]

/** Nodes change rarely, because that makes all slots be placed again. */
function changeAtRandom(facts: ClusterFacts, random: ReturnType<typeof makeRandom>): void {
  const oneOf = <T>(list: readonly T[]): T => list[pick(random, list.length)]!
  const [id, node, dice] = [oneOf(SERVICES), oneOf(NODES), pick(random, 40)]
  const service = facts.services.get(id)
  if (service === undefined || dice < 4) {
    const generation = (service?.generation ?? 0) + 1
    const task = { force: generation, ...oneOf(RESERVATIONS), ...oneOf(OPTIONS) }
    const more = oneOf([{}, {}, hostPort(80), hostPort(81)])
    facts.services.set(id, serviceOf(id, id === 'global' ? null : 1 + pick(random, 3), task, more, generation))
  } else if (dice < 5) facts.services.delete(id)
  else if (dice < 7) {
    const availability = oneOf(['active', 'active', 'active', 'drain'] as const)
    facts.nodes.set(node, nodeOf(node, { ...oneOf([NODE, LABELED]), isAlive: pick(random, 3) > 0, availability }))
  } else if (dice < 8) facts.settings.set('settings', { onPartition: oneOf(['majority', 'continue'] as const) })
  else if (dice < 10 && id !== 'global') {
    facts.services.set(id, { ...service, spec: { ...service.spec, replicas: pick(random, 4) } })
  } else if (dice < 15) {
    const slots = oneOf([[], ['1'], ['1', '2', '3', ...NODES]])
    facts.rollouts.set(id, { generation: service.generation, slots, state: 'updating', startedAt: 1, finishedAt: null,
      message: '' })
  } else if (dice < 19) {
    const name = oneOf(['v1', 'v2', 'other'])
    facts.volumes.put(`${node}/${name}`, oneOf([undefined, { node, name, uses: oneOf([{}, { [`${id}/1`]: 5 }]) }]))
  } else if (dice < 25 && facts.tasks.size > 0) {
    const task = oneOf([...facts.tasks.values()])
    facts.tasks.put(task.id,
      oneOf([undefined, { ...task, isHidden: true }, { ...task, state: 'failed' as const, exitCode: 1 }]))
  } else {
    const plan = currentPlans(facts, id).find(one => one.node !== null)
    if (plan !== undefined) start(facts, plan)
  }
}

test('in a crowded cluster, each slot has the node or the reason that a full recomputation gives it', t => {
  const outcomes = (plans: readonly SlotPlan[]) =>
    plans.map(one => `${one.slot} ${one.node} ${one.others.join()} ${one.reason}`)
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const random = makeRandom(seed)
    const facts = clusterOf(NODES)
    const { nodes, rollouts, services, tasks, volumes } = facts
    for (let step = 0; step < 300; step += 1) {
      changeAtRandom(facts, random)
      if (pick(random, 4) === 0) continue
      const full = decide({ nodes: [...nodes.values()], services: [...services.values()], tasks: [...tasks.values()],
        rollouts, volumes, onPartition: facts.onPartition })
      for (const [id, plans] of full) {
        deepStrictEqual(outcomes(currentPlans(facts, id)), outcomes(plans), `seed ${seed}, step ${step}, service ${id}`)
      }
    }
  }
  t.pass()
})
