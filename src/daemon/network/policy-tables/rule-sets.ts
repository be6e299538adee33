// The rule sets of the forwarding tables, and the guards of the ports that refer to them. Tasks that the same policies
// select share a rule set.
import { Prefix } from '../../../base/ip.ts'
import { WatchedMap } from '../../../base/watched-map.ts'
import { isNetworkPolicy } from '../../../cluster/policy/pods.ts'
import { isAddressSelector, isFqdnSelector } from '../../../cluster/policy/select.ts'
import { type Direction, DIRECTIONS, type PeerSelector } from '../../../cluster/policy/spec.ts'
import type { GuardRow, RulePeer } from '../../../path/policy/rows.ts'
import { drain } from '../directory/sources.ts'
import { NodeAddresses } from './node-addresses.ts'
import { type Group, type PeerParts, PeerRows } from './peers.ts'
import { type Restriction, taskNumber } from './policies.ts'
import { TranslatingAddresses } from './translating.ts'

type RuleSet = {
  readonly key: string
  readonly number: number
  readonly direction: Direction
  readonly restriction: Restriction
  users: number
  groups: Group[]
  /** It allows some network as a whole, so it depends on the row numbers of networks. */
  namesNetwork: boolean
  /** It has a cidr= selector, so it depends on the addresses that nodes give to clients. */
  namesAddress: boolean
}

const TASKS_PER_TURN = 16

export class RuleSetRows {
  /** By task ID. An entry is set only when it differs. */
  readonly guards = new WatchedMap<GuardRow>()
  readonly #parts: PeerParts
  readonly #peers: PeerRows
  readonly #translating: TranslatingAddresses
  readonly #nodes: NodeAddresses
  readonly #sets = new Map<string, RuleSet>()
  /** By task ID. */
  readonly #used = new Map<string, readonly (RuleSet | null)[]>()
  readonly #stale = new Set<RuleSet>()
  /** Numbers of removed rule sets. */
  readonly #free: number[] = []
  #areNetworksStale = false

  constructor(parts: PeerParts) {
    this.#parts = parts
    this.#peers = new PeerRows(parts)
    const touchAddresses = (): void => {
      for (const set of this.#sets.values()) if (set.namesAddress) this.#stale.add(set)
    }
    this.#translating = new TranslatingAddresses(parts.state, touchAddresses)
    this.#nodes = new NodeAddresses(parts.state, touchAddresses)
    parts.networks.watch(() => { this.#areNetworksStale = true })
    parts.policies.selected.watch((id, selection) => {
      const before = this.#used.get(id) ?? []
      const sets = selection && DIRECTIONS.map(direction => this.#take(direction, selection[direction]))
      for (const set of before) if (set !== null && --set.users === 0) this.#stale.add(set)
      if (sets === undefined) this.#used.delete(id)
      else this.#used.set(id, sets)
      if (sets?.every((set, n) => set === before[n]) === true) return
      this.guards.put(id, sets && { task: taskNumber(id), ingress: sets[0]?.number ?? 0, egress: sets[1]?.number ?? 0 })
    })
  }

  /** update() has left work for later calls. */
  get hasBacklog(): boolean {
    return this.#parts.policies.hasBacklog || this.#peers.hasBacklog
  }

  /** Call it after the networks have been updated. @param takesBacklog also do some of the work that can wait */
  update(takesBacklog: boolean): void {
    this.#parts.policies.update(takesBacklog && this.#peers.prepare() ? TASKS_PER_TURN : 0)
    if (this.#areNetworksStale) for (const set of this.#sets.values()) if (set.namesNetwork) this.#stale.add(set)
    this.#areNetworksStale = false
    for (const set of drain(this.#stale)) {
      for (const group of set.groups.splice(0)) this.#peers.release(group)
      if (set.users > 0) this.#write(set)
      else {
        this.#sets.delete(set.key)
        this.#free.push(set.number)
        this.#parts.editor.setRuleSet(set.number, null)
      }
    }
    this.#peers.update()
  }

  #take(direction: Direction, restriction: Restriction | null): RuleSet | null {
    if (restriction === null) return null
    const key = [direction, ...restriction.policies.map(({ serial }) => serial)].join()
    let set = this.#sets.get(key)
    if (set === undefined) {
      const number = this.#free.pop() ?? this.#sets.size + 1
      set = { key, number, direction, restriction, users: 0, groups: [], namesNetwork: false, namesAddress: false }
      this.#sets.set(key, set)
      this.#stale.add(set)
    }
    set.users += 1
    return set
  }

  #write(set: RuleSet): void {
    const { isAudit, policies } = set.restriction
    const rules = policies.flatMap(({ number, spec }) => spec[set.direction]!.map(({ peers, ports }) => ({
      policy: number,
      peers: peers.length === 0 ? [{ kind: 'any' } as const]
        : peers.flatMap(peer => this.#peersOf(peer, set, spec.name)),
      ports,
    })))
    this.#parts.editor.setRuleSet(set.number, { isAudit, policy: policies[0]!.number, rules })
  }

  #peersOf(peer: PeerSelector, set: RuleSet, policy: string): RulePeer[] {
    if (isFqdnSelector(peer)) return [] // a name matches only on the egress interface
    if (isAddressSelector(peer)) {
      const prefixOf = (text: string): Prefix => Prefix.tryParse(text)!
      set.namesAddress = true
      if (isNetworkPolicy(policy)) return this.#nodes.peersOf(peer, set.direction)
      return [{ kind: 'cidr', cidr: prefixOf(peer.cidr),
        except: [...(peer.except ?? []).map(prefixOf), ...this.#translating.exceptionsFor(peer)] }]
    }
    const group = this.#peers.take(peer)
    const peers: RulePeer[] = [{ kind: 'group', group: group.number }]
    set.groups.push(group)
    const { labels = [], network, service, stack } = peer
    if (network === undefined || service !== undefined || stack !== undefined || labels.length > 0) return peers
    set.namesNetwork = true
    for (const [id, { index }] of this.#parts.networks) {
      if (this.#parts.state.networks.get(id)?.name === network) peers.push({ kind: 'network', network: index })
    }
    return peers
  }
}
