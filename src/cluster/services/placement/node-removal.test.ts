// A slot that waits names the volumes that `node rm` would give up, before it advises that command.
import test from 'ava'
import type { NodeFact, ServiceFact } from '../facts.ts'
import { nodeOf, serviceOf, taskOf } from '../services.test-kit.ts'
import { templateOf } from '../templates.ts'
import { volumeFactOf } from '../volume-rows.ts'
import { decide } from './decide.ts'
import { findNodeToRemove } from './node-removal.ts'

const up = (id: string, more: Partial<NodeFact> = {}): NodeFact => nodeOf(id, { level: 4, ...more })
const down = (id: string): NodeFact => up(id, { isAlive: false })
const NODES = [down('n1'), up('n2'), up('n3')]
const mounts = [{ type: 'volume' as const, source: 'data', target: '/data' }]
const DB = serviceOf('db', 1, { mounts })
const EXCLUSIVE_DB: ServiceFact = { ...DB, spec: { ...DB.spec, task: { ...DB.spec.task, onNodeLoss: 'wait' } } }

/** Why the slot waits, whose task was on n1. */
function reasonOf(service: ServiceFact, volumes: readonly string[], nodes = NODES): string {
  const tasks = [taskOf('db.1@n1', 'running', { container: 'c', isHidden: true, template: templateOf(service) })]
  const facts = new Map(volumes.map(key => [key, volumeFactOf(key, { uses: {} })]))
  return decide({ nodes, services: [service], rollouts: new Map(), tasks, volumes: facts, onPartition: 'majority' })
    .get('db')![0]!.reason
}

test('a slot that waits for its lost task names the volumes of that node', t => {
  t.is(
    reasonOf(EXCLUSIVE_DB, ['n1/data', 'n2/other']),
    'its task may still run on n1; removing a node gives up the data in its volumes (data on n1); '
      + 'reconnect n1, or make sure that it is off and run `tapmesh node rm n1`',
  )
})

test('a slot that waits for its volume also names the other volumes of that node', t => {
  t.notRegex(reasonOf(DB, ['n1/data']), /removing a node/)
  t.regex(reasonOf(DB, ['n1/data', 'n1/queue']), /\(data on n1, queue on n1\); to start elsewhere/)
  t.regex(reasonOf(DB, ['data', ...'efghij'].map(name => `n1/${name}`)), /h on n1 and 2 more\)/)
})

test('a slot that waits for a majority names the volumes of all nodes that are down', t => {
  const reason = reasonOf(serviceOf('db', 1), ['n1/a', 'n2/b', 'n3/c'], [down('n1'), down('n2'), up('n3')])
  t.regex(reason, /\(a on n1, b on n2\); reconnect n1, n2, or remove/)
})

test('the commands have the ID of a node whose name its replacement has taken', t => {
  const nodes = [up('n1', { name: 'host', isAlive: false }), up('n2', { name: 'host' }), up('n3')]
  t.regex(reasonOf(DB, ['n1/data'], nodes), /node\.id!=n1 db` or `tapmesh node rm n1`$/)
  t.regex(reasonOf(EXCLUSIVE_DB, ['n1/data'], nodes), /`tapmesh node rm n1`$/)
})

test('of two nodes with one name, only the one that is down is removed by that name', t => {
  const nodes = (...statuses: string[]) => statuses.map((status, n) => ({ id: `id${n}`, name: 'host', status }))
  t.is(findNodeToRemove(nodes('Ready', 'Down'), 'host').id, 'id1')
  t.is(findNodeToRemove(nodes('Ready', 'Down'), 'id0').id, 'id0')
  t.throws(() => findNodeToRemove(nodes('Down', 'Down'), 'host'), { message: /IDs: id0 \(Down\), id1 \(Down\)$/ })
})

test('the advice removes a constraint that admits only the node of the volume', t => {
  const pinned = serviceOf('db', 1, { mounts, constraints: ['node.hostname == n1', 'node.hostname!=n2'] })
  t.regex(reasonOf(pinned, ['n1/data']),
    /--constraint-rm 'node.hostname == n1' --constraint-add node.hostname!=n1 db`$/)
})
