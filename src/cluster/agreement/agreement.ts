// Makes a manager's changes, one at a time: through a majority of the voters if the cluster has voters, and directly
// otherwise. It also keeps the voters in line with the managers.
import { isDeepStrictEqual } from 'node:util'
import { sleep } from '../../base/clock.ts'
import { ConflictError, LimitError } from '../../base/errors.ts'
import { pick } from '../../base/prng.ts'
import type { Write } from '../tables/events.ts'
import type { Plan, Planned } from '../tables/plan.ts'
import { Acceptor } from './acceptor.ts'
import {
  describeDelay, describeDismissal, describeShortfall, describeStall, notAlone, notChanged, notForced, outcomeUnknown,
  type Shortfall,
} from './errors.ts'
import { chosenAt, compareBallots, type Copyable, type Entry, type Head, type Reply, type Request, type Voters,
  VOTERS_MIN } from './messages.ts'
import { type AgreementParts, randomId } from './parts.ts'
import { latestAccepted, type Outcome, Proposer } from './proposer.ts'
import { majorityOf, type Round, runRound, votersWhere } from './round.ts'
import { measuringStalls, type StallMeter } from './stalls.ts'
import { checkRemaining, newEpoch, nextStarts, nextVoters } from './voters.ts'

/** How long a change tries to reach managers that are not known to be down. */
export const CHANGE_TIMEOUT_MS = 8000
export const CHANGES_WAITING_MAX = 1024
const BACKOFF_MS = { min: 10, max: 1000 }
/** How long a manager that is down must be silent before a forced new cluster. Stalls of this node do not count. */
const FORCE_SILENCE_MS = 3000
/** Including stalls. */
const FORCE_TIMEOUT_MS = 15_000
const FORCE_RETRY_MS = 100

const NO_WRITES: Planned<void> = { writes: [] }

/** An entry of this node whose position is not decided yet. It is proposed again, unchanged, until it is. */
type Proposal<T> = Readonly<{ base: Head; entry: Entry; planned: Planned<T> }>

export class Agreement {
  readonly #parts: AgreementParts
  readonly #acceptor: Acceptor
  readonly #proposer: Proposer
  #queue: Promise<unknown> = Promise.resolve()
  #waiting = 0
  /** The changes that were waiting then fail for the same reason, instead of each trying in turn. */
  #lastFailure: Readonly<{ reason: string }> | null = null
  #isLeaving = false
  #isClosed = false
  /** The accepted entry at the last call of maintain(). */
  #openId: string | undefined

  constructor(parts: AgreementParts) {
    this.#parts = parts
    this.#acceptor = new Acceptor(parts)
    this.#proposer = new Proposer(parts, this.#acceptor)
  }

