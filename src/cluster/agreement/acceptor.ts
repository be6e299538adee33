// One manager's votes, and how it learns the entries that were chosen.
import { ConflictError } from '../../base/errors.ts'
import { type Ballot, chosenAt, compareBallots, emptyVotes, type Entry, ENTRY_BYTES_MAX, type Head, headAfter,
  type Reply, type Request, type Votes } from './messages.ts'
import { type AgreementParts, randomId } from './parts.ts'

/** A manager that is further behind fetches all rows. */
const RECENT_ENTRIES_MAX = 256

/** After so long without a request, another manager takes the ballot over instead of forwarding its entries. */
const ACTIVE_MS = 3000

export class Acceptor {
  readonly #parts: AgreementParts
  /** A newer head need not be saved at once: the entry remains accepted on disk, and can be learned again. */
  #votes: Votes
  /** The rows of the last entries, up to the head. */
  #recent: string[] = []
  #savedHead: Head
  /** How many votes were saved, and how many of them are known to be on disk. */
  #saves = 0
  #synced = 0
  /** The other manager that has the latest ballot, and until when it counts as using it. */
  #proposer: { readonly node: string; untilMs: number } | null = null

  constructor(parts: AgreementParts) {
    this.#parts = parts
    this.#votes = parts.votes ?? emptyVotes(randomId(parts.random))
    this.#savedHead = this.#votes.head
  }

