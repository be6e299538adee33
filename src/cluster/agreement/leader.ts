// The distinguished proposer ("Paxos Made Simple", 2.4). The manager that has the latest ballot keeps it while it is in
// use, and proposes the entries of the others in the order in which they ask. A command must be validated against all
// earlier ones, so another manager first asks for a turn, then runs its plans, and then sends the entry.
//
// Safety does not depend on any of this: a manager that gets no reply takes over with a higher ballot.
import { settlesWithin } from '../../base/promises.ts'
import { Turns } from '../../base/turns.ts'
import type { Acceptor } from './acceptor.ts'
import { chosenAt, type Entry, type Head, type Reply, type Request } from './messages.ts'
import { type AgreementParts, CHANGE_TIMEOUT_MS } from './parts.ts'
import type { Outcome, Proposer } from './proposer.ts'

/** How long the others wait for the manager that has the turn to send its entry. */
const TURN_MS = 2000
/** Each one completes an open entry, or catches up. */
const PREPARES_MAX = 3

type Turn = Readonly<{ node: string; use: (work: Promise<unknown>) => void }>

/** What a manager wants to have chosen. */
export type Source = Readonly<{
  /** See Commands. */
  confirmation: () => () => void
  /** Called when the head is the latest. Null: it has nothing to propose for that head. */
  next: () => Readonly<{ base: Head; entry: Entry }> | null
}>

export class Leader {
  /** One user of the proposer at a time. */
  readonly floor = new Turns(1)
  readonly #parts: AgreementParts
  readonly #acceptor: Acceptor
  readonly #proposer: Proposer
  #turn: Turn | null = null

  constructor(parts: AgreementParts, acceptor: Acceptor, proposer: Proposer) {
    this.#parts = parts
    this.#acceptor = acceptor
    this.#proposer = proposer
  }

  /** The other manager that leads, and takes entries. */
  get other(): string | null {
    const { acceptsEntries, isDown } = this.#parts
    const node = this.#acceptor.activeProposer
    return node !== null && acceptsEntries(node) && !isDown(node) ? node : null
  }

  /** Proposes one entry of this node. The caller has the floor. */
  async lead(source: Source, deadlineMs: number): Promise<Outcome> {
    if (!this.#proposer.isPrepared) {
      const confirm = source.confirmation()
      const outcome = await this.#proposer.prepare(deadlineMs)
      if (outcome !== 'done') return outcome
      confirm()
    }
    const proposal = source.next()
    if (proposal === null) return 'done'
    const confirm = source.confirmation()
    const outcome = await this.#proposer.accept(proposal.base, proposal.entry, deadlineMs)
    if (outcome === 'done') confirm()
    return outcome
  }

  /** Has another manager propose one entry of this node. If that fails, it no longer counts as the leader. */
  async forward(leader: string, source: Source): Promise<void> {
    const { call, counters } = this.#parts
    try {
      const confirm = source.confirmation()
      const turn = await call(leader, { type: 'turn' })
      if (turn.isAccepted !== true) return this.#acceptor.forgetProposer(leader)
      await this.#acceptor.catchUp(leader, turn.head)
      confirm()
      const proposal = source.next()
      const sent = call(leader, { type: 'propose', base: proposal?.base ?? turn.head, entry: proposal?.entry ?? null })
      if (proposal === null) return void sent.catch(() => {})
      counters.forwarded += 1
      const { head, isAccepted } = await sent
      if (chosenAt(head, proposal.base.position + 1) === proposal.entry.id)
        this.#acceptor.learn(proposal.base, proposal.entry)
      else if (isAccepted !== true && head.position <= proposal.base.position) this.#acceptor.forgetProposer(leader)
    } catch {
      this.#acceptor.forgetProposer(leader)
    }
  }

  /** Replies when it is the turn of that manager, with the latest head. */
  grant(node: string): Promise<Reply> {
    const { promise, reject, resolve } = Promise.withResolvers<Reply>()
    this.floor.run(async () => {
      if (!await this.#prepare()) return resolve(this.#reply(false))
      const used = Promise.withResolvers<Readonly<{ work: Promise<unknown> }>>()
      this.#turn = { node, use: work => used.resolve({ work }) }
      resolve(this.#reply(true))
      const isUsed = await settlesWithin(used.promise, TURN_MS, this.#parts.clock)
      const isOpen = this.#turn !== null
      this.#turn = null
      if (isUsed || !isOpen) await (await used.promise).work
    }).catch(reject)
    return promise
  }

  /** An entry that comes after its turn waits for the floor, and is refused if another has taken its position. */
  propose(node: string, { base, entry }: Extract<Request, { type: 'propose' }>): Promise<Reply> {
    const accept = async (): Promise<Reply> => {
      const isReady = entry !== null && (this.#proposer.hasBallot || await this.#prepare())
        && this.#acceptor.votes.head.position === base.position
      const deadlineMs = this.#parts.clock.nowMs() + CHANGE_TIMEOUT_MS
      return this.#reply(
        isReady && await this.#proposer.accept(this.#acceptor.votes.head, entry, deadlineMs) === 'done',
      )
    }
    const turn = this.#turn
    if (turn?.node !== node) return this.floor.run(accept)
    this.#turn = null
    const reply = accept()
    turn.use(reply.catch(() => {}))
    return reply
  }

  async #prepare(): Promise<boolean> {
    const { clock, isManager, mayVote } = this.#parts
    const deadlineMs = clock.nowMs() + CHANGE_TIMEOUT_MS
    for (let count = 0; count < PREPARES_MAX; count += 1) {
      if (this.other !== null || !isManager() || !mayVote() || this.#acceptor.votes.head.voters.length === 0) break
      const outcome = await this.#proposer.prepare(deadlineMs)
      if (outcome !== 'moved') return outcome === 'done'
    }
    return false
  }

  #reply(isAccepted: boolean): Reply {
    return { ...this.#acceptor.votes, accepted: null, isAccepted }
  }
}
