// The policies in force on this node, and the local tasks that they select. Watchers only note what is out of date;
// update() recomputes that. Nothing is tracked until there is a policy.
//
// One change of a policy or a label can affect every task. Running tasks therefore wait in a backlog, under their earlier
// rules, and get the new ones a few at a time. A task that is new, or gets a port, never waits.
import { hash } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import type { IpAddress } from '../../../base/ip.ts'
import { nextTurn } from '../../../base/next-turn.ts'
import { WatchedMap } from '../../../base/watched-map.ts'
import { ipv4Of } from '../../../cluster/networks/dual-stack.ts'
import { defaultDenyPolicy, type TaskIdentity } from '../../../cluster/policy/select.ts'
import { type Direction, DIRECTIONS, type PolicySpec } from '../../../cluster/policy/spec.ts'
import { TargetIndex } from '../../../cluster/policy/target-index.ts'
import { existingRow } from '../../../cluster/services/removals.ts'
import type { NodeState } from '../../store/node-state.ts'
import { ownerOf } from '../../store/records/shapes.ts'
import { drain, watchRows } from '../directory/sources.ts'
import { Identities, type IdentityWatcher, type LocalTask } from './identities.ts'
import { KubernetesObjects } from './kubernetes.ts'
import { type KnownPeer, PeerNumbers } from './peer-numbers.ts'
import { PodPolicies, restricts } from './pod-policies.ts'

export type ActivePolicy = Readonly<{
  /** Identifies it in the packet path. Never 0, and the same after a restart. */
  number: number
  /** Differs for every version of every policy. */
  serial: number
  spec: PolicySpec
}>

/** The policies that decide in one direction, by name. Audit policies decide only if no enforced one selects the task. */
export type Restriction = Readonly<{ isAudit: boolean; policies: readonly ActivePolicy[] }>

/** null: that direction is not restricted. */
export type Selection = Readonly<{ identity: TaskIdentity } & Record<Direction, Restriction | null>>

/** The first selection of a task lists its open connections, and takes as long as this many later ones. */
const FIRST_SELECTION_COST = 8

export class NodePolicies {
  /** The local tasks that are restricted in some direction, by ID. It is updated before each update of the tables. */
  readonly selected = new WatchedMap<Selection>()
  readonly peerNumbers = new PeerNumbers()
  readonly kubernetes = new KubernetesObjects()
  readonly #podPolicies = new PodPolicies<ActivePolicy>(() => ++this.#lastSerial)
  readonly #state: NodeState
  readonly #onChange: () => void
  readonly #prepareGuards: () => boolean
  /** By the key of its row, by "network:ID", or by "NAMESPACE/NAME". */
  readonly #policies = new Map<string, ActivePolicy>()
  readonly #byNumber = new Map<number, ActivePolicy>()
  readonly #targets = new TargetIndex<ActivePolicy>()
  /** Task IDs. */
  readonly #urgent = new Set<string>()
  readonly #backlog = new Set<string>()
  /** Policies since the last update, in both their old and their new form. */
  readonly #changed = new Set<PolicySpec>()
  readonly #watchers = new Set<IdentityWatcher>()
  #identities: Identities | null = null
  #lastSerial = 0
  #isFrozen = false

