// The peer rows of the forwarding tables: for each endpoint, the groups that it is in. A group stands for a task
// selector that a rule on this node uses. Without a policy there are no rows.
import { MultiMap } from '../../../base/multi-map.ts'
import { parseIpv4 } from '../../../base/text.ts'
import { matchesTask, type TaskIdentity } from '../../../cluster/policy/select.ts'
import type { TaskSelector } from '../../../cluster/policy/spec.ts'
import type { Watched } from '../../../base/watched-map.ts'
import type { PolicyEditor } from '../../../path/policy/editor.ts'
import type { NodeState } from '../../store/node-state.ts'
import { ownerOf } from '../../store/records/shapes.ts'
import { drain, localEndpoint, watchLocalEndpoints } from '../directory/sources.ts'
import type { PlacedNetwork } from '../../../overlay/forwarding/networks.ts'
import type { KnownPeer } from './peer-numbers.ts'
import type { NodePolicies } from './policies.ts'

export type PeerParts = Readonly<{
  state: NodeState
  policies: NodePolicies
  networks: Watched<PlacedNetwork>
  editor: Pick<PolicyEditor, 'setPeer' | 'setRuleSet'>
}>

export type Group = { readonly key: string; readonly number: number; readonly selector: TaskSelector; users: number }

/** A port ID, or the key of an endpoint row. */
type Source = number | string
/** Of endpoints that claim one address, the lowest `rank` gets it, as it gets the frames. */
type Endpoint = Readonly<{ rank: string; network: number; address: number; peer: KnownPeer | null }>
/** The endpoints with equal identities share one. */
type Kind = { readonly key: string; readonly identity: TaskIdentity | null; groups: Group[] }
type Written = Omit<Endpoint, 'peer'> & Readonly<{ kind: Kind; number: number }>

const ROWS_PER_TURN = 64

export class PeerRows {
  readonly #parts: PeerParts
  readonly #groups = new Map<string, Group>()
  /** Groups that were added or lost their last user since the last update. */
  readonly #added = new Set<Group>()
  readonly #unused = new Set<Group>()
  readonly #kinds = new Map<string, Kind>()
  readonly #ofKind = new MultiMap<Kind, Source>()
  readonly #written = new Map<Source, Written>()
  readonly #stale = new Set<Source>()
  #lastNumber = 0
  #isActive = false

