// What one node has seen since it started collecting, summed by pair of addresses, port and verdict.
//
// A flow never displaces another. Those that exceed a quota lose their port or their outside address instead.
import { OBSERVED_OCTETS_MAX } from '../../../cluster/rpc/calls.ts'
import { addressKey, type End, groupKey, MANY_ADDRESSES, type Sighting } from './ends.ts'
import { ANSWERED_PORTS_MAX, FAILED_PORTS_MAX, IDLE_FLOW_MS, NODE_FLOWS_MAX, OUTSIDE_CLIENTS_MAX,
  OUTSIDE_DESTINATIONS_MAX, RATE_MS, UNANSWERED_MS } from './limits.ts'
import type { NodeFlowsView } from './views.ts'

/** Longer than a flow is listed, so that a denial outlasts the `unanswered` attempt that it explains. */
const KEPT_MS = IDLE_FLOW_MS + 10_000
const ATTEMPTS_MAX = 32_768
/** Of one source, with their ports. */
const FAILURES_MAX = 256
/** Leaves room for the rest of the response. */
const RESPONSE_BYTES_MAX = OBSERVED_OCTETS_MAX - 4096

/** At most `max` distinct members may be in the group. */
type Quota = readonly [group: string, member: string, max: number]

type Entry = {
  sighting: Sighting
  readonly quotas: readonly Quota[]
  count: number
  /** Counts by second. */
  readonly recent: Map<number, number>
  readonly firstMs: number
  verdictMs: number
  lastMs: number
}

/** `count` is negative if outcomes came without their attempts: early from another worker, or late. */
type Attempts = { sighting: Sighting; count: number; atMs: number }

export class FlowLog {
  /** Connections that could not be recorded. */
  lost = 0
  readonly #entries = new Map<string, Entry>()
  readonly #attempts = new Map<string, Attempts>()
  /** Numbers of entries, by group and member. */
  readonly #used = new Map<string, Map<string, number>>()

  /** Connections have got a verdict. */
  add(sighting: Sighting, count: number, atMs: number): void {
    const entry = this.#enter(sighting, atMs)
    if (entry === undefined) return void (this.lost += count)
    const second = Math.floor(atMs / 1000)
    entry.count += count
    entry.recent.set(second, (entry.recent.get(second) ?? 0) + count)
    entry.verdictMs = Math.max(entry.verdictMs, atMs)
  }

  /** Connections that were added before still carry traffic. */
  touch(sighting: Sighting, atMs: number): void {
    if (sighting.verdict === 'unanswered' && !this.#entries.has(keyOf(this.#fitted(sighting)))) return
    const entry = this.#enter(sighting, atMs)
    if (entry !== undefined) entry.count ||= 1
  }

  /** Connections have started, and become `unanswered` unless a call with a negative `count` follows in time. */
  attempt(id: string, sighting: Sighting, count: number, atMs: number): void {
    const attempts = this.#attempts.get(id) ?? { sighting, count: 0, atMs }
    if (count > 0) Object.assign(attempts, { sighting, atMs })
    attempts.count += count
    if (attempts.count === 0) this.#attempts.delete(id)
    else if (this.#attempts.size < ATTEMPTS_MAX || this.#attempts.has(id)) this.#attempts.set(id, attempts)
    else this.lost += Math.max(0, count)
  }

  /** Call it once all that happened before `nowMs` has been added. */
  age(nowMs: number): void {
    for (const [id, { atMs, count, sighting }] of this.#attempts) {
      if (count > 0 && nowMs - atMs < UNANSWERED_MS || count < 0 && nowMs - atMs < UNANSWERED_MS / 2) continue
      this.#attempts.delete(id)
      const unanswered: Sighting = { ...sighting, verdict: 'unanswered' }
      if (count > 0) this.add(unanswered, count, atMs)
      else {
        const entry = this.#entries.get(keyOf(this.#fitted(unanswered)))
          ?? this.#entries.get(keyOf({ ...unanswered, port: null }))
        if (entry !== undefined) entry.count += count
      }
    }
  }

  /** Removes the idle flows, and lists as many of the others as fit into a response. */
  list(nowMs: number, sinceMs: number): Pick<NodeFlowsView, 'ends' | 'flows' | 'lost'> {
    const listed: ReturnType<FlowLog['list']> = { ends: [], flows: [], lost: this.lost }
    const indexes = new Map<string, number>()
    let bytes = 0
    const fits = (value: object): boolean =>
      (bytes += Buffer.byteLength(JSON.stringify(value)) + 1) <= RESPONSE_BYTES_MAX
    const indexOf = (end: End): number => {
      const one = { view: end.view, isGone: end.owner?.isGone ?? false }
      const key = `${endKey(end)} ${one.isGone}` // a replacement can have the same name and address
      if (!indexes.has(key)) indexes.set(key, fits(one) ? listed.ends.push(one) - 1 : -1)
      return indexes.get(key)!
    }
    for (const [key, entry] of this.#entries) {
      const { count, firstMs, lastMs, quotas, sighting, verdictMs } = entry
      if (count <= 0 || nowMs - lastMs > KEPT_MS) {
        this.#entries.delete(key)
        this.#use(quotas, -1)
        continue
      }
      const flow = { ...sighting, source: indexOf(sighting.source), destination: indexOf(sighting.destination), count,
        firstMs, verdictMs, lastMs, ratePerSecond: rateOf(entry, nowMs, sinceMs) }
      if (fits(flow)) listed.flows.push(flow)
      else listed.lost += count
    }
    return listed
  }

  #enter(seen: Sighting, atMs: number): Entry | undefined {
    const sighting = this.#fitted(seen)
    const key = keyOf(sighting)
    let entry = this.#entries.get(key)
    if (entry === undefined) {
      if (!this.#allows(tableQuotas(sighting))) return undefined
      const quotas = [...addressQuotas(sighting), ...portQuotas(sighting), ...tableQuotas(sighting)]
      this.#use(quotas, 1)
      entry = { sighting, quotas, count: 0, recent: new Map(), firstMs: atMs, verdictMs: atMs, lastMs: atMs }
      this.#entries.set(key, entry)
    }
    if (atMs >= entry.lastMs) Object.assign(entry, { sighting, lastMs: atMs })
    return entry
  }

  #fitted(seen: Sighting): Sighting {
    if (this.#entries.has(keyOf(seen))) return seen
    const sighting = this.#allows(addressQuotas(seen)) ? seen
      : { ...seen, [isOutside(seen.source) ? 'source' : 'destination']: MANY_ADDRESSES }
    return this.#allows(portQuotas(sighting)) ? sighting : { ...sighting, port: null }
  }

  #allows(quotas: readonly Quota[]): boolean {
    return quotas.every(([group, member, max]) => {
      const members = this.#used.get(group)
      return members === undefined || members.has(member) || members.size < max
    })
  }

  #use(quotas: readonly Quota[], change: number): void {
    for (const [group, member] of quotas) {
      const members = this.#used.get(group) ?? new Map<string, number>()
      members.set(member, (members.get(member) ?? 0) + change)
      if (members.get(member) === 0) members.delete(member)
      if (members.size === 0) this.#used.delete(group)
      else this.#used.set(group, members)
    }
  }
}

