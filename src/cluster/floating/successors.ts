// What the holder of an address knows from the replies of the other nodes: whether one of them could serve it better.
import type { ClaimResult } from './message.ts'

/** The penalty that nodes exchange. Being drained is the smallest impediment. */
export const withDrain = (penalty: number, isDrained: boolean): number => 2 * penalty + Number(isDrained)

type Reply = Pick<ClaimResult, 'canHold' | 'offer'> & Readonly<{ atMs: number; canVote: boolean }>
type Own = Readonly<{ penalty: number; isDrained: boolean; voters: number }>

export class Successors {
  readonly #replies = new Map<string, Reply>()
  readonly #freshMs: number

  /** @param freshMs for how long a reply counts */
  constructor(freshMs: number) {
    this.#freshMs = freshMs
  }

  /** `canVote`: it would grant the lease to a new holder. */
  note(node: string, reply: Reply): void {
    this.#replies.set(node, reply)
  }

  /** 0 if it is not known. */
  bestOffer(nowMs: number): number {
    const offers = this.#fresh(nowMs).flatMap(({ canHold, offer = 0 }) => canHold ? offer : [])
    return offers.length === 0 ? 0 : Math.min(...offers)
  }

  /**
   * Whether a node is better, and could get the lease: pledges count only for the present holder. An older node makes no
   * offer, so it is better only than a drained one.
   * @param sinceMs that node must have replied since then
   */
  hasBetter(nowMs: number, { isDrained, penalty, voters }: Own, sinceMs = -Infinity): boolean {
    return this.hasMajority(nowMs, voters)
      && this.#fresh(nowMs).some(({ atMs, canHold, offer }) =>
        canHold && atMs >= sinceMs && (offer === undefined ? isDrained : offer < withDrain(penalty, isDrained))
      )
  }

  /** Whether the holder and the nodes that have recently granted the lease are most of `voters`. */
  hasMajority(nowMs: number, voters: number): boolean {
    return (1 + this.#fresh(nowMs).filter(({ canVote }) => canVote).length) * 2 > voters
  }

  #fresh(nowMs: number): Reply[] {
    for (const [node, { atMs }] of this.#replies) if (nowMs >= atMs + this.#freshMs) this.#replies.delete(node)
    return [...this.#replies.values()]
  }
}