  constructor(parts: PeerParts) {
    const { networks, policies, state } = parts
    const touch = (source: Source): void => { if (this.#isActive) this.#stale.add(source) }
    this.#parts = parts
    watchLocalEndpoints(state, touch)
    policies.watchIdentities({
      task: id => state.tasks.get(id)?.endpoints.forEach(({ portId }) => touch(portId)),
      endpoint: touch,
    })
    networks.watch(id => { if (this.#isActive) this.#touchNetwork(id) })
  }

  /** The group of a selector. Release it when the rule is gone. */
  take(selector: TaskSelector): Group {
    const { labels = [], network, pods, service, stack } = selector
    const key = JSON.stringify([service, stack, network, labels.toSorted(), pods])
    let group = this.#groups.get(key)
    if (group === undefined) {
      group = { key, number: ++this.#lastNumber, selector, users: 0 }
      this.#groups.set(key, group)
      this.#added.add(group)
    }
    group.users += 1
    return group
  }

  release(group: Group): void {
    group.users -= 1
    if (group.users === 0) this.#unused.add(group)
  }

  /** Some rows are still to be written, or to be removed after the last policy. */
  get hasBacklog(): boolean {
    return this.#stale.size > 0
  }

  /**
   * The first policy needs a row for every endpoint. No rule reads them until a task is selected, so each call writes
   * only some. Returns whether tasks can now be selected without writing all the others at once.
   */
  prepare(): boolean {
    this.#followUse()
    this.#writeStale(this.#parts.policies.selected.size > 0 ? Infinity : ROWS_PER_TURN)
    return !this.hasBacklog
  }

  update(): void {
    const removed = drain(this.#unused).filter(({ users }) => users === 0)
    for (const { key } of removed) this.#groups.delete(key)
    const added = drain(this.#added).filter(({ users }) => users > 0)
    if (added.length + removed.length > 0) this.#regroup(added)
    if (this.#isActive !== this.#parts.policies.isInUse) this.prepare()
    if (this.#parts.policies.selected.size > 0) this.#writeStale(Infinity)
  }

  #followUse(): void {
    if (this.#isActive === this.#parts.policies.isInUse) return
    this.#isActive = !this.#isActive
    for (const source of this.#written.keys()) this.#stale.add(source)
    if (this.#isActive) for (const id of this.#parts.networks.keys()) this.#touchNetwork(id)
  }

  #writeStale(count: number): void {
    let left = count
    for (const source of this.#stale) {
      if (left-- === 0) break
      this.#stale.delete(source)
      this.#write(source, this.#isActive ? this.#endpointOf(source) : null)
    }
  }

  #regroup(added: readonly Group[]): void {
    for (const kind of this.#kinds.values()) {
      const more = groupsOf(kind.identity, added)
      if (more.length === 0 && kind.groups.every(({ users }) => users > 0)) continue
      kind.groups = [...kind.groups.filter(({ users }) => users > 0), ...more]
      for (const source of this.#ofKind.get(kind)) this.#setRow(this.#written.get(source)!)
    }
  }

  #touchNetwork(id: string): void {
    const { policies, state } = this.#parts
    for (const portId of state.endpointsIn(id).keys()) this.#stale.add(portId)
    for (const one of [state.host, state.exposures.get(id)]) if (one != null) this.#stale.add(one.portId)
    for (const key of policies.identities.endpointsIn(id)) this.#stale.add(key)
  }

  #endpointOf(source: Source): Endpoint | null {
    const { networks, policies: { identities }, state } = this.#parts
    if (typeof source === 'number') {
      const { endpoint, task } = localEndpoint(state, source) ?? {}
      const network = networks.get(endpoint?.network ?? '')
      if (endpoint === undefined || network === undefined || !state.taps.has(source)) return null
      return { rank: `0 ${String(endpoint.slot).padStart(4, '0')} ${source}`, network: network.index,
        address: parseIpv4(endpoint.address),
        peer: task === undefined ? null : { name: task.name, identity: identities.ofTask(task) } }
    }
    const row = state.link?.records.endpoints.get(source)
    const network = networks.get(row?.network ?? '')
    if (row === undefined || row.hidden || network?.strict !== true || ownerOf(source) === state.link?.nodeId) return null
    const identity = identities.ofEndpoint(row)
    return { rank: `1 ${row.stamp.toString(16).padStart(20, '0')}${source}`, network: network.index,
      address: parseIpv4(row.address), peer: identity && { name: row.task, identity } }
  }

  /** An endpoint without groups has a row too, so that it never gets those of another one with its address. */
  #write(source: Source, endpoint: Endpoint | null): void {
    const { editor, policies: { peerNumbers } } = this.#parts
    const before = this.#written.get(source)
    const kind = endpoint && this.#kindOf(endpoint.peer?.identity ?? null)
    if (before !== undefined && before.rank !== endpoint?.rank) editor.setPeer(before.rank, null)
    if (before !== undefined && before.kind !== kind) {
      this.#ofKind.toggle(before.kind, source, false)
      if (!this.#ofKind.has(before.kind)) this.#kinds.delete(before.kind.key)
    }
    if (before !== undefined && endpoint === null) peerNumbers.remove(before.number)
    if (endpoint === null || kind === null) return void this.#written.delete(source)
    const { address, network, peer, rank } = endpoint
    const number = before?.number ?? peerNumbers.take()
    peerNumbers.set(number, peer)
    const written = { rank, network, address, kind, number }
    this.#written.set(source, written)
    this.#ofKind.toggle(kind, source, true)
    this.#setRow(written)
  }

  #setRow({ address, kind, network, number, rank }: Written): void {
    this.#parts.editor.setPeer(rank, { network, address, number, groups: kind.groups.map(group => group.number) })
  }

  #kindOf(identity: TaskIdentity | null): Kind {
    const key = JSON.stringify(identity)
    if (!this.#kinds.has(key)) {
      this.#kinds.set(key, { key, identity, groups: groupsOf(identity, [...this.#groups.values()]) })
    }
    return this.#kinds.get(key)!
  }
}

function groupsOf(identity: TaskIdentity | null, groups: readonly Group[]): Group[] {
  return identity === null ? [] : groups.filter(({ selector }) => matchesTask(selector, identity))
}
