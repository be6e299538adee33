// The two phases of Paxos, for one position at a time.
import { isDeepStrictEqual } from 'node:util'
import { messageOf } from '../../base/errors.ts'
import type { Write } from '../tables/events.ts'
import type { Acceptor } from './acceptor.ts'
import type { Shortfall } from './errors.ts'
import { type Ballot, chosenAt, compareBallots, type Entry, type Head, type Reply, VOTERS_MAX } from './messages.ts'
import { type AgreementParts, randomId } from './parts.ts'
import { majorityOf, type Round, type RoundSpec, runRound, votersWhere } from './round.ts'
import { nextStarts } from './voters.ts'

/**
 * Phase 1 holds for all later positions, so a series of changes needs it once. After this pause it is repeated, so that
 * a manager that was cut off meanwhile can report that nothing has changed, instead of an unknown outcome.
 */
const PREPARED_MS = 250

/** `moved`: the head has changed, so start again. */
export type Outcome = 'done' | 'moved' | Shortfall

export class Proposer {
  readonly #parts: AgreementParts
  readonly #acceptor: Acceptor
  readonly #id: string
  #round = 0
  /** Ballots since the last entry of this node. */
  #losses = 0
  /** Null once it may have been used for an entry that is not decided: a ballot proposes one entry per position. */
  #ballot: Ballot | null = null
  #prepared: Readonly<{ position: number; untilMs: number }> | null = null
  /** Until then, every manager that is up gets to report a newer head, such as that of a forced new cluster. */
  #hasHadMajority = false
  /** The open entry cannot be completed, and only more promises can rule it out. */
  #isBlocked = false

  constructor(parts: AgreementParts, acceptor: Acceptor) {
    this.#parts = parts
    this.#acceptor = acceptor
    this.#id = randomId(parts.random)
  }

  /** Whether accept() may follow without prepare(). */
  get hasBallot(): boolean {
    const { head, promised } = this.#acceptor.votes
    return this.#prepared?.position === head.position && compareBallots(promised, this.#ballot!) <= 0
  }

  /** The same, and a majority has replied a moment ago. */
  get isPrepared(): boolean {
    return this.hasBallot && this.#parts.clock.nowMs() < this.#prepared!.untilMs
  }

