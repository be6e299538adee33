// Runs the incremental machines on snapshots of the facts, and checks each step against a full recomputation.
import { deepStrictEqual, ok } from 'node:assert/strict'
import { isDeepStrictEqual } from 'node:util'
import { WatchedMap } from '../../base/watched-map.ts'
import type { OrchestrationFacts } from './placement/decide.ts'
import { type DrainCounters, makeDrainCounters } from './tasks/drains.ts'
import { ClusterFacts, type NodeFact } from './facts.ts'
import { Orchestrator } from './tasks/orchestrator.ts'
import type { LocalEvent, Now, Orders, RestoredTask, Surroundings } from './orders.ts'
import { type LeaseRow, type ServiceRow, taskKey } from './rows.ts'

export type Snapshot = OrchestrationFacts & Readonly<{
  rows: ReadonlyMap<string, ServiceRow>
  leases: ReadonlyMap<string, LeaseRow>
  networks: ReadonlyMap<string, Readonly<{ name: string }>>
  mayJudge: boolean
  isFollowed: boolean
}> & Pick<Surroundings, 'lag' | 'mustNotClaim' | 'occupantOf' | 'unlisted'>

/** Makes a map equal to `entries`, changing only the keys that differ. */
export function load<V>(map: WatchedMap<V>, entries: Iterable<readonly [string, V]>): void {
  const wanted = new Map(entries)
  for (const key of map.keys()) if (!wanted.has(key)) map.delete(key)
  for (const [key, value] of wanted) {
    const known = map.get(key)
    if (known !== value && (known === undefined || !isDeepStrictEqual(known, value))) map.set(key, value)
  }
}

const emptyFacts = (): ClusterFacts => new ClusterFacts({ leases: new WatchedMap(), networks: new WatchedMap() })
const isSameNode = (one: NodeFact, { availability, id, isAlive, isRestarting, labels, role }: NodeFact): boolean =>
  one.id === id && one.role === role && one.isAlive === isAlive && one.isRestarting === isRestarting
  && one.availability === availability && (one.labels === labels || JSON.stringify(one.labels) === JSON.stringify(labels))
const hasSameNodes = (a: Snapshot, b: Snapshot): boolean => a.nodes === b.nodes
  || (a.nodes.length === b.nodes.length && a.nodes.every((one, n) => isSameNode(one, b.nodes[n]!)))

export function loadNodes(facts: ClusterFacts, nodes: readonly NodeFact[]): void {
  load(facts.nodes, nodes.map(node => {
    const known = facts.nodes.get(node.id)
    const isKnown = known !== undefined && known.level === node.level && isSameNode(known, node)
    return [node.id, isKnown ? known : { ...node, contact: undefined }]
  }))
}

/**
 * @param facts those to update
 * @param before what they were loaded from; its collections are skipped
 */
export function factsOf(snapshot: Snapshot, facts = emptyFacts(), before?: Snapshot): ClusterFacts {
  const { leases, networks, nodes, onPartition, rollouts, rows, services, tasks, volumes } = snapshot
  if (before === undefined || !hasSameNodes(before, snapshot)) loadNodes(facts, nodes)
  if (onPartition !== facts.onPartition) facts.settings.set('settings', { onPartition })
  if (rows !== before?.rows) load(facts.rows, rows)
  if (services !== before?.services) load(facts.services, services.map(service => [service.id, service]))
  if (rollouts !== before?.rollouts) load(facts.rollouts, rollouts)
  if (tasks !== before?.tasks) load(facts.tasks, tasks.map(task => [taskKey(task.node, task.id), task]))
  if (volumes !== before?.volumes) load(facts.volumes, volumes ?? [])
  if (leases !== before?.leases) load(facts.leases as WatchedMap<LeaseRow>, leases)
  if (networks !== before?.networks) load(facts.networks as WatchedMap<{ name: string }>, networks)
  return facts
}

type Options = Readonly<{
  node: string; makeId: () => string; restored: readonly RestoredTask[]; drainCounters: DrainCounters
}>

/** As in the daemon. */
export const timeoutMsOf = (purpose: string): number => purpose === 'judge slots' ? 5000 : 30_000

/** An orchestrator, and a twin that recomputes everything at each step. Both must give the same orders. */
export class CheckedOrchestrator {
  readonly facts = emptyFacts()
  readonly #machine: Orchestrator
  readonly #twin: Orchestrator | null
  #last: Snapshot | undefined
  #mayJudge = false

  /** @param isChecked false: without the twin, which takes most of the time */
  constructor(options: Options, now: Now, isChecked = true) {
    const { facts } = this
    const ids: string[] = []
    this.#machine = new Orchestrator({ ...options, facts, makeId: () => ids[ids.push(options.makeId()) - 1]! }, now)
    this.#twin = !isChecked ? null : new Orchestrator({ ...options, facts, makeId: () => ids.shift() ?? 'missed',
      drainCounters: makeDrainCounters() }, now)
  }

  hear(nowMs: number, from: string | null, octets: Uint8Array): boolean {
    this.#twin?.hear(nowMs, from, octets)
    return this.#machine.hear(nowMs, from, octets)
  }

  isLive(task: string): boolean {
    return this.#machine.isLive(task)
  }

  isReleased(task: string): boolean {
    return this.#machine.isReleased(task)
  }

  /** For a caller that keeps `facts` up to date itself. There is no check. */
  stepLoaded(now: Now, surroundings: Surroundings, events: readonly LocalEvent[]): Orders {
    return this.#machine.step(now, { ...surroundings, mayJudge: this.#mayJudge ||= surroundings.mayJudge, timeoutMsOf }, events)
  }

  step(now: Now, snapshot: Snapshot, events: readonly LocalEvent[]): Orders {
    const mayJudge = this.#mayJudge ||= snapshot.mayJudge
    const { isFollowed, lag, mustNotClaim, nodes, occupantOf, unlisted } = snapshot
    const contact = (id: string) => nodes.find(node => node.id === id)?.contact ?? null
    factsOf(snapshot, this.facts, this.#last)
    this.#last = snapshot
    const surroundings = { mayJudge, isFollowed, contact, lag, mustNotClaim, occupantOf, timeoutMsOf, unlisted }
    const orders = this.#machine.step(now, surroundings, events)
    if (this.#twin === null) return orders
    this.#twin.recompute()
    const full = this.#twin.step(now, surroundings, events)
    if (!isIdle(orders) || !isIdle(full)) deepStrictEqual(comparable(orders), comparable(full))
    ok(orders.wakeAtMs <= full.wakeAtMs, 'a deadline was missed')
    return orders
  }
}

function isIdle({ calls, forgets, starts, stops, words, writes }: Orders): boolean {
  return [calls, forgets, starts, stops, words, writes].every(list => list.length === 0)
}

function comparable(orders: Orders) {
  return { ...orders, wakeAtMs: null, writes: new Map(orders.writes.map(({ key, table, value }) =>
    [`${table} ${key}`, value && new TextDecoder().decode(value)])) }
}