  /** With what gossip has revealed meanwhile. */
  get votes(): Votes {
    const { accepted, head } = this.#votes
    // The proposer of the first voters accepts last: see Proposer.activate().
    const isLast = head.voters.length === 0 && accepted?.entry.proposer === this.#parts.node
      && this.#synced === this.#saves
    if (accepted !== null && (isLast || this.#parts.rows.hasAny(accepted.entry.rows))) {
      this.#learnQuietly(head, accepted.entry, isLast)
    }
    const row = this.#parts.votersRow()
    if (row?.voters.length === 0 && row.position > this.#votes.head.position) {
      this.jump({ position: row.position, voters: [], ids: [] })
    }
    return this.#votes
  }

  /** The votes as they are stored. Unlike `votes`, reading them never changes the tables. */
  get known(): Votes {
    return this.#votes
  }

  get activeProposer(): string | null {
    return this.#proposer !== null && this.#parts.clock.nowMs() < this.#proposer.untilMs ? this.#proposer.node : null
  }

  forgetProposer(node: string): void {
    if (this.#proposer?.node === node) this.#proposer = null
  }

  /** @throws if this node cannot vote now */
  async handle(from: string, request: Exclude<Request, { type: 'propose' | 'turn' }>): Promise<Reply> {
    if (!this.#parts.mayVote()) throw new ConflictError('it is still comparing its tables after a long absence')
    switch (request.type) {
      case 'prepare':
        if (compareBallots(request.ballot, this.votes.promised) > 0) this.#save({ promised: request.ballot })
        return this.#vote(from, request.ballot, this.#votes)
      case 'accept':
        return this.#vote(from, request.ballot, await this.#accept(from, request))
      case 'rows':
        return this.#rows(request)
      case 'copy':
        await this.catchUp(from, request.base)
        await this.#parts.copy(from, request.what)
        this.saveHead()
        await this.#parts.syncVotes()
        return { ...this.#votes, accepted: null }
    }
  }

  /** Does nothing unless the head is `base`. @param isNews no other node may have the rows yet */
  learn(base: Head, entry: Entry, isNews = false): void {
    const before = this.#votes
    if (before.head.position !== base.position) return
    this.#parts.rows.check(entry.rows)
    // First, because the readers of the new rows may ask who votes.
    this.#votes = { ...before, head: headAfter(base, entry), accepted: null }
    this.#recent.push(entry.rows)
    let bytes = this.#recent.reduce((sum, rows) => sum + rows.length, 0)
    while (this.#recent.length > RECENT_ENTRIES_MAX || bytes > ENTRY_BYTES_MAX) bytes -= this.#recent.shift()!.length
    this.#parts.rows.adopt(entry.rows, isNews)
  }

  /** Gets the rows of all entries up to `target`, which `from` has. */
  async catchUp(from: string, target: Head): Promise<void> {
    const { accepted, head } = this.votes
    if (accepted !== null && chosenAt(target, head.position + 1) === accepted.entry.id) this.learn(head, accepted.entry)
    if (this.#votes.head.position < target.position) await this.fetch(from)
  }

  /** Gets the rows that `from` has and this node may lack, and its head. */
  async fetch(from: string): Promise<void> {
    const { position, voters } = this.#votes.head
    // Without voters, rows may have been written directly, which no entry records.
    const since = voters.length === 0 ? null : position
    let head: Head | undefined
    let after: string | null = null
    do {
      const reply: Reply = await this.#parts.call(from, { type: 'rows', since, after })
      // A node that has lost its state between two pages would leave a gap.
      if (reply.head.position < (head?.position ?? 0)) throw new ConflictError('it has lost its state')
      head ??= reply.head
      for (const rows of reply.page!.rows) this.#parts.rows.adopt(rows)
      after = reply.page!.next
    } while (after !== null)
    if (head.position > this.#votes.head.position) this.jump(head)
  }

  jump(head: Head): void {
    this.#votes = { ...this.#votes, head, accepted: null }
    this.#recent = []
  }

  /** Withdraws the vote for an entry that cannot be chosen with a ballot up to `last`. */
  abandon(entry: Entry, last: Ballot): void {
    const { accepted } = this.#votes
    if (accepted?.entry.id === entry.id && compareBallots(accepted.ballot, last) <= 0) this.#save({ accepted: null })
  }

  /** Stores a head that was only learned. */
  saveHead(): void {
    if (this.votes.head.position === this.#savedHead.position) return
    const hadVoters = this.#savedHead.voters.length > 0
    this.#parts.save(this.#votes)
    this.#savedHead = this.#votes.head
    // A node that has lost its votes must know whether the cluster had voters.
    if (hadVoters !== (this.#savedHead.voters.length > 0)) this.#parts.syncVotes().catch(() => {})
  }

  /** A reply shows no vote that a power failure could take back. */
  async #vote(from: string, ballot: Ballot, reply: Reply): Promise<Reply> {
    const { clock, node, syncVotes } = this.#parts
    const proposer = { node: from, untilMs: Infinity }
    if (compareBallots(ballot, reply.promised) === 0) this.#proposer = from === node ? null : proposer
    const saves = this.#saves
    try {
      if (this.#synced < saves) await syncVotes()
    } finally {
      proposer.untilMs = clock.nowMs() + ACTIVE_MS
    }
    this.#synced = Math.max(this.#synced, saves)
    return reply
  }

  async #accept(from: string, { ballot, base, entry }: Extract<Request, { type: 'accept' }>): Promise<Reply> {
    // A voter stores an entry only on top of all earlier ones, so a majority always has the whole state.
    if (from !== this.#parts.node) await (base.voters.length === 0 ? this.fetch(from) : this.catchUp(from, base))
    const { head, promised } = this.votes
    const isAccepted = head.position === base.position && compareBallots(ballot, promised) >= 0
      // A change that this node has written directly since the proposer fetched its rows must stay valid.
      && !(base.voters.length === 0 && this.#parts.rows.wouldVoid(entry.rows))
    if (isAccepted) {
      this.#parts.rows.check(entry.rows)
      this.#save({ promised: ballot, accepted: { ballot, entry } })
    }
    return { ...this.#votes, accepted: null, isAccepted }
  }

  #rows({ after, since }: Extract<Request, { type: 'rows' }>): Reply {
    const votes = this.votes
    const missed = votes.head.position - (since ?? -Infinity)
    const isRecent = after === null && missed >= 0 && missed <= this.#recent.length
    const page = isRecent
      ? { rows: this.#recent.slice(this.#recent.length - missed), next: null }
      : this.#parts.rows.page(after)
    return { ...votes, accepted: null, page }
  }

  #learnQuietly(base: Head, entry: Entry, isNews: boolean): void {
    try {
      this.learn(base, entry, isNews)
    } catch {
      // The clock was set back. The next request reports that.
    }
  }

  #save(change: Partial<Votes>): void {
    const votes = { ...this.#votes, ...change }
    this.#parts.save(votes)
    this.#votes = votes
    this.#savedHead = votes.head
    this.#saves += 1
  }
}
