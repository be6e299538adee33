import test from 'ava'
import { WatchedMap } from '../../../base/watched-map.ts'
import { ClusterFacts, type NodeFact } from '../facts.ts'
import type { LocalEvent, Orders } from '../orders.ts'
import type { ServiceTaskRow } from '../rows.ts'
import { nodeOf, serviceOf, taskOf } from '../services.test-kit.ts'
import type { TaskMount } from '../spec/mounts.ts'
import { templateOf } from '../templates.ts'
import { makeDrainCounters } from './drains.ts'
import { Orchestrator } from './orchestrator.ts'
import { decodePermit, encodePermit, type PermitMessage } from './permit-message.ts'

const SHARED: TaskMount = { type: 'volume', source: 'data', target: '/mnt',
  driverOptions: { type: 'nfs', device: ':/export', o: 'addr=192.0.2.9' } }
const SUSPENDED_PEER = { isAlive: false, hasDiskFault: true } as const
const CLAIM = { task: 'new', service: 'db', slot: '1' }

/** The disk of n1 has failed while it ran the task. The test plays the other node. */
class Node {
  readonly facts = new ClusterFacts({ leases: new WatchedMap(), networks: new WatchedMap() })
  readonly orders: Orders[] = []
  readonly #machine: Orchestrator
  readonly #other: string
  hasProcess = true
  #nowMs = 0

  constructor(node: 'n1' | 'n2', mount = SHARED, peer: Partial<NodeFact> = SUSPENDED_PEER) {
    const service = serviceOf('db', 1, { mounts: [mount] })
    const row = taskOf('db.1@n1', 'running', { template: templateOf(service), container: 'c', isHidden: node === 'n2' })
    this.#other = node === 'n1' ? 'n2' : 'n1'
    this.facts.nodes.set('n1', nodeOf('n1', node === 'n1' ? { isSuspended: true } : peer))
    this.facts.nodes.set('n2', nodeOf('n2'))
    this.facts.services.set('db', service)
    this.facts.tasks.set('n1/old', { ...row, id: 'old' })
    this.#machine = new Orchestrator({ node, facts: this.facts, makeId: () => 'new', drainCounters: makeDrainCounters(),
      restored: node === 'n2' ? [] : [{ id: 'old', row, local: 'running', container: 'c', exitCode: null }] }, {
      nowMs: 0,
      wallMs: 0,
    })
    this.run()
  }

  /** Whether the replacement may get a process. */
  get isStarted(): boolean {
    return this.#machine.isReleased('new')
  }

  /** The last row that the node has written. */
  get row(): ServiceTaskRow {
    return JSON.parse(new TextDecoder().decode(this.orders.flatMap(({ writes }) => writes).at(-1)!.value!))
  }

  get stops(): string[] {
    return this.orders.flatMap(({ stops }) => stops)
  }

  get sent(): string[] {
    return [
      ...new Set(this.orders.flatMap(({ words }) => words).flatMap(({ octets }) => decodePermit(octets)?.kind ?? [])),
    ]
  }

  receive(kind: PermitMessage['kind'], sender = this.#other): void {
    this.#machine.hear(this.#nowMs, sender, encodePermit({ kind, from: this.#other, roster: '', claims: [CLAIM] }))
    this.run()
  }

  run(...events: LocalEvent[]): this {
    const surroundings = { mayJudge: true, isFollowed: true, contact: () => null,
      mayHaveProcess: () => this.hasProcess }
    for (let n = 0; n < 20; n += 1) {
      this.#nowMs += 1000
      this.orders.push(this.#machine.step({ nowMs: this.#nowMs, wallMs: this.#nowMs }, surroundings, events.splice(0)))
    }
    return this
  }
}

const preparedReplacement = (): Node => new Node('n2').run({ type: 'prepared', task: 'new' })

test('a replacement starts when the suspended node confirms that its writer has exited', t => {
  const node = preparedReplacement()
  t.deepEqual([node.isStarted, node.sent], [false, ['stop']])
  t.regex(node.row.error, /waiting for the task on n1 to exit/)
  node.receive('stopped', 'n3')
  t.false(node.isStarted)
  node.receive('stopped')
  t.true(node.isStarted)
})

test('a replacement stops no writer while it pulls its image, or if it cannot start', t => {
  const node = new Node('n2')
  t.deepEqual([node.orders.flatMap(({ starts }) => starts).map(({ isStandby }) => isStandby), node.sent], [[true], []])
  node.run({ type: 'refused', task: 'new', error: 'no such image', isForGood: true })
  t.deepEqual(node.sent, [])
})

test('a replacement starts when the suspended node goes down', t => {
  const node = preparedReplacement()
  node.facts.nodes.set('n1', nodeOf('n1', { isAlive: false }))
  node.run()
  t.true(node.isStarted)
})

test('a replacement waits for the last row of a node that recovers while its writer stops', t => {
  const node = preparedReplacement()
  const old = { ...node.facts.tasks.get('n1/old')!, isHidden: false, desired: 'shutdown' } as const
  node.facts.nodes.set('n1', nodeOf('n1'))
  node.facts.tasks.set('n1/old', { ...old, state: 'draining' })
  node.run()
  t.false(node.isStarted)
  node.facts.tasks.set('n1/old', { ...old, state: 'shutdown' })
  node.run()
  t.true(node.isStarted)
})

test('a task that writes to no shared volume is replaced without a request', t => {
  for (const change of [{ readOnly: true }, { driverOptions: { type: 'tmpfs', device: 'tmpfs' } }]) {
    const node = new Node('n2', { ...SHARED, ...change })
    t.deepEqual([node.isStarted, node.sent], [true, []])
  }
})

test('a suspended node stops a writer on request, and confirms that only when no process is left', t => {
  const node = new Node('n1')
  t.deepEqual(node.stops, [])
  node.receive('stop')
  t.deepEqual([node.stops, node.sent], [['old'], []])
  node.hasProcess = false
  node.receive('stop')
  t.deepEqual(node.sent, ['stopped'])
})

test('a node whose disk works again ignores the request', t => {
  const node = new Node('n1')
  node.facts.nodes.set('n1', nodeOf('n1'))
  node.hasProcess = false
  node.receive('stop')
  t.deepEqual([node.stops, node.sent], [[], []])
})

// Otherwise the outdated row of n1 wins the slot when its daemon restarts, and the replacement is stopped.
test('of two nodes, a replacement outranks the task of a suspended node, but not that of a silent one', t => {
  t.is(new Node('n2').row.term, 1)
  t.is(new Node('n2', SHARED, { isAlive: false }).row.term, 0)
})