/** Also forgets the counts that it no longer needs. */
function rateOf({ recent, sighting }: Entry, nowMs: number, sinceMs: number): number {
  const endMs = sighting.verdict === 'unanswered' ? nowMs - UNANSWERED_MS : nowMs
  const firstSecond = Math.floor((endMs - RATE_MS) / 1000)
  for (const second of recent.keys()) if (second < firstSecond) recent.delete(second)
  return [...recent.values()].reduce((sum, count) => sum + count, 0)
    / Math.max(1, endMs / 1000 - Math.max(firstSecond, sinceMs / 1000))
}

function isOutside({ view }: End): boolean {
  return view.kind === 'outside' && view.address !== null
}

function endKey({ view }: End): string {
  return `${view.task ?? view.name} ${addressKey(view)}`
}

function pairKey({ destination, isAtDestination, network, source }: Sighting): string {
  return `${endKey(source)} ${endKey(destination)} ${network} ${isAtDestination}`
}

function keyOf(sighting: Sighting): string {
  const { hasNoBackend, port, protocol, publishedPort, verdict } = sighting
  return `${pairKey(sighting)} ${protocol} ${port} ${publishedPort} ${verdict} ${hasNoBackend}`
}

function addressQuotas(sighting: Sighting): Quota[] {
  const { destination, source, verdict } = sighting
  if (!isOutside(source) && !isOutside(destination)) return []
  return [['outside', keyOf(sighting), NODE_FLOWS_MAX / 4], isOutside(source)
    ? [`clients ${groupKey(destination.view)} ${verdict}`, source.view.name, OUTSIDE_CLIENTS_MAX]
    : [`destinations ${groupKey(source.view)} ${verdict}`, destination.view.name, OUTSIDE_DESTINATIONS_MAX]]
}

function portQuotas(sighting: Sighting): Quota[] {
  const { port, source, verdict } = sighting
  if (port === null) return []
  const ports = `ports ${pairKey(sighting)} ${verdict}`
  return verdict === 'answered' ? [[ports, String(port), ANSWERED_PORTS_MAX]]
    : [[ports, String(port), FAILED_PORTS_MAX], [`failures ${endKey(source)}`, keyOf(sighting), FAILURES_MAX]]
}

function tableQuotas(sighting: Sighting): Quota[] {
  const key = keyOf(sighting)
  return [['all', key, NODE_FLOWS_MAX],
    ...sighting.verdict === 'answered' ? [] : [['failures', key, NODE_FLOWS_MAX / 2] as const]]
}