  /** Whether this node may write only through a majority. It changes nothing, so a reader of new rows may ask. */
  get isRequired(): boolean {
    const { accepted, head } = this.#acceptor.known
    const row = this.#parts.votersRow()
    if (row !== null && row.position > head.position) return row.voters.length > 0
    return head.voters.length > 0 || accepted !== null || (this.#parts.wasVoter && head.position === 0)
  }

  /** As far as this node knows. */
  get voters(): Voters {
    const { head } = this.#acceptor.known
    const row = this.#parts.votersRow()
    return row !== null && row.position > head.position ? row.voters : head.voters
  }

  /** Whether the voters are not what the managers and the settings call for. */
  get isUnsettled(): boolean {
    const { head } = this.#acceptor.known
    if (this.#changesOrder(head, head.voters, [])) return true
    if (head.voters.length === 0) return this.isRequired || this.#founders().length > 0
    return !isDeepStrictEqual(this.#nextVoters(head, []), head.voters) || !isDeepStrictEqual(this.voters, head.voters)
  }

  /** After maintain(): whether it has nothing to do until a request, a vote or a row changes something. */
  get isIdle(): boolean {
    return this.#waiting === 0 && this.#acceptor.known.accepted === null
  }

  handle(from: string, request: Request): Promise<Reply> {
    return this.#acceptor.handle(from, request)
  }

  /** See ClusterLink.change(). */
  async change<T>(plan: Plan<T>): Promise<T> {
    return this.isRequired ? this.#enqueue(stalls => this.#agree(plan, stalls)) : this.#writeDirectly(plan)
  }

  /** Resolves when a majority has copied from this node what is in no row. @throws NoMajorityError */
  replicate(what: Copyable): Promise<void> {
    return measuringStalls(this.#parts.clock, stalls => this.#replicate(what, stalls))
  }

  async #replicate(what: Copyable, stalls: StallMeter): Promise<void> {
    const { head } = this.#acceptor.votes
    const { voters } = head
    const deadlineMs = this.#parts.clock.nowMs() + CHANGE_TIMEOUT_MS
    const isEnough = (replies: ReadonlyMap<string, Reply>): boolean =>
      votersWhere(voters, replies, () => true).length >= majorityOf(voters.length)
    for (let attempt = 0; voters.length > 0; attempt += 1) {
      const request = { type: 'copy', base: head, what } as const
      const round = await runRound(this.#parts, { nodes: voters.map(({ node }) => node), request, deadlineMs,
        isEnough })
      if (isEnough(round.replies)) return
      const shortfall = { asked: voters, round }
      if (!await this.#backOff(shortfall, attempt, deadlineMs))
        throw outcomeUnknown(describeShortfall(this.#parts, shortfall, stalls))
    }
  }

  /** Call it every second, unless `isIdle`. It also completes an entry whose proposer has failed. @throws NoMajorityError */
  async maintain(): Promise<void> {
    const openId = this.#acceptor.votes.accepted?.entry.id
    const isStuck = openId !== undefined && openId === this.#openId
    this.#openId = openId
    if (this.#waiting === 0) this.#acceptor.saveHead()
    if (this.#waiting === 0 && (isStuck || this.isUnsettled)) await this.settle()
  }

  /** Brings the voters in line with the managers and the settings. @throws NoMajorityError */
  settle(): Promise<void> {
    return this.#enqueue(async stalls => {
      await this.#agree(() => NO_WRITES, stalls)
      const deadlineMs = this.#parts.clock.nowMs() + CHANGE_TIMEOUT_MS
      for (let attempt = 0; !this.isRequired && this.#founders().length > 0; attempt += 1) {
        const outcome = await this.#proposer.activate(this.#founders(), deadlineMs)
        if (typeof outcome === 'string' || await this.#backOff(outcome, attempt, deadlineMs)) continue
        throw notChanged(describeShortfall(this.#parts, outcome, stalls))
      }
    })
  }

  /** Gives up this node's vote, before it leaves the cluster. @throws NoMajorityError, ConflictError */
  async resign(): Promise<void> {
    this.#isLeaving = true
    try {
      await this.change(() => NO_WRITES)
    } catch (error) {
      this.#isLeaving = false
      throw error
    }
  }

  /**
   * Ends the voting without a majority, and writes directly. First it takes what the reachable managers have accepted,
   * since a lost manager may have acknowledged that.
   * @param hasHistory without one, this node cannot tell which rows the deposed managers wrote too late
   * @throws ConflictError if a majority is reachable, or a missing manager may be up
   */
  force<T>(plan: Plan<T>, hasHistory = true): Promise<T> {
    return this.#enqueue(async stalls => {
      const { clock, rows, votersRow, votersWrite, write } = this.#parts
      for (let isCurrent = !this.isRequired; !isCurrent;) {
        const { head } = this.#acceptor.votes
        const { round } = await this.#proposer.ask(this.#contacts(), clock.nowMs() + CHANGE_TIMEOUT_MS,
          { awaitsDown: true })
        if (await this.#proposer.follow(head, { asked: head.voters, round }) === 'moved') continue
        if (votersWhere(head.voters, round.replies, () => true).length >= majorityOf(head.voters.length)) {
          throw new ConflictError(
            'a majority of the managers is reachable, so no new cluster is needed; '
              + '`tapmesh doctor` shows how to remove lost managers',
          )
        }
        if (!this.#areMissingGone(round, stalls)) {
          await sleep(clock, FORCE_RETRY_MS)
          continue
        }
        const open = latestAccepted(head, [...round.replies.values(), this.#acceptor.votes])
        if (open !== undefined && head.voters.length > 0) rows.adopt(open.rows, true)
        isCurrent = true
      }
      this.#parts.checkManager()
      const { result, writes } = plan()
      const known = Math.max(this.#acceptor.known.head.position, votersRow()?.position ?? 0, rows.newestPosition)
      // One write, so that a crash cannot end the voting and leave the other managers in office.
      write([votersWrite(newEpoch(this.#parts, known, hasHistory ? known : null)), ...writes])
      this.#acceptor.saveHead()
      const value = result?.() as T
      await this.#parts.syncVotes()
      return value
    }, false)
  }

  close(): void {
    this.#isClosed = true
  }

  /** @returns false if the managers must be asked again @throws ConflictError */
  #areMissingGone({ dismissedBy, replies, unreachable }: Round, stalls: StallMeter): boolean {
    const { isUp, nameOf, node: self } = this.#parts
    if (this.#isClosed) throw notForced('the daemon is stopping')
    if (dismissedBy !== undefined) throw notForced(describeDismissal(nameOf(dismissedBy)))
    const missing = this.#contacts().filter(node => node !== self && !replies.has(node))
    const up = missing.filter(isUp).map(nameOf).sort()
    if (up.length > 0) {
      throw notForced(
        stalls.isStalled ? describeStall(stalls)
          : `these managers did not reply, but are not down: ${
            up.join(', ')
          }; repair or stop them, and try again when \`tapmesh node ls\` shows them as Down`,
      )
    }
    if (missing.every(node => unreachable.has(node))) return true
    if (stalls.elapsedMs - stalls.stalledMs >= FORCE_SILENCE_MS) return true
    if (stalls.elapsedMs >= FORCE_TIMEOUT_MS) throw notForced(describeStall(stalls))
    return false
  }

  #enqueue<T>(run: (stalls: StallMeter) => Promise<T>, sharesFailure = true): Promise<T> {
    if (this.#waiting >= CHANGES_WAITING_MAX) {
      return Promise.reject(new LimitError(`${CHANGES_WAITING_MAX} changes are already queued; try again later`))
    }
    const earlier = this.#lastFailure
    this.#waiting += 1
    const result = this.#queue.then(() => {
      if (sharesFailure && this.#lastFailure !== earlier && this.isRequired) throw notChanged(this.#lastFailure!.reason)
      return measuringStalls(this.#parts.clock, run)
    }).finally(() => {
      this.#waiting -= 1
    })
    this.#queue = result.catch(() => {})
    return result
  }

  async #writeDirectly<T>(plan: Plan<T>): Promise<T> {
    const obstacle = this.#parts.isManager() ? this.#parts.whyNotAlone() : null
    if (obstacle !== null) throw notAlone(obstacle)
    const { result, writes } = plan()
    const { head } = this.#acceptor.votes
    const endsOrder = this.#parts.isManager() && this.#changesOrder(head, [], writes)
    if (writes.length > 0 || endsOrder) {
      this.#parts.checkManager()
      this.#parts.write(endsOrder ? [this.#parts.votersWrite({ position: head.position + 1, voters: [] }), ...writes] : writes)
    }
    const value = result?.() as T
    if (writes.length > 0) await this.#parts.syncRows()
    return value
  }

  async #agree<T>(plan: Plan<T>, stalls: StallMeter): Promise<T> {
    const { clock, rows } = this.#parts
    const deadlineMs = clock.nowMs() + CHANGE_TIMEOUT_MS
    let proposal: Proposal<T> | null = null
    // Whether a majority has confirmed, during this change, that this node has every chosen entry.
    let isCurrent = false
    for (let attempt = 0;;) {
      const { head } = this.#acceptor.votes
      if (proposal !== null && (head.position > proposal.base.position || rows.hasAny(proposal.entry.rows))) {
        const chosen = rows.hasAny(proposal.entry.rows) ? proposal.entry.id : chosenAt(head, proposal.base.position + 1)
        if (chosen === undefined) throw outcomeUnknown('this manager fell too far behind the others')
        if (chosen === proposal.entry.id) {
          this.#acceptor.learn(proposal.base, proposal.entry)
          return proposal.planned.result?.() as T
        }
        proposal = null
      }
      // On a node that is no manager, the plan or the write is refused.
      if (proposal === null && !(this.isRequired && this.#parts.isManager())) return this.#writeDirectly(plan)
      let outcome: Outcome
      if (!this.#parts.mayVote() || head.voters.length === 0) outcome = await this.#findVoters(deadlineMs)
      else if (!this.#proposer.isPrepared) {
        outcome = await this.#proposer.prepare(deadlineMs)
        isCurrent ||= outcome === 'done'
      } else if (proposal !== null) outcome = await this.#proposer.accept(head, proposal.entry, deadlineMs)
      else {
        // A refusal or an empty plan is an answer too, and only phase 1 shows that it is not based on old rows.
        const next = this.#propose(head, plan, isCurrent)
        if (next === null) this.#proposer.unprepare()
        else if (next.entry.rows === '') return next.planned.result?.() as T
        proposal = next
        outcome = next === null ? 'moved' : await this.#proposer.accept(head, next.entry, deadlineMs)
      }
      const isInTime = !this.#isClosed && clock.nowMs() < deadlineMs
      const goesOn = typeof outcome === 'string' ? isInTime : await this.#backOff(outcome, attempt++, deadlineMs)
      if (goesOn || (proposal !== null && rows.hasAny(proposal.entry.rows))) continue
      const reason = this.#isClosed
        ? 'the daemon is stopping'
        : typeof outcome === 'string'
        ? describeDelay(stalls)
        : describeShortfall(this.#parts, outcome, stalls)
      this.#lastFailure = { reason }
      throw proposal === null ? notChanged(reason) : outcomeUnknown(reason)
    }
  }

  /** @returns null if the plan refuses or changes nothing, and the rows may be old */
  #propose<T>(base: Head, plan: Plan<T>, isCurrent: boolean): Proposal<T> | null {
    const { checkManager, node, random, rows, votersWrite } = this.#parts
    try {
      const planned = plan()
      const voters = this.#nextVoters(base, planned.writes)
      const isSame = isDeepStrictEqual(voters, base.voters) && !this.#changesOrder(base, voters, planned.writes)
      if (planned.writes.length > 0 || !isSame) checkManager()
      checkRemaining(this.#parts, base.voters, voters)
      const position = base.position + 1
      const starts = nextStarts(this.#parts, this.#parts.electorate(planned.writes), position, voters)
      const writes = isSame ? planned.writes : [votersWrite({ position, voters, starts }), ...planned.writes]
      const entry = { id: randomId(random), proposer: node, voters, rows: rows.encode(writes, position) }
      return entry.rows === '' && !isCurrent && planned.isPreliminary !== true ? null : { base, entry, planned }
    } catch (error) {
      if (isCurrent) throw error
      return null
    }
  }

  /** For a node whose head has no voters, although the cluster has, or may be about to have, some. */
  async #findVoters(deadlineMs: number): Promise<Outcome> {
    const { accepted, head } = this.#acceptor.votes
    const { round } = await this.#proposer.ask(this.#contacts(), deadlineMs, {
      isEnough: replies => [...replies.values()].some(reply => reply.head.position > head.position),
      isPatient: false,
    })
    const voters = this.voters.length > 0 ? this.voters : accepted?.entry.voters ?? []
    const shortfall = { asked: voters, round, needsAll: this.voters.length === 0 }
    const behind = await this.#proposer.follow(head, shortfall)
    if (behind !== null) return behind
    this.#proposer.fail(shortfall)
    if (head.voters.length > 0 || accepted === null) return shortfall
    const proposer = accepted.entry.voters.filter(({ node }) => node === accepted.entry.proposer)
    const hasGivenUp = ({ promised }: Reply): boolean => compareBallots(promised, accepted.ballot) > 0
    if (votersWhere(proposer, round.replies, hasGivenUp).length === 0) return shortfall
    this.#acceptor.abandon(accepted.entry, accepted.ballot)
    return 'moved'
  }

  /** Waits a random time, so that one of several proposers gets ahead. @returns whether another attempt makes sense */
  async #backOff({ asked, needsAll, round }: Shortfall, attempt: number, deadlineMs: number): Promise<boolean> {
    const { clock, isDown, random } = this.#parts
    const possible = asked.filter(({ node, token }) => {
      const reply = round.replies.get(node)
      return reply === undefined ? !isDown(node) : (token ?? reply.token) === reply.token
    })
    const isHopeless = asked.length > 0
      && possible.length < (needsAll === true ? asked.length : majorityOf(asked.length))
    if (isHopeless || clock.nowMs() >= deadlineMs || this.#isClosed) return false
    // The other proposer may need four rounds.
    const spanMs = Math.max(BACKOFF_MS.min, Math.ceil(4 * round.tookMs)) * (attempt + 1)
    await sleep(clock, pick(random, Math.min(spanMs, BACKOFF_MS.max)))
    return !this.#isClosed
  }

  #nextVoters({ voters }: Head, writes: readonly Write[]): Voters {
    const { electorate, node } = this.#parts
    return nextVoters(voters, electorate(writes), node,
      this.#isLeaving ? null : { node, token: this.#acceptor.known.token })
  }

  #changesOrder({ position }: Head, voters: Voters, writes: readonly Write[]): boolean {
    const { electorate, votersRow } = this.#parts
    return nextStarts(this.#parts, electorate(writes), position + 1, voters) !== votersRow()?.starts
  }

  /** The managers, if they should begin to vote and can. */
  #founders(): readonly string[] {
    const { electorate, isDown, node } = this.#parts
    const { isEnabled, managers } = electorate([])
    const isReady = isEnabled && !this.#isLeaving && managers.length >= VOTERS_MIN && managers.includes(node)
      && !managers.some(isDown)
    return isReady ? managers : []
  }

  #contacts(): string[] {
    const { electorate, node } = this.#parts
    const proposer = this.#acceptor.known.accepted?.entry.proposer ?? node
    return [...new Set([node, proposer, ...this.voters.map(voter => voter.node), ...electorate([]).managers])]
  }
}