  /** Phase 1. It is done when this node has every chosen entry, and may propose the next. */
  async prepare(deadlineMs: number): Promise<Outcome> {
    const { head } = this.#acceptor.votes
    const { voters } = head
    const needed = majorityOf(voters.length)
    // All other voters of an old head may be gone. Their successors do not count here, but they report the newer head.
    const row = this.#parts.votersRow()
    const successors = row !== null && row.position > head.position ? row.voters : []
    const { ballot, round } = await this.ask([...voters, ...successors].map(({ node }) => node), deadlineMs, {
      isEnough: replies => votersWhere(voters, replies, () => true).length >= needed,
      isPatient: !this.#hasHadMajority || this.#isBlocked,
    })
    const shortfall = { asked: voters, round }
    const behind = await this.follow(head, shortfall)
    if (behind !== null) return behind
    const promises = votersWhere(voters, round.replies, ({ promised }) => compareBallots(promised, ballot) === 0)
    this.#hasHadMajority = round.dismissedBy === undefined
      && votersWhere(voters, round.replies, () => true).length >= needed
    if (promises.length < needed || !this.#hasHadMajority)
      return this.fail({ ...shortfall, isOutbid: this.#hasHadMajority })
    const open = latestAccepted(head, promises.map(({ node }) => round.replies.get(node)!))
    // No voter accepts an entry from the future, so it would block all others. Enough promises prove it was not chosen.
    const others = promises.filter(({ node }) => round.replies.get(node)!.accepted?.entry.id !== open?.id)
    const isEarly = open !== undefined && this.#parts.rows.isEarly(open.rows)
    this.#isBlocked = isEarly && voters.length - others.length >= needed
    if (open === undefined || (isEarly && !this.#isBlocked)) {
      if (open !== undefined) this.#acceptor.abandon(open, ballot)
      this.#prepared = { position: head.position, untilMs: this.#parts.clock.nowMs() + PREPARED_MS }
      return 'done'
    }
    const outcome = await this.accept(head, open, deadlineMs)
    return outcome === 'done' ? 'moved' : outcome
  }

  /** Phase 2. It is done when the entry is chosen and this node has its rows. */
  async accept(base: Head, entry: Entry, deadlineMs: number): Promise<Outcome> {
    const { voters } = base
    const needed = majorityOf(voters.length)
    const count = (replies: Round['replies'], isAccepted: boolean): number =>
      votersWhere(voters, replies, reply => reply.isAccepted === isAccepted).length
    const ballot = this.#ballot!
    this.#ballot = this.#prepared = null
    const round = await runRound(this.#parts, {
      nodes: voters.map(({ node }) => node),
      request: { type: 'accept', ballot, base, entry },
      deadlineMs,
      // After a rejection, the remaining votes may be those of nodes that are down.
      isEnough: replies => count(replies, true) >= needed || count(replies, false) > 0,
    })
    const shortfall = { asked: voters, round, isOutbid: count(round.replies, false) > 0 }
    if (count(round.replies, true) < needed) return await this.follow(base, this.fail(shortfall)) ?? shortfall
    this.#acceptor.learn(base, entry, true)
    this.#ballot = ballot
    this.#losses = 0
    this.#prepared = isDeepStrictEqual(voters, entry.voters)
      ? { position: base.position + 1, untilMs: this.#parts.clock.nowMs() + PREPARED_MS }
      : null
    return 'done'
  }

  /**
   * Makes these managers the first voters. There is no earlier majority, so all of them must accept, and this node does
   * so last. Thus nothing is chosen without its proposer knowing, and an entry that was only accepted can be ignored.
   * @param plan gives further writes for the entry, once this node has the rows of all managers
   */
  async activate(managers: readonly string[], plan: () => readonly Write[], deadlineMs: number): Promise<Outcome> {
    const { electorate, node: self, random, rows, votersWrite } = this.#parts
    const { head: base } = this.#acceptor.votes
    const asked = managers.map(node => ({ node }))
    const prepared = await this.ask(managers, deadlineMs)
    const { ballot } = prepared
    let shortfall: Shortfall = { asked, round: prepared.round, needsAll: true }
    const behind = await this.follow(base, shortfall)
    if (behind !== null) return behind
    this.fail(shortfall)
    const { replies } = prepared.round
    const promises = [...replies.values()].filter(({ promised }) => compareBallots(promised, ballot) === 0)
    if (promises.length < managers.length) return shortfall
    const others = managers.filter(node => node !== self)
    for (const node of others) {
      const failure = await this.#acceptor.fetch(node).then(() => null, messageOf)
      if (failure !== null) return withFailure(shortfall, node, failure)
    }
    const voters = [self, ...others].slice(0, VOTERS_MAX).sort().map(node => ({ node,
      token: replies.get(node)!.token })
    )
    const position = base.position + 1
    const writes = plan()
    const starts = nextStarts(this.#parts, electorate(writes), position, voters, true)
    const row = votersWrite({ position, voters, starts })
    const entry = { id: randomId(random), proposer: self, voters, rows: rows.encode([row, ...writes], position) }
    const request = { type: 'accept', ballot, base, entry } as const
    const round = await runRound(this.#parts, { nodes: others, request, deadlineMs, isEnough: () => false })
    shortfall = { ...shortfall, asked: others.map(node => ({ node })), round }
    if (!others.every(node => round.replies.get(node)?.isAccepted === true)) return shortfall
    await this.#acceptor.handle(self, request)
    const { head } = this.#acceptor.votes
    return chosenAt(head, position) === entry.id ? 'done' : head.position > base.position ? 'moved' : shortfall
  }

  /** Asks for promises. By default it waits for all nodes. */
  async ask(
    nodes: readonly string[],
    deadlineMs: number,
    until: Partial<Pick<RoundSpec, 'awaitsDown' | 'isEnough' | 'isPatient'>> = {},
  ): Promise<Readonly<{ ballot: Ballot; round: Round }>> {
    const { promised } = this.#acceptor.votes
    if (this.#ballot === null || compareBallots(promised, this.#ballot) > 0) {
      // Of several managers that wait, the one that has lost most often wins.
      this.#losses += 1
      this.#parts.counters.ballots += 1
      this.#round = Math.max(this.#round, promised.round) + this.#losses
      this.#ballot = { round: this.#round, by: this.#id }
    }
    const ballot = this.#ballot
    this.#prepared = null
    const request = { type: 'prepare', ballot } as const
    const round = await runRound(this.#parts, { nodes, request, deadlineMs, isEnough: () => false, ...until })
    return { ballot, round }
  }

  /** Catches up with the newest head in a round. @returns null if neither that nor this node's head is after `base` */
  async follow(base: Head, shortfall: Shortfall): Promise<Outcome | null> {
    const [newest] = [...shortfall.round.replies].sort(([, a], [, b]) => b.head.position - a.head.position)
    if (newest !== undefined && newest[1].head.position > base.position) {
      const failure = await this.#acceptor.catchUp(newest[0], newest[1].head).then(() => null, messageOf)
      if (failure !== null) return withFailure(shortfall, newest[0], failure)
    }
    return this.#acceptor.votes.head.position === base.position ? null : 'moved'
  }

  /** Makes the next change begin with phase 1. */
  unprepare(): void {
    this.#prepared = null
  }

  /** Makes the next attempt use a ballot above all that this round has shown. */
  fail(shortfall: Shortfall): Shortfall {
    for (const { promised } of shortfall.round.replies.values()) this.#round = Math.max(this.#round, promised.round)
    this.#ballot = null
    this.#prepared = null
    return shortfall
  }
}

/** The entry that may have been chosen for the position after `head`. */
export function latestAccepted(head: Head, replies: readonly Reply[]): Entry | undefined {
  return replies.flatMap(reply => reply.head.position === head.position ? reply.accepted ?? [] : [])
    .sort((a, b) => compareBallots(b.ballot, a.ballot))[0]?.entry
}

function withFailure(shortfall: Shortfall, node: string, failure: string): Shortfall {
  const { round } = shortfall
  const replies = new Map([...round.replies].filter(([other]) => other !== node))
  return { ...shortfall, isOutbid: false,
    round: { ...round, replies, failures: new Map(round.failures).set(node, failure) } }
}
