// Who claims a vacant slot, and when: reservations.ts, arbiter.ts and takeovers.ts.
import test from 'ava'
import { FEATURE_LEVEL } from '../../features/level.ts'
import type { Contact } from '../../mesh/contact.ts'
import { USER_OCTETS_MAX } from '../../mesh/mesh.ts'
import type { NodeFact, TaskFact } from '../facts.ts'
import type { Orders, RestoredTask } from '../orders.ts'
import { INTERRUPTED } from '../placement/claims.ts'
import { OTHERS_WAIT_MS, VANISHED_MS } from '../placement/vacancies.ts'
import { taskRow } from '../rows.ts'
import { nodeOf, serviceOf, taskOf } from '../services.test-kit.ts'
import { CheckedOrchestrator, factsOf, type Snapshot } from '../snapshots.test-kit.ts'
import { templateOf } from '../templates.ts'
import { arbiterOf, RESERVED_MS } from './arbiter.ts'
import { makeDrainCounters } from './drains.ts'
import { LAG_WAIT_MAX_MS } from './patience.ts'
import { decodeReservation, encodeReservation, RESERVATION_SLOTS_MAX } from './reservation-message.ts'
import { ARBITER_WAIT_MS, BUSY_ARBITER_WAIT_MS, REFUSED_MAX_MS } from './reservations.ts'
import { TURN_MS } from './takeovers.ts'

const CONTACT: Contact = { heardMs: 0, steadySinceMs: -Infinity, isNear: true, isDoubtful: false, hasLeft: false }
const WEB = serviceOf('web', 1)
const IDS = ['n1', 'n2', 'n3', 'n4']
const nodesOf = (more: (id: string) => Partial<NodeFact> = () => ({})): NodeFact[] =>
  IDS.map(id => nodeOf(id, { level: FEATURE_LEVEL, contact: CONTACT, ...more(id) }))
const EMPTY: Snapshot = { nodes: nodesOf(), services: [WEB], tasks: [], rollouts: new Map(), rows: new Map(),
  leases: new Map(), networks: new Map(), mayJudge: true, isFollowed: true }
const ARBITER = arbiterOf('web', factsOf(EMPTY))!
const [A, B] = IDS.filter(id => id !== ARBITER) as [string, string]
const taskOn = (node: string, state: TaskFact['state'], more: Partial<TaskFact> = {}): TaskFact =>
  taskOf(`web.1@${node}`, state, { template: templateOf(WEB), claimedAt: 50, ...more })
/** The nodes as one sees them to which the slot falls. */
const onlyActive = (node: string, more: Partial<NodeFact> = {}): NodeFact[] =>
  nodesOf(id => id === node ? {} : { availability: 'pause', ...more })

class Node {
  readonly id: string
  view: Snapshot
  readonly #machine: CheckedOrchestrator

  constructor(id: string, view: Partial<Snapshot> = { nodes: onlyActive(id) }, restored: RestoredTask[] = []) {
    let tasks = 0
    this.id = id
    this.view = { ...EMPTY, ...view }
    this.#machine = new CheckedOrchestrator({ node: id, makeId: () => `${id}-${tasks += 1}`, restored,
      drainCounters: makeDrainCounters() }, { nowMs: 0, wallMs: 0 })
  }

  step(nowMs: number, view: Partial<Snapshot> = {}): Orders {
    this.view = { ...this.view, ...view }
    return this.#machine.step({ nowMs, wallMs: nowMs }, this.view, [])
  }

  /** Sends what a step has to send to `arbiter`, and returns the step that follows the response. */
  request(nowMs: number, arbiter: Node): Orders {
    for (const { octets } of this.step(nowMs).words) arbiter.#machine.hear(nowMs, this.id, octets)
    for (const { octets } of arbiter.step(nowMs).words) this.#machine.hear(nowMs, arbiter.id, octets)
    return this.step(nowMs)
  }

  /** When it writes its first row, if it steps whenever it asks to. @param lagUntilMs it lags until then */
  claimsAtMs(lagUntilMs = 0): number {
    for (let nowMs = 0; nowMs < Infinity;) {
      const lag = { isLagging: nowMs < lagUntilMs, totalMs: Math.min(nowMs, lagUntilMs) }
      const { wakeAtMs, writes } = this.step(nowMs, { lag })
      if (writes.length > 0) return nowMs
      nowMs = wakeAtMs
    }
    return Infinity
  }
}

