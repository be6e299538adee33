import test from 'ava'
import { WatchedMap } from '../../../base/watched-map.ts'
import { ClusterFacts } from '../facts.ts'
import type { Orders } from '../orders.ts'
import { nodeOf, serviceOf, taskOf } from '../services.test-kit.ts'
import type { TaskMount } from '../spec/mounts.ts'
import { templateOf } from '../templates.ts'
import { makeDrainCounters } from './drains.ts'
import { Orchestrator } from './orchestrator.ts'
import { decodePermit, encodePermit, type PermitMessage } from './permit-message.ts'

const SHARED: TaskMount = { type: 'volume', source: 'data', target: '/mnt',
  driverOptions: { type: 'nfs', device: ':/export', o: 'addr=192.0.2.9' } }
const CLAIM = { task: 'new', service: 'db', slot: '1' }

/** The disk of n1 has failed while it ran the task. The test plays the other node. */
class Node {
  readonly facts = new ClusterFacts({ leases: new WatchedMap(), networks: new WatchedMap() })
  readonly orders: Orders[] = []
  readonly #machine: Orchestrator
  readonly #other: string
  isPeerSuspended = true
  hasProcess = true
  #nowMs = 0

  constructor(node: 'n1' | 'n2', mount = SHARED) {
    const service = serviceOf('db', 1, { mounts: [mount] })
    const row = taskOf('db.1@n1', 'running', { template: templateOf(service), container: 'c', isHidden: node === 'n2' })
    this.#other = node === 'n1' ? 'n2' : 'n1'
    this.facts.nodes.set('n1', nodeOf('n1', node === 'n1' ? { isSuspended: true } : { isAlive: false }))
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

  get starts(): number {
    return this.orders.flatMap(({ starts }) => starts).length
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

  run(): void {
    const surroundings = { mayJudge: true, isFollowed: true, contact: () => null,
      isSuspended: () => this.isPeerSuspended, mayHaveProcess: () => this.hasProcess }
    for (let n = 0; n < 20; n += 1) {
      this.#nowMs += 1000
      this.orders.push(this.#machine.step({ nowMs: this.#nowMs, wallMs: this.#nowMs }, surroundings, []))
    }
  }
}

test('a replacement starts when the suspended node confirms that its writer has exited', t => {
  const node = new Node('n2')
  t.deepEqual([node.starts, node.sent], [0, ['stop']])
  const { value } = node.orders.flatMap(({ writes }) => writes).at(-1)!
  t.regex(new TextDecoder().decode(value!), /waiting for the task on n1 to exit/)
  node.receive('stopped', 'n3')
  t.is(node.starts, 0)
  node.receive('stopped')
  t.is(node.starts, 1)
})

test('a replacement starts when the suspended node goes down', t => {
  const node = new Node('n2')
  node.isPeerSuspended = false
  node.run()
  t.is(node.starts, 1)
})

test('a replacement waits for the last row of a node that recovers while its writer stops', t => {
  const node = new Node('n2')
  const old = { ...node.facts.tasks.get('n1/old')!, isHidden: false, desired: 'shutdown' } as const
  node.isPeerSuspended = false
  node.facts.nodes.set('n1', nodeOf('n1'))
  node.facts.tasks.set('n1/old', { ...old, state: 'draining' })
  node.run()
  t.is(node.starts, 0)
  node.facts.tasks.set('n1/old', { ...old, state: 'shutdown' })
  node.run()
  t.is(node.starts, 1)
})

test('a task that writes to no shared volume is replaced without a request', t => {
  for (const change of [{ readOnly: true }, { driverOptions: { type: 'tmpfs', device: 'tmpfs' } }]) {
    const node = new Node('n2', { ...SHARED, ...change })
    t.deepEqual([node.starts, node.sent], [1, []])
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
