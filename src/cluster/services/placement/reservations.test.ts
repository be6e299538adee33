// Placement of tasks that reserve resources.
import test from 'ava'
import { decide } from './decide.ts'
import type { NodeFact } from '../facts.ts'
import { nodeOf, serviceOf, taskOf } from '../services.test-kit.ts'

const GIB = 2 ** 30
const node = (id: string, gibs: number, cpus = 2, more: Partial<NodeFact> = {}) =>
  nodeOf(id, { resources: { memoryOctets: gibs * GIB, nanoCpus: cpus * 1e9 }, ...more })
const service = (name: string, replicas: number | null, gibs: number, cpus = 0) => serviceOf(name, replicas, {
  resources: { ...gibs > 0 ? { reserveMemoryOctets: gibs * GIB } : {}, ...cpus > 0 ? { reserveNanoCpus: cpus * 1e9 } : {} } })
const plansOf = (nodes: NodeFact[], services: ReturnType<typeof service>[], tasks: ReturnType<typeof taskOf>[] = []) =>
  [...decide({ nodes, services, tasks, rollouts: new Map() }).values()].flat().map(({ node, reason }) => node ?? reason)

const WAITS = 'no suitable node (insufficient resources on 3 nodes)'
const THREE = [node('n1', 4), node('n2', 2), node('n3', 1)]

test('tasks go where enough memory is left, and the excess tasks wait', t => {
  const places = plansOf(THREE, [service('web', 5, 2)])
  t.deepEqual(places.toSorted(), ['n1', 'n1', 'n2', WAITS, WAITS])
})

test('CPUs are reserved like memory', t => {
  t.deepEqual(plansOf(THREE, [service('web', 4, 0, 1.5)]).toSorted(), ['n1', 'n2', 'n3', WAITS])
})

test('tasks that run on live nodes count against their reservations', t => {
  const web = service('web', 1, 3)
  const db = service('db', 1, 3)
  t.deepEqual(plansOf(THREE, [web, db], [taskOf('web.1@n1')]), [WAITS, ''])
  t.is(plansOf(THREE, [web, db], [taskOf('web.1@n1', 'complete')])[0], 'n1')
})

test('a task without reservations fits on every node', t => {
  t.deepEqual(plansOf([node('n1', 1)], [service('a', 1, 1), serviceOf('b', 2)]), ['n1', 'n1', 'n1'])
})

test('a slot whose node has no capacity left moves to another one', t => {
  const tasks = [taskOf('web.1@n1', 'failed'), taskOf('db.1@n1')]
  t.deepEqual(plansOf([node('n1', 4), node('n2', 4)], [service('db', 1, 3), service('web', 1, 2)], tasks), ['', 'n2'])
})

test('a node of unknown capacity gets no reserving task, and a global service reports full nodes', t => {
  t.deepEqual(plansOf([nodeOf('n1'), node('n2', 2)], [service('web', 2, 2)]).toSorted(),
    ['n2', 'no suitable node (insufficient resources on 2 nodes)'])
  t.deepEqual(plansOf([node('n1', 1), node('n2', 2)], [service('web', null, 2)]),
    ['no suitable node (insufficient resources on 1 node)', 'n2'])
})

test('reasons are added up as Docker does it', t => {
  const nodes = [node('n1', 1), node('n2', 8, 2, { availability: 'drain' })]
  t.deepEqual(plansOf(nodes, [service('web', 1, 2)]),
    ['no suitable node (1 node not available for new tasks; insufficient resources on 1 node)'])
})

test('a node decides the same, in whatever order the rows arrived', t => {
  const services = [service('web', 6, 1, 0.5), service('db', 3, 2), serviceOf('free', 4)]
  const tasks = [taskOf('web.1@n1'), taskOf('web.2@n2', 'failed'), taskOf('db.1@n1')]
  const nodes = [node('n1', 6), node('n2', 4), node('n3', 2)]
  t.deepEqual(plansOf(nodes.toReversed(), services.toReversed(), tasks.toReversed()), plansOf(nodes, services, tasks))
})
