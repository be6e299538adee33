// The leases that this node has granted: at most one for each address at any time.
//
// A daemon forgets its grants when it stops, so for the time of one lease after its start it only renews the lease of a
// node that still has it. A longer lease, as for a planned restart, counts in full only once it is saved.
import type { FloatingCounters } from './counters.ts'
import type { Claim, Verdict } from './message.ts'
import type { Vote } from './round.ts'
import { FLOATING_ADDRESSES_MAX } from './rows.ts'
import { leaseMs } from './timings.ts'

/** A request may name an address whose row has not arrived yet, or is gone. */
export const GRANTS_MAX = 4 * FLOATING_ADDRESSES_MAX

/** `round`: of the first request for this lifetime. Older daemons do not save it. */
export type LongGrant = Readonly<{ address: string; node: string; seconds: number; round?: number | undefined }>
/** `lostSeconds`: they cannot be read, and may have been for this lifetime. */
export type SavedGrants = readonly LongGrant[] | Readonly<{ lostSeconds: number }>
type Grant = Readonly<{
  node: string
  /** Of the last request, and of the first one for this lifetime. */
  round: number
  firstRound: number
  seconds: number
  heldSinceMs: number
  untilMs: number
  /** The previous daemon has saved it, and its node has not asked again since. */
  isInherited?: true
}>

type Options = Readonly<{
  nowMs: number
  /** The usual lifetime. */
  seconds: number
  /** By the previous daemon. */
  saved: SavedGrants
  counters: Pick<FloatingCounters, 'grantsFull'>
  /** Returns whether they are on disk. */
  save: (grants: readonly LongGrant[]) => boolean
}>

export class Grants {
  /** When the grants that the previous daemon did not save have ended. */
  readonly informedMs: number
  readonly #options: Options
  readonly #grants = new Map<string, Grant>()
  /** What is on disk; null if it cannot be read, and empty after a save that has not succeeded yet. */
  #saved: string | null = null

  constructor(options: Options) {
    const { nowMs, saved, seconds } = options
    this.#options = options
    this.informedMs = nowMs + leaseMs(Math.max(seconds, 'lostSeconds' in saved ? saved.lostSeconds : 0))
    if ('lostSeconds' in saved) return
    for (const { address, round = 0, ...grant } of saved) {
      this.#grants.set(address, { ...grant, round, firstRound: round, heldSinceMs: 1, isInherited: true,
        untilMs: nowMs + leaseMs(grant.seconds) })
    }
    this.#saved = JSON.stringify(this.#long(nowMs))
  }

  /** The last grant, which may have ended. */
  of(address: string): Grant | undefined {
    return this.#grants.get(address)
  }

  /** Datagrams can overtake each other, and an older request must not shorten a lease. */
  isOutdated(node: string, round: number, address: string): boolean {
    const grant = this.#grants.get(address)
    return grant?.node === node && round <= grant.round
  }

  /** @param hasMajorityRule without it, two nodes can hold an address, and the later one keeps it when they meet */
  request(nowMs: number, node: string, round: number, claims: readonly Claim[],
    hasMajorityRule: (address: string) => boolean): Vote[] {
    for (const [address, { untilMs }] of this.#grants) {
      if (nowMs > untilMs + leaseMs(this.#options.seconds)) this.#grants.delete(address)
    }
    const verdicts = claims.map(claim => this.#grant(nowMs, node, round, claim, hasMajorityRule(claim.address)))
    const isSaved = this.#save(nowMs)
    return verdicts.map((verdict, n) => ({ verdict,
      isUnsaved: !isSaved && claims[n]!.seconds > this.#options.seconds })
    )
  }

  #grant(nowMs: number, node: string, round: number, claim: Claim, hasMajorityRule: boolean): Verdict {
    const { address, heldSinceMs, seconds } = claim
    const last = this.#grants.get(address)
    if (last === undefined && this.#grants.size >= GRANTS_MAX) {
      this.#options.counters.grantsFull += 1
      return 'refused'
    }
    if (last !== undefined && last.node !== node && nowMs < last.untilMs) {
      const isLater = heldSinceMs > 0 && (heldSinceMs - last.heldSinceMs || (node > last.node ? 1 : -1)) > 0
      if (hasMajorityRule || !isLater) return 'refused'
    }
    const isInformed = nowMs >= this.informedMs
    // Without a majority rule, one refusal is a veto, so only a known grant is a reason for it.
    if (hasMajorityRule && !isInformed && heldSinceMs === 0 && seconds > 0) return 'refused'
    const untilMs = seconds === 0 ? nowMs : nowMs + leaseMs(seconds)
    const firstRound = last?.node === node && last.seconds === seconds ? last.firstRound : round
    this.#grants.set(address, { node, round, firstRound, seconds, heldSinceMs, untilMs })
    return isInformed ? 'granted' : 'renewed'
  }

  #long(nowMs: number): LongGrant[] {
    return [...this.#grants].filter(([, { seconds, untilMs }]) => seconds > this.#options.seconds && nowMs < untilMs)
      .map(([address, { firstRound, node, seconds }]) => ({ address, node, seconds, round: firstRound }))
  }

  #save(nowMs: number): boolean {
    // Until the lost grants have ended, the next daemon must find the damage too.
    if (this.#saved === null && nowMs < this.informedMs) return false
    const grants = this.#long(nowMs)
    const text = JSON.stringify(grants)
    if (text !== this.#saved) this.#saved = this.#options.save(grants) ? text : ''
    return text === this.#saved
  }
}
