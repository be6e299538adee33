// Makes a manager's changes: through a majority of the voters if the cluster has voters, and directly otherwise. It also
// keeps the voters in line with the managers.
import { isDeepStrictEqual } from 'node:util'
import { sleep } from '../../base/clock.ts'
import { Latency } from '../../base/latency.ts'
import { pick } from '../../base/prng.ts'
import { Turns } from '../../base/turns.ts'
import type { Write } from '../tables/events.ts'
import type { ChangeOptions, Plan, Planned } from '../tables/plan.ts'
import { Acceptor } from './acceptor.ts'
import { Commands, type Proposal } from './commands.ts'
import { describeDelay, describeShortfall, notAlone, notChanged, outcomeUnknown, type Shortfall } from './errors.ts'
import { beginEpoch, collectVotes } from './force.ts'
import { Leader, type Source } from './leader.ts'
import { chosenAt, compareBallots, type Copyable, type Head, type Reply, type Request, type Voters, VOTERS_MIN,
  type VotersRow } from './messages.ts'
import { type AgreementParts, CHANGE_TIMEOUT_MS } from './parts.ts'
import { type Outcome, Proposer } from './proposer.ts'
import { majorityOf, runRound, votersWhere } from './round.ts'
import { measuringStalls, type StallMeter } from './stalls.ts'
import { checkRemaining, nextStarts, nextVoters } from './voters.ts'

/** How long an entry is tried while a majority replies, however slowly. */
const ENTRY_MS_MAX = 120_000
const BACKOFF_MS = { min: 10, max: 1000 }

const NO_WRITES: Planned<void> = { writes: [] }

export class Agreement {
  /** Of the commands that a majority has stored, including their time in the queue. */
  readonly latency: Latency
  readonly #parts: AgreementParts
  readonly #acceptor: Acceptor
  readonly #proposer: Proposer
  readonly #leader: Leader
  readonly #commands: Commands
  /** This node works on one entry, first vote or forced cluster at a time. */
  readonly #jobs = new Turns(1)
  #jobCount = 0
  #proposal: Proposal | null = null
  #isBeginning = false
  #isLeaving = false
  #isClosed = false
  /** The accepted entry at the last call of maintain(). */
  #openId: string | undefined

  constructor(parts: AgreementParts) {
    this.#parts = parts
    this.latency = new Latency(parts.clock)
    this.#acceptor = new Acceptor(parts)
    this.#proposer = new Proposer(parts, this.#acceptor)
    this.#leader = new Leader(parts, this.#acceptor, this.#proposer)
    this.#commands = new Commands(parts, (base, writes) => this.#nextRow(base, writes))
  }

