import test from 'ava'
import { WatchedMap } from '../../../base/watched-map.ts'
import { ClusterFacts, type ServiceFact, type TaskFact } from '../facts.ts'
import type { LocalEvent, Orders, RestoredTask } from '../orders.ts'
import type { ServiceTaskRow } from '../rows.ts'
import { nodeOf, serviceOf, taskOf } from '../services.test-kit.ts'
import { templateOf } from '../templates.ts'
import { timeoutMsOf } from '../snapshots.test-kit.ts'
import type { VolumeFact } from '../volume-rows.ts'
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
  /** The slotKey() of a process that has outlived its task. */
  remnant = ''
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
    return this.rowOf('')
  }

  rowOf(task: string): ServiceTaskRow {
    const { value } = this.orders.flatMap(({ writes }) => writes).findLast(({ key }) => key.endsWith(task))!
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
      isSaved: () => this.isSaved, unlisted: () => this.unlisted,
      occupantOf: (service: string, slot: string) => `${service}/${slot}` === this.remnant ? 'a remnant' : null }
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

const withVolume = (name: string, slots: number[], onNodeLoss?: 'wait'): ServiceFact => ({ slots,
  ...serviceOf(name, slots.length, { onNodeLoss, mounts: [{ type: 'volume', source: 'data', target: '/data' }] }) })

/** Task t1 runs in slot 1 of db, on the volume. It does not exit when it is stopped. */
function writer(storage?: VolumeFact['storage']): Node {
  const node = new Node()
  node.facts.services.set('db', withVolume('db', [1], 'wait'))
  node.receive({ kind: 'grant' })
  node.facts.volumes.set('n1/data', { node: 'n1', name: 'data', uses: { 'db/1': 1 }, storage })
  node.run({ type: 'started', task: 't1', container: 'c', awaitsPorts: false })
  return node
}

for (const next of [withVolume('db', [2], 'wait'), withVolume('db2', [1], 'wait')]) {
  const name = `${next.id}.${next.slots![0]}`

  test(`${name} waits for the task of a removed slot that uses its volume`, t => {
    const node = writer()
    node.facts.services.delete('db')
    node.facts.services.set(next.id, next)
    node.run()
    node.receive({ kind: 'grant' })
    t.is(node.starts, 1)
    t.is(node.rowOf('t2').error, 'waiting for an earlier task that uses volume "data" to exit')
    node.remnant = 'db/1'
    node.run(FAILURE)
    node.receive({ kind: 'grant' })
    t.is(node.starts, 1)
    node.remnant = ''
    node.run()
    node.receive({ kind: 'grant' })
    t.is(node.starts, 2)
  })

  test(`another node gets no permit for ${name} while such a task uses a shared volume`, t => {
    for (const [storage, grants] of [['shared', 0], [undefined, 1]] as const) {
      const node = writer(storage)
      const claims = [{ task: 'other', service: next.id, slot: String(next.slots![0]) }]
      node.facts.nodes.set('n1', nodeOf('n1', { availability: 'pause' }))
      node.receive({ claims })
      t.is(node.sent('grant').length, 0, 'n1 does not know of the slot yet')
      node.facts.services.delete('db')
      node.facts.services.set(next.id, next)
      node.receive({ claims })
      t.is(node.sent('grant').length, grants)
      node.run(FAILURE)
      node.receive({ claims })
      t.is(node.sent('grant').length, grants + 1)
    }
  })
}

test('slots and services that exist together share a volume', t => {
  const node = writer()
  for (const service of [withVolume('db', [1, 2], 'wait'), withVolume('db2', [1], 'wait')]) {
    node.facts.services.set(service.id, service)
    node.run()
    node.receive({ kind: 'grant' })
  }
  t.is(node.starts, 3)
})
