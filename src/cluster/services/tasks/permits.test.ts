import test from 'ava'
import { WatchedMap } from '../../../base/watched-map.ts'
import { ClusterFacts, type TaskFact } from '../facts.ts'
import type { LocalEvent, Orders, RestoredTask } from '../orders.ts'
import type { ServiceTaskRow } from '../rows.ts'
import { nodeOf, serviceOf, taskOf } from '../services.test-kit.ts'
import { templateOf } from '../templates.ts'
import { timeoutMsOf } from '../snapshots.test-kit.ts'
import { makeDrainCounters } from './drains.ts'
import { Orchestrator } from './orchestrator.ts'
import { decodePermit, encodePermit, type PermitMessage } from './permit-message.ts'

const SERVICE = serviceOf('db', 1, { onNodeLoss: 'wait', restart: { condition: 'any', delayMs: 0, maxAttempts: null } })

/** Node n1 of two. The test plays n2. */
class Node {
  readonly facts = new ClusterFacts({ leases: new WatchedMap(), networks: new WatchedMap() })
  readonly orders: Orders[] = []
  readonly #machine: Orchestrator
  readonly #mayJudge: boolean
  isSaved = true
  unlisted: readonly string[] = []
  #nowMs = 0

  constructor(restored: readonly RestoredTask[] = [], tasks: readonly TaskFact[] = [], mayJudge = true) {
    this.#mayJudge = mayJudge
    let ids = 0
    this.facts.nodes.set('n1', nodeOf('n1'))
    this.facts.nodes.set('n2', nodeOf('n2', { availability: 'pause' }))
    this.facts.services.set('db', SERVICE)
    for (const task of tasks) this.facts.tasks.set(`${task.node}/${task.id}`, task)
    this.#machine = new Orchestrator({ node: 'n1', facts: this.facts, makeId: () => `t${ids += 1}`, restored,
      drainCounters: makeDrainCounters() }, { nowMs: 0, wallMs: 0 })
    this.run()
  }

  get starts(): number {
    return this.orders.flatMap(({ starts }) => starts).length
  }

  get lastRow(): ServiceTaskRow {
    const { value } = this.orders.flatMap(({ writes }) => writes).at(-1)!
    return JSON.parse(new TextDecoder().decode(value!)) as ServiceTaskRow
  }

  sent(kind: PermitMessage['kind']): PermitMessage[] {
    return this.orders.flatMap(({ words }) => words).flatMap(({ octets }) => decodePermit(octets) ?? [])
      .filter(message => message.kind === kind)
  }

  /** n2 repeats the last request of n1, with changes. */
  receive(change: Partial<PermitMessage>): void {
    this.#machine.hear(this.#nowMs, 'n2', encodePermit({ ...this.sent('request').at(-1)!, from: 'n2', ...change }))
    this.run()
  }

  run(...events: LocalEvent[]): void {
    const surroundings = { mayJudge: this.#mayJudge, timeoutMsOf, isFollowed: true, contact: () => null,
      isSaved: () => this.isSaved, unlisted: () => this.unlisted }
    for (let n = 0; n < 10; n += 1) {
      this.#nowMs += 1000
      this.orders.push(this.#machine.step({ nowMs: this.#nowMs, wallMs: this.#nowMs }, surroundings, events.splice(0)))
    }
  }
}

const DOWN = nodeOf('n2', { isAlive: false })
const FAILURE: LocalEvent = { type: 'ended', task: 't1', exitCode: 1 }

test('a new slot waits for a node that is down, until that node is removed', t => {
  const node = new Node()
  node.facts.nodes.set('n2', DOWN)
  node.run()
  t.is(node.starts, 0)
  t.regex(node.lastRow.error, /^waiting for n2 .*`tapmesh node rm n2`$/)
  node.facts.nodes.delete('n2')
  node.run()
  t.is(node.starts, 1)
})

test('a new slot waits for a member whose node row is missing', t => {
  const node = new Node()
  node.unlisted = ['n3']
  node.receive({ kind: 'grant' })
  t.is(node.starts, 0)
  t.regex(node.lastRow.error, /^waiting for node n3, .*`tapmesh node rm -f n3`$/)
  node.unlisted = []
  node.run()
  t.is(node.starts, 1)
})

test('the owner of a slot restarts its task while another node is down', t => {
  const node = new Node()
  node.receive({ kind: 'grant' })
  node.facts.nodes.set('n2', DOWN)
  node.run(FAILURE)
  t.is(node.starts, 2)
})

test('the owner of a slot starts its task after a reboot without asking', t => {
  const row = taskOf('db.1@n1', 'running', { template: templateOf(SERVICE), container: 'c', ownsSlot: true })
  const node = new Node([{ id: 'old', row, local: 'ended', container: 'c', exitCode: 137 }])
  t.deepEqual([node.starts, node.sent('request')], [1, []])
})

test('after a reboot the owner of a slot waits for the rows of a node that is up', t => {
  const row = taskOf('db.1@n1', 'running', { template: templateOf(SERVICE), container: 'c', ownsSlot: true })
  const node = new Node([{ id: 'old', row, local: 'none', container: null, exitCode: null }], [], false)
  t.is(node.starts, 0)
  node.facts.nodes.set('n2', DOWN)
  node.run()
  t.is(node.starts, 1)
})

test('a restored node gives up a slot when it learns that another node owns it', t => {
  const owned = { template: templateOf(SERVICE), container: 'c', ownsSlot: true } as const
  const row = taskOf('db.1@n1', 'running', owned)
  const moved = taskOf('db.1@n2', 'running', { ...owned, createdAt: 2 })
  const node = new Node([{ id: 'old', row, local: 'none', container: null, exitCode: null }], [moved])
  node.facts.tasks.set(`n2/${moved.id}`, { ...moved, state: 'failed', isHidden: true })
  node.facts.nodes.set('n2', DOWN)
  node.run()
  t.is(node.starts, 0, 'n2 may have restarted the task')
})

test('a node grants a permit only without a task, to a node that knows the same nodes, and once that is saved', t => {
  const node = new Node()
  node.receive({})
  node.receive({ kind: 'grant' })
  node.receive({})
  node.facts.nodes.set('n1', nodeOf('n1', { availability: 'pause' }))
  node.run(FAILURE)
  node.isSaved = false
  node.receive({})
  node.receive({})
  node.isSaved = true
  node.receive({ roster: 'other' })
  t.is(node.sent('grant').length, 0)
  node.receive({})
  t.is(node.sent('grant').length, 1)
  node.facts.nodes.set('n1', nodeOf('n1'))
  node.run()
  t.is(node.starts, 1, 'it has to ask again')
})