  /** Whether this node may write only through a majority. It changes nothing, so a reader of new rows may ask. */
  get isRequired(): boolean {
    if (this.#isBeginning) return true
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

  /** Whether the voters list this node with votes that it no longer has, so that its replies do not count. */
  get hasLostVotes(): boolean {
    return this.voters.some(({ node, token }) => node === this.#parts.node && token !== this.#acceptor.known.token)
  }

  /** Whether the voters row is not what the managers, their releases and the settings call for. */
  get isUnsettled(): boolean {
    const { head } = this.#acceptor.known
    if (this.#changesOrder(head, head.voters, [])) return true
    if (head.voters.length === 0) return this.isRequired || this.#founders([]).length > 0
    return !isDeepStrictEqual(this.#nextVoters(head, []), head.voters) || !isDeepStrictEqual(this.voters, head.voters)
  }

  /** After maintain(): whether it has nothing to do until a request, a vote or a row changes something. */
  get isIdle(): boolean {
    return this.#jobCount === 0 && this.#acceptor.known.accepted === null
  }

  handle(from: string, request: Request): Promise<Reply> {
    if (request.type === 'turn') return this.#leader.grant(from)
    return request.type === 'propose' ? this.#leader.propose(from, request) : this.#acceptor.handle(from, request)
  }

  /** See ClusterLink.change(). */
  async change<T>(plan: Plan<T>, options: ChangeOptions = {}): Promise<T> {
    if (!this.isRequired) return this.#writeDirectly(plan)
    const startMs = this.#parts.clock.nowMs()
    let hasWrites = false
    const done = this.#commands.add(() => {
      const planned = plan()
      hasWrites = planned.writes.length > 0
      return planned
    }, options)
    // Each job ends at least one command, if one is left.
    void this.#run(stalls => this.#agree(stalls))
    const value = await done
    if (hasWrites) this.latency.add(startMs)
    return value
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
    if (this.#jobCount === 0) this.#acceptor.saveHead()
    const isWaiting = !this.isRequired && this.#parts.whyNotAlone() !== null
    if (this.#jobCount === 0 && !isWaiting && (isStuck || this.isUnsettled)) await this.settle()
  }

  /** Brings the voters in line with the managers and the settings. @throws NoMajorityError */
  async settle(): Promise<void> {
    await this.change(() => NO_WRITES)
    await this.#run(stalls => this.#beginVoting(() => NO_WRITES, stalls))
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

  /** See force.ts. @throws ConflictError if a majority is reachable, or a missing manager may be up */
  force<T>(plan: Plan<T>, hasHistory = true): Promise<T> {
    return this.#run(stalls => this.#leader.floor.run(async () => {
      const force = { parts: this.#parts, acceptor: this.#acceptor, proposer: this.#proposer, stalls,
        contacts: () => this.#contacts(), isClosed: () => this.#isClosed }
      if (this.isRequired) await collectVotes(force)
      return beginEpoch(force, plan, hasHistory)
    }))
  }

  close(): void {
    this.#isClosed = true
  }

  #run<T>(job: (stalls: StallMeter) => Promise<T>): Promise<T> {
    this.#jobCount += 1
    return this.#jobs.run(() => measuringStalls(this.#parts.clock, job)).finally(() => this.#jobCount -= 1)
  }

  async #writeDirectly<T>(plan: Plan<T>): Promise<T> {
    const { checkManager, isManager, syncRows, votersWrite, whyNotAlone, write } = this.#parts
    const obstacle = isManager() ? whyNotAlone() : null
    if (obstacle !== null) throw notAlone(obstacle)
    const { result, writes } = plan()
    // A change that turns the voting on is the first entry, so that it is made with the voters or not at all.
    if (writes.length > 0 && this.#founders(writes).length > 0 && this.#founders([]).length === 0) {
      checkManager()
      return await this.#run(stalls => this.#beginVoting(plan, stalls)).then(made =>
        made ? made.value : this.change(plan)
      )
    }
    const { head } = this.#acceptor.votes
    const endsOrder = isManager() && this.#changesOrder(head, [], writes)
    if (writes.length === 0 && !endsOrder) return result?.() as T
    checkManager()
    write(endsOrder ? [votersWrite({ position: head.position + 1, voters: [] }), ...writes] : writes)
    const value = result?.() as T
    await syncRows()
    return value
  }

  /**
   * @returns null if another manager has started it, or it is no longer due
   * @throws NoMajorityError
   */
  async #beginVoting<T>(plan: Plan<T>, stalls: StallMeter): Promise<Readonly<{ value: T }> | null> {
    const deadlineMs = this.#parts.clock.nowMs() + CHANGE_TIMEOUT_MS
    for (let attempt = 0; !this.isRequired; attempt += 1) {
      let planned = plan()
      const founders = this.#founders(planned.writes)
      if (founders.length === 0) break
      this.#isBeginning = true
      const outcome = await this.#leader.floor
        .run(() => this.#proposer.activate(founders, () => (planned = plan()).writes, deadlineMs))
        .finally(() => this.#isBeginning = false)
      if (outcome === 'done') return { value: planned.result?.() as T }
      if (outcome === 'moved' || await this.#backOff(outcome, attempt, deadlineMs)) continue
      // Only the proposer's own vote chooses the entry.
      const failure = this.#acceptor.known.accepted?.entry.proposer === this.#parts.node ? outcomeUnknown : notChanged
      throw failure(describeShortfall(this.#parts, outcome, stalls))
    }
    return null
  }

  /** Returns when a command has ended. Without a majority all of them fail, instead of each trying in turn. */
  async #agree(stalls: StallMeter): Promise<void> {
    try {
      const reason = await this.#tryEntry(stalls)
      if (reason === null) return
      for (const command of this.#commands.take())
        command.reject(this.#proposal?.plans.has(command) === true ? outcomeUnknown(reason) : notChanged(reason))
    } catch (error) {
      for (const command of this.#commands.take()) command.reject(error)
    }
    this.#proposal = null
  }

  /** @returns why no command can go on; null if one has ended */
  async #tryEntry(stalls: StallMeter): Promise<string | null> {
    const { clock, isManager, mayVote } = this.#parts
    const endMs = clock.nowMs() + ENTRY_MS_MAX
    const { ended } = this.#commands
    let deadlineMs = clock.nowMs() + CHANGE_TIMEOUT_MS
    const source: Source = { confirmation: () => this.#commands.confirmation(), next: () => this.#next() }
    for (let attempt = 0;;) {
      if (!this.#decide()) return 'this manager fell too far behind the others, or they have replaced it'
      if (this.#proposal === null && (this.#commands.size === 0 || this.#commands.ended > ended)) return null
      if (this.#isClosed) return 'the daemon is stopping'
      if (clock.nowMs() >= endMs) return describeDelay(stalls)
      // On a node that is no manager, the plan or the write is refused.
      if (this.#proposal === null && !(this.isRequired && isManager())) {
        for (const { plan, reject, resolve } of this.#commands.take()) this.#writeDirectly(plan).then(resolve, reject)
        return null
      }
      const isLost = (): boolean => !mayVote() || this.#acceptor.votes.head.voters.length === 0
      const leader = isLost() ? null : this.#leader.other
      const sinceMs = clock.nowMs()
      const outcome = leader !== null ? await this.#leader.forward(leader, source) ?? 'forwarded'
        : await this.#leader.floor.run(async () => {
          deadlineMs += clock.nowMs() - sinceMs
          if (isLost()) return this.#findVoters(deadlineMs)
          return this.#leader.other === null ? this.#leader.lead(source, deadlineMs) : 'moved'
        })
      if (outcome === 'forwarded') deadlineMs += clock.nowMs() - sinceMs
      else if (typeof outcome === 'string' || outcome.isOutbid === true) deadlineMs = clock.nowMs() + CHANGE_TIMEOUT_MS
      if (typeof outcome === 'string' || (outcome.isOutbid === true && this.#leader.other !== null)) continue
      if (await this.#backOff(outcome, attempt++, deadlineMs)) continue
      if (this.#proposal !== null && this.#parts.rows.hasAny(this.#proposal.entry.rows)) continue
      return this.#isClosed ? 'the daemon is stopping' : describeShortfall(this.#parts, outcome, stalls)
    }
  }

  /** Ends the proposal if its position is decided. @returns false if this node cannot know how */
  #decide(): boolean {
    if (this.#proposal === null) return true
    const { base, entry } = this.#proposal
    const { head } = this.#acceptor.votes
    const isShown = this.#parts.rows.hasAny(entry.rows)
    if (!isShown && head.position <= base.position) return true
    const chosen = isShown ? entry.id : chosenAt(head, base.position + 1)
    if (chosen === undefined) return false
    if (chosen === entry.id) {
      this.#acceptor.learn(base, entry)
      this.#parts.counters.entries += 1
      this.#commands.complete(this.#proposal)
    }
    this.#proposal = null
    return true
  }

  #next(): Proposal | null {
    if (!this.#decide()) return null
    const { head } = this.#acceptor.votes
    if (head.voters.length === 0) return null
    this.#proposal ??= this.#commands.propose(head)
    // What is left waits for phase 1.
    if (this.#proposal === null && this.#commands.size > 0) this.#proposer.unprepare()
    return this.#proposal
  }

  #nextRow(base: Head, writes: readonly Write[]): VotersRow | null {
    const voters = this.#nextVoters(base, writes)
    if (isDeepStrictEqual(voters, base.voters) && !this.#changesOrder(base, voters, writes)) return null
    checkRemaining(this.#parts, base.voters, voters)
    const position = base.position + 1
    return { position, voters, starts: nextStarts(this.#parts, this.#parts.electorate(writes), position, voters) }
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

  /** The managers, if they should start to vote once these rows are written, and can. */
  #founders(writes: readonly Write[]): readonly string[] {
    const { electorate, isDown, node } = this.#parts
    const { isEnabled, managers } = electorate(writes)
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
