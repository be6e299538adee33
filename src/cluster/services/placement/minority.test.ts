import test from 'ava'
import type { NodeFact, ServiceFact, TaskFact } from '../facts.ts'
import { nodeOf, serviceOf, taskOf } from '../services.test-kit.ts'
import { templateOf } from '../templates.ts'
import { INTERRUPTED, LOST, SLOT_TAKEN, UNHEALTHY } from './claims.ts'
import { decide, type OrchestrationFacts } from './decide.ts'

const WEB = serviceOf('web', 1)
const RAN = { container: 'c', template: templateOf(WEB) }
const up = (id: string, more: Partial<NodeFact> = {}): NodeFact => nodeOf(id, { level: 4, ...more })
const down = (id: string, more: Partial<NodeFact> = {}): NodeFact => up(id, { isAlive: false, ...more })

/** The node for slot 1 of `web`, as n1 sees it while n2 and n3 are down. */
function nodeFor(tasks: readonly TaskFact[], more: Partial<OrchestrationFacts> = {}): string | null {
  const nodes = [up('n1'), down('n2'), down('n3')]
  return decide({ nodes, services: [WEB], rollouts: new Map(), tasks, onPartition: 'majority', ...more }).get(
    'web',
  )![0]!.node
}

test('a new slot needs more than half of the nodes', t => {
  t.is(nodeFor([]), null)
  t.is(nodeFor([], { nodes: [up('n1'), up('n2'), down('n3'), down('n4')] }), null)
  t.not(nodeFor([], { nodes: [up('n1'), up('n2'), down('n3')] }), null)
})

test('no majority is needed with continue, among two nodes, or beside an older node', t => {
  t.is(nodeFor([], { onPartition: 'continue' }), 'n1')
  t.is(nodeFor([], { onPartition: undefined }), 'n1')
  t.is(nodeFor([], { nodes: [up('n1'), down('n2')] }), 'n1')
  t.is(nodeFor([], { nodes: [up('n1'), down('n2'), down('n3', { level: 3 })] }), 'n1')
})

test('a slot stays with its node until that node stops the task on purpose', t => {
  t.is(nodeFor([taskOf('web.1@n1', 'failed', RAN)]), 'n1')
  t.is(nodeFor([taskOf('web.1@n1', 'shutdown', { ...RAN, error: INTERRUPTED })]), 'n1')
  t.is(nodeFor([taskOf('web.1@n1', 'failed', { ...RAN, desired: 'shutdown', error: UNHEALTHY })]), 'n1')
  t.is(nodeFor([taskOf('web.1@n1', 'failed', { ...RAN, desired: 'shutdown', error: LOST })]), null)
  t.is(nodeFor([taskOf('web.1@n1', 'shutdown', RAN)]), null)
  t.is(nodeFor([taskOf('web.1@n1', 'shutdown', { ...RAN, error: SLOT_TAKEN })]), null)
  t.is(nodeFor([taskOf('web.1@n2', 'failed', { ...RAN, isHidden: true })]), null)
})

test('a slot is not restarted if another node has taken it over', t => {
  const failed = taskOf('web.1@n1', 'failed', { ...RAN, createdAt: 5, term: 1 })
  const lost = (more: Partial<TaskFact>): TaskFact => taskOf('web.1@n2', 'running', { ...RAN, isHidden: true, ...more })
  t.is(nodeFor([failed, lost({ createdAt: 9, term: 1 })]), null)
  t.is(nodeFor([failed, lost({ createdAt: 9, term: 0 })]), 'n1', 'the task that it replaced')
  t.is(nodeFor([failed, lost({ createdAt: 9, term: 1, state: 'preparing', replaces: failed.id })]), 'n1')
})

test('a job task is retried, but the next run of the job waits', t => {
  const job = (startedAt: number): ServiceFact => serviceOf('web', 1, { job: { startedAt }, force: startedAt })
  const failed = taskOf('web.1@n1', 'failed', { ...RAN, template: templateOf(job(1)), isJob: true })
  t.is(nodeFor([failed], { services: [job(1)] }), 'n1')
  t.is(nodeFor([failed], { services: [job(2)] }), null)
})

test('waiting slots reserve nothing that a restart needs', t => {
  const task = { resources: { reserveMemoryOctets: 100 } }
  const nodes = [up('n1', { resources: { memoryOctets: 100, nanoCpus: 1 } }), down('n2'), down('n3')]
  const services = [serviceOf('api', 1, task), serviceOf('web', 1, task)]
  t.is(nodeFor([taskOf('web.1@n1', 'failed', RAN)], { nodes, services }), 'n1')
})

test('a slot that waits for a suspended node advises a repair, and nothing that gives up data', t => {
  const suspended = (id: string): NodeFact => down(id, { hasDiskFault: true })
  const reasonOf = (service: ServiceFact, nodes: NodeFact[]): string => {
    const tasks = [taskOf('web.1@n2', 'running', { ...RAN, template: templateOf(service), isHidden: true })]
    return decide({ nodes, services: [service], rollouts: new Map(), tasks, onPartition: 'majority' }).get('web')![0]!
      .reason
  }
  const nodes = [up('n1'), suspended('n2'), up('n3')]
  const advice = 'n2, whose disk does not work; repair the disk, or shut that node down'
  t.is(reasonOf(serviceOf('web', 1, { mounts: [{ type: 'volume', source: 'data', target: '/mnt' }] }), nodes),
    `volume "data" is on ${advice}`)
  t.is(reasonOf(serviceOf('web', 1, { onNodeLoss: 'wait' }), nodes), `its task may still run on ${advice}`)
  t.is(reasonOf(WEB, [up('n1'), suspended('n2'), down('n3')]),
    'only 1 of 3 nodes can take on work, so the slot may be running elsewhere; repair the disk of n2')
  t.regex(reasonOf(WEB, [up('n1'), suspended('n2'), down('n3'), down('n4')]), /reconnect/)
})