  /**
   * @param onChange called when update() has work to do
   * @param prepareGuards the first task of the backlog that is to be restricted waits until this returns true
   */
  constructor(state: NodeState, onChange: () => void, prepareGuards: () => boolean) {
    this.#prepareGuards = prepareGuards
    this.#state = state
    this.#onChange = onChange
    state.networks.watch((id, network) =>
      this.#set(`network:${id}`, network?.defaultDeny === true ? defaultDenyPolicy(network.name) : undefined))
    watchRows(state, ({ policies }) => policies, (key, row) => this.#set(key, row?.spec))
    this.kubernetes.specs.watch((key, spec) => this.#set(key, spec))
    this.kubernetes.watch(onChange)
    state.tasks.watch((id, task) => {
      if (task !== undefined || this.selected.has(id)) this.#urgent.add(id)
      else this.#urgent.delete(id)
    })
    state.taps.watch(portId => {
      const task = state.endpoints.get(portId)?.task
      if (task !== undefined) this.#urgent.add(task.id)
    })
  }

  /** There is a policy, or a task that a removed one still restricts. */
  get isInUse(): boolean {
    return this.#policies.size + this.selected.size > 0
  }

  /** Some running tasks may not have their current policies yet. */
  get hasBacklog(): boolean {
    return !this.#isFrozen && this.#backlog.size + this.#changed.size > 0
  }

  /** Resolves when the publisher has worked off the backlog. */
  async settled(): Promise<void> {
    while (this.hasBacklog) await nextTurn()
  }

  get identities(): Identities {
    return this.#identities ??= new Identities(this.#state, this.kubernetes, {
      task: id => {
        for (const watcher of this.#watchers) watcher.task(id)
        if (this.#policies.size === 0 && !this.selected.has(id)) return
        this.#backlog.add(id)
        this.#onChange()
      },
      endpoint: key => this.#watchers.forEach(watcher => watcher.endpoint(key)),
    })
  }

  /** Reports the local tasks and the endpoint rows whose identity may have changed, once `identities` is in use. */
  watchIdentities(watcher: IdentityWatcher): void {
    this.#watchers.add(watcher)
  }

  /** By the current policies, also for a task that is not stored yet. null: it is not restricted. */
  selectionOf(task: LocalTask & Readonly<{ id: string }>): Selection | null {
    // A policy may be removed together with its service, while the tasks are still stopping.
    const kept = this.#isRemoved(task) ? this.selected.get(task.id) : undefined
    if (this.#policies.size === 0) return kept ?? null
    const identity = this.identities.ofTask(task)
    const policies = this.#targets.candidates(identity).filter(({ spec }) => restricts(spec, identity))
      .map(policy => this.#podPolicies.formFor(policy, identity)).sort((a, b) => a.spec.name < b.spec.name ? -1 : 1)
    const [ingress = null, egress = null] = DIRECTIONS.map(direction => {
      const restriction = restrictionOf(policies, direction)
      return restriction?.isAudit === false ? restriction : kept?.[direction] ?? restriction
    })
    return ingress === null && egress === null ? null : { identity, ingress, egress }
  }

  /** The names of the policies that decide for the task with this ID, on any node. */
  restricting(taskId: string, direction: Direction): string[] {
    const row = [...this.#state.link?.records.endpoints.values() ?? []].find(one => one.taskId === taskId)
    const identity = this.selected.get(taskId)?.identity ?? (row && this.identities.ofEndpoint(row))
    if (identity == null) return []
    const policies = this.#targets.candidates(identity).filter(({ spec }) => restricts(spec, identity))
    return restrictionOf(policies, direction)?.policies.map(({ spec }) => spec.name).sort() ?? []
  }

  /** The local or remote task that now has an address in the network with this ID. */
  peerAt(networkId: string, address: IpAddress): KnownPeer | null {
    const { link, networks } = this.#state
    const network = networks.get(networkId)
    const address4 = network === undefined ? null : address.family === 4 ? String(address) : ipv4Of(network, address)
    if (address4 === null) return null
    for (const { endpoint, task } of this.#state.endpointsIn(networkId).values()) {
      if (endpoint.address === address4) return { name: task.name, identity: this.identities.ofTask(task) }
    }
    const [row] = this.identities.endpointsIn(networkId, address4).flatMap(key => link?.records.endpoints.get(key) ?? [])
      .filter(({ hidden, key }) => !hidden && ownerOf(key) !== link?.nodeId).sort((a, b) => Number(a.stamp - b.stamp))
    const identity = row && this.identities.ofEndpoint(row)
    return identity == null ? null : { name: row!.task, identity }
  }

  /** The policy that the packet path names with this number. */
  policyAt(number: number): ActivePolicy | undefined {
    return this.#byNumber.get(number)
  }

  /** The daemon is stopping. The rows disappear with its link to the cluster, but the policies still apply. */
  freeze(): void {
    this.#isFrozen = true
  }

  /** @param budget how many tasks to take from the backlog, at most; with Infinity, none waits */
  update(budget = 0): void {
    if (this.#isFrozen) return
    const { tasks } = this.#state
    const changed = drain(this.#changed)
    if (changed.length > 0) {
      const { identities } = this // also without tasks: it reports those that start later
      for (const task of tasks.list()) {
        const identity = identities.ofTask(task)
        if (changed.some(spec => restricts(spec, identity))) this.#backlog.add(task.id)
      }
    }
    for (const id of drain(this.#urgent)) this.#select(id, this.#currentSelection(id))
    let left = budget
    for (const id of this.#backlog) {
      if (left <= 0) break
      const selection = this.#currentSelection(id)
      const isFirst = selection !== undefined && !this.selected.has(id)
      if (isFirst && budget < Infinity && !this.#prepareGuards()) break
      this.#select(id, selection)
      left -= isFirst ? FIRST_SELECTION_COST : 1
    }
  }

  #currentSelection(id: string): Selection | undefined {
    const task = this.#state.tasks.get(id)
    return (task && this.selectionOf(task)) ?? undefined
  }

  #select(id: string, selection: Selection | undefined): void {
    this.#backlog.delete(id)
    if (!isDeepStrictEqual(selection, this.selected.get(id))) this.selected.put(id, selection)
  }

  /** Its service has been removed, or this node has left the cluster. */
  #isRemoved({ service }: LocalTask): boolean {
    const services = this.#state.link?.records.services
    return service !== null && (services === undefined || existingRow(services, service.service) === undefined)
  }

  #set(key: string, spec: PolicySpec | undefined): void {
    const before = this.#policies.get(key)
    if (this.#isFrozen || isDeepStrictEqual(spec, before?.spec)) return
    if (before !== undefined) {
      this.#policies.delete(key)
      this.#byNumber.delete(before.number)
      this.#changed.add(before.spec)
    }
    if (spec !== undefined) {
      let number = before?.number ?? hash32(key) >>> 2
      while (number === 0 || this.#byNumber.has(number)) number += 1
      const policy = { number, serial: ++this.#lastSerial, spec }
      this.#policies.set(key, policy)
      this.#byNumber.set(number, policy)
      this.#changed.add(spec)
    }
    this.#targets.replace(before, this.#policies.get(key))
    this.#onChange()
  }
}

/** Identifies a task in the connection table and in reports. */
export function taskNumber(id: string): number {
  return hash32(id)
}

function hash32(text: string): number {
  return hash('sha256', text, 'buffer').readInt32BE()
}

function restrictionOf(selecting: readonly ActivePolicy[], direction: Direction): Restriction | null {
  const policies = selecting.filter(({ spec }) => spec[direction] !== undefined)
  const enforced = policies.filter(({ spec }) => !spec.audit)
  if (enforced.length > 0) return { isAudit: false, policies: enforced }
  return policies.length === 0 ? null : { isAudit: true, policies }
}