const makeArbiter = (tasks: TaskFact[] = []): Node => new Node(ARBITER, { nodes: onlyActive(''), tasks })

test('of two nodes that each place a slot on themselves, only the first writes a row', t => {
  const [a, b, arbiter] = [new Node(A), new Node(B), makeArbiter()]
  t.is(a.request(0, arbiter).writes.length, 1)
  t.is(a.step(100).starts.length, 1)
  for (let nowMs = 0; nowMs < RESERVED_MS; nowMs += 1000) t.like(b.request(nowMs, arbiter), { writes: [], starts: [] })
  // The claim of b is the older one, and yields all the same.
  t.like(b.step(RESERVED_MS, { tasks: [taskOn(A, 'assigned')] }), { writes: [], starts: [], wakeAtMs: RESERVED_MS })
  t.like(b.step(RESERVED_MS), { writes: [], words: [] })
})

test('the arbiter waits for its own reservations too, and repeats a grant that was lost', t => {
  const [a, arbiter] = [new Node(A), makeArbiter()]
  a.request(0, arbiter)
  t.deepEqual(arbiter.step(10, { nodes: onlyActive(ARBITER) }).writes, [])
  t.is(new Node(A).request(0, arbiter).writes.length, 1)
})

test('a reservation ends when its claim does not arrive, or its node is down', t => {
  for (const [atMs, isAlive] of [[RESERVED_MS, true], [100, false]] as const) {
    const arbiter = makeArbiter()
    new Node(A).request(0, arbiter)
    arbiter.step(atMs, { nodes: nodesOf(id => ({ availability: 'pause', isAlive: isAlive || id !== A })) })
    t.is(new Node(B).request(atMs, arbiter).writes.length, 1)
  }
})

test('a claim that was withdrawn frees its slot at once', t => {
  const arbiter = makeArbiter()
  new Node(A).request(0, arbiter)
  arbiter.step(1, { tasks: [taskOn(A, 'assigned', { id: `${A}-1` })] })
  arbiter.step(2, { tasks: [] })
  t.is(new Node(B).request(3, arbiter).writes.length, 1)
})

test('a node whose tables lack the task of a slot does not get the slot', t => {
  const [b, arbiter] = [new Node(B), makeArbiter([taskOn(A, 'running')])]
  for (let nowMs = 0; nowMs < 30_000; nowMs += 1000) t.deepEqual(b.request(nowMs, arbiter).writes, [])
})

test('an arbiter that has missed the removal of a task does not keep its slot vacant indefinitely', t => {
  const [b, arbiter] = [new Node(B), makeArbiter([taskOn(A, 'running')])]
  for (let nowMs = 0; nowMs < REFUSED_MAX_MS; nowMs += 1000) t.deepEqual(b.request(nowMs, arbiter).writes, [])
  t.is(b.step(REFUSED_MAX_MS).writes.length, 1)
})

test('an arbiter whose tables lag does not delay the successor of a task that has ended', t => {
  const b = new Node(B, { nodes: onlyActive(B), tasks: [taskOn(A, 'shutdown')] })
  t.is(b.request(0, makeArbiter([taskOn(A, 'running')])).writes.length, 1)
})

test('a node goes on without an arbiter that does not respond, but does not count the time in which it lags', t => {
  const waitedMs = (lagUntilMs: number): number => Math.floor(new Node(A).claimsAtMs(lagUntilMs) / 1000) * 1000
  t.is(waitedMs(0), ARBITER_WAIT_MS)
  t.is(waitedMs(8000), 8000 + ARBITER_WAIT_MS)
  t.is(waitedMs(Infinity), LAG_WAIT_MAX_MS + ARBITER_WAIT_MS)
})

