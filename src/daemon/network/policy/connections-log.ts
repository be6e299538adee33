// The connections that this node has observed, aggregated by identity so that they outlive tasks and their addresses.
import { putLast } from '../../../base/lru.ts'
import type { Direction } from '../../../cluster/policy/spec.ts'
import { LossLog } from './connections-losses.ts'
import type { ConnectionsQuery, ConnectionView, PartyView, Verdict } from './views.ts'

/** Per verdict, so that a flood of denied packets cannot evict what `policy suggest` needs. */
export const CONNECTIONS_MAX = 4096
/** Further peer addresses of one target and port share an entry. */
export const PEER_ADDRESSES_MAX = 32

export type Observation = Readonly<Omit<ConnectionView, 'firstSeen' | 'lastSeen'>>
export type Entry = Observation & Readonly<{ firstMs: number; lastMs: number }>
export type Total = Readonly<{ direction: Direction; service: string | null; verdict: Verdict; count: number }>

export const SEVERAL_ADDRESSES: PartyView = { service: null, stack: null, task: null, labels: {}, address: null }

/** Standalone tasks can reuse a name, and rules select them by their labels. */
function nameOf({ labels, service, task }: PartyView): unknown[] {
  return [service, task, Object.keys(labels).sort().map(key => [key, labels[key]])]
}

function groupOf({ direction, network, port, protocol, target, verdict }: Observation): string {
  return JSON.stringify([verdict, direction, nameOf(target), network, protocol, port])
}

/** Equal for the observations that are summed. */
export function keyOf(observation: Observation): string {
  const { isInternalAddress = false, peer } = observation
  return groupOf(observation) + JSON.stringify([nameOf(peer), peer.dnsName ?? peer.address, isInternalAddress])
}

export class ConnectionLog {
  /** The least recently seen first. */
  readonly #entries: Record<Verdict, Map<string, Entry>> = { allowed: new Map(), audited: new Map(), denied: new Map() }
  /** By group, the number of entries whose peer is an address. */
  readonly #addresses = new Map<string, number>()
  readonly #totals = new Map<string, Total>()
  /** Connections that were evicted or never recorded. */
  readonly losses = new LossLog()

  add(observation: Observation, nowMs: number): void {
    this.#addToTotal(observation)
    this.restore(observation, nowMs, nowMs)
  }

  /** Adds to the entries but not to the totals. Call it in the order of `lastMs`. */
  restore(given: Observation, firstMs: number, lastMs: number): void {
    const entries = this.#entries[given.verdict]
    const isCrowded = given.peer.address !== null && !entries.has(keyOf(given))
      && (this.#addresses.get(groupOf(given)) ?? 0) >= PEER_ADDRESSES_MAX
    const observation = isCrowded ? { ...given, peer: SEVERAL_ADDRESSES, isInternalAddress: undefined } : given
    const key = keyOf(observation)
    const before = entries.get(key)
    if (before === undefined) this.#countAddress(observation, 1)
    entries.delete(key)
    entries.set(key, {
      ...observation, count: observation.count + (before?.count ?? 0), firstMs: before?.firstMs ?? firstMs, lastMs,
    })
    if (entries.size <= CONNECTIONS_MAX) return
    const [oldestKey, oldest] = entries.entries().next().value!
    entries.delete(oldestKey)
    this.#countAddress(oldest, -1)
    this.losses.add(oldest, oldest.lastMs)
  }

  /** The most recently seen first. */
  list({ denied = false, limit, policy, withinMs = Infinity }: ConnectionsQuery, nowMs: number): Entry[] {
    const { allowed, ...others } = this.#entries
    return [...denied ? [] : allowed.values(), ...others.audited.values(), ...others.denied.values()]
      .filter(({ lastMs, policies }) => nowMs - lastMs <= withinMs && (policy === undefined || policies.includes(policy)))
      .sort((a, b) => b.lastMs - a.lastMs).slice(0, limit)
  }

  /** Sums that do not shrink when entries are evicted. */
  totals(): Total[] {
    return [...this.#totals.values()]
  }

  #addToTotal({ count, direction, target: { service }, verdict }: Observation): void {
    const key = JSON.stringify([direction, service, verdict])
    const total = { direction, service, verdict, count: count + (this.#totals.get(key)?.count ?? 0) }
    putLast(this.#totals, key, total, CONNECTIONS_MAX)
  }

  #countAddress(observation: Observation, change: number): void {
    if (observation.peer.address === null) return
    const group = groupOf(observation)
    const count = (this.#addresses.get(group) ?? 0) + change
    if (count === 0) this.#addresses.delete(group)
    else this.#addresses.set(group, count)
  }
}