test('a node waits longer for an arbiter that it has heard since its request, until that is down', t => {
  for (const isDoubtful of [false, true]) {
    const contact = { ...CONTACT, heardMs: 500, isDoubtful }
    const heard = onlyActive(A).map(node => node.id === ARBITER ? { ...node, contact } : node)
    const [waiting, released] = [new Node(A), new Node(A)]
    for (const node of [waiting, released]) {
      node.step(0)
      t.deepEqual(node.step(3 * ARBITER_WAIT_MS, { nodes: heard }).writes, [])
    }
    t.deepEqual(waiting.step(BUSY_ARBITER_WAIT_MS - 1).writes, [])
    t.is(waiting.step(BUSY_ARBITER_WAIT_MS).writes.length, 1)
    const nodes = heard.map(node => node.id === ARBITER ? { ...node, isAlive: false } : node)
    const next = arbiterOf('web', factsOf({ ...EMPTY, nodes }))
    t.like(released.step(3 * ARBITER_WAIT_MS + 1, { nodes }), { writes: [], words: [{ to: next }] })
  }
})

test('a node does not wait for an arbiter that has been silent, or for nodes of older releases', t => {
  const contact = { ...CONTACT, heardMs: -ARBITER_WAIT_MS, isDoubtful: true }
  t.is(new Node(A, { nodes: onlyActive(A, { contact }) }).claimsAtMs(), 0)
  t.is(new Node(A, { nodes: onlyActive(A, { level: 8 }) }).claimsAtMs(), 0)
})

test('a node restarts its own slot without a reservation, unless it lags', t => {
  const row = taskRow.parse(taskOn(A, 'shutdown', { error: INTERRUPTED, container: 'c' }))
  const restored: RestoredTask[] = [{ id: 'old', row, local: 'ended', container: 'c', exitCode: 0 }]
  for (const isLagging of [false, true]) {
    const node = new Node(A, { nodes: onlyActive(A), lag: { isLagging, totalMs: 0 } }, restored)
    t.is(node.step(0).words.length, Number(isLagging))
  }
})

/** No node has an arbiter to wait for. */
const withoutArbiter = (more: (id: string) => Partial<NodeFact> = () => ({})): NodeFact[] =>
  nodesOf(id => ({ level: 8, ...more(id) }))

test('if the node of a slot does not claim it, the others do one after another, and later if they lag', t => {
  const times = (lagUntilMs: number): number[] =>
    IDS.map(id => new Node(id, { nodes: withoutArbiter() }).claimsAtMs(lagUntilMs)).sort((a, b) => a - b)
  const turns = [0, 1, 2].map(turn => OTHERS_WAIT_MS + turn * TURN_MS)
  t.deepEqual(times(0), [0, ...turns])
  t.deepEqual(times(25_000), [0, ...turns.map(ms => ms + 25_000)])
})

test('a slot that has long had no node is not taken over as soon as it has one', t => {
  const claimants = IDS.filter(id => {
    const node = new Node(id, { nodes: withoutArbiter(() => ({ availability: 'pause' })) })
    node.step(0)
    return node.step(60_000, { nodes: withoutArbiter() }).writes.length > 0
  })
  t.is(claimants.length, 1)
})

test('a node that lags waits longer before it replaces the task of a node that is down', t => {
  const nodes = withoutArbiter(id => id === A ? {} : { availability: 'pause', isAlive: id !== B })
  const view = { nodes, tasks: [taskOn(B, 'running', { isHidden: true })] }
  t.is(new Node(A, view).claimsAtMs(), VANISHED_MS)
  t.is(new Node(A, view).claimsAtMs(10_000), 10_000 + VANISHED_MS)
})

test('a full message fits into a datagram, and a damaged one is dropped', t => {
  const id = 'x'.repeat(25)
  const slots = Array.from({ length: RESERVATION_SLOTS_MAX }, () => ({ slot: id, task: id, knownAt: 2 ** 48 - 1 }))
  const message = { kind: 'refusal', service: id, slots } as const
  const bytes = encodeReservation(message)
  t.true(bytes.length <= USER_OCTETS_MAX)
  t.deepEqual(decodeReservation(bytes), message)
  for (const damaged of [bytes.subarray(0, -1), Uint8Array.of(...bytes, 0), bytes.with(1, 3)]) {
    t.is(decodeReservation(damaged), null)
  }
})
