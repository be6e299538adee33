// One path that is probed: which probes are under way, what their answers or silence mean, and when
// the next ones are due.
import { pick, type Random32 } from '../../base/prng.ts'
import { MtuSearch, TRIES_MAX } from './mtu-search.ts'
import { RoundTrips } from './round-trips.ts'

/** As long as what ping sends, so that figures can be compared: 56 octets of data. */
export const SMALL_PROBE_OCTETS = 84
/** Without an answer for so long, a small probe is lost. */
const SMALL_TIMEOUT_MS = 2000
/** Bounds of what a large probe is waited for: three round trips and four times the jitter. */
const LARGE_TIMEOUT_MIN_MS = 150
const LARGE_TIMEOUT_MAX_MS = 1000
/** After a search that loss may have deceived, look again so soon. */
const RISE_AFTER_LOSS_MS = 60_000
/** Times between probes vary by a tenth of themselves, so that members do not fall into step. */
const SPREAD = 0.1
/** Who has not answered so many small probes is not waited for. */
const SILENT_SAMPLES = 3
const NEVER = Number.POSITIVE_INFINITY

/** What became of a probe. */
export type PathAnswer =
  | Readonly<{ type: 'reply'; sequence: number; rttMs: number }>
  /** `mtuOctets`: what would pass there, 0 when the router did not say. */
  | Readonly<{ type: 'too-large'; sequence: number; mtuOctets: number }>
  /** Longer than the MTU of the own device. */
  | Readonly<{ type: 'too-large-here'; sequence: number }>
  | Readonly<{ type: 'unreachable'; sequence: number }>
  | Readonly<{ type: 'expired'; sequence: number }>
  | Readonly<{ type: 'refused'; sequence: number }>

type PathTimes = Readonly<{
  random: Random32
  deviceMtuOctets: number
  roundTripEveryMs: number
  verifyEveryMs: number
  riseEveryMs: number
}>

type Probe = Readonly<{ sequence: number; deadlineMs: number }>

/**
 * waiting: until a small probe is answered, because nothing can be said of a path that is dead;
 * trying: large probes are sent; judging: three were lost, and a small one shall tell whether that
 * was for their size.
 */
type Phase = 'waiting' | 'trying' | 'judging'

export class ProbedPath {
  readonly name: string
  readonly address: string
  readonly #times: PathTimes
  readonly #trips = new RoundTrips()
  readonly #search: MtuSearch
  #phase: Phase = 'waiting'
  #small: Probe | null = null
  #large: Probe | null = null
  /** Large ones of the same size that are overdue: an answer still shows that it passes. */
  #late: number[] = []
  /** Numbers of probes whose answers mean nothing any more. */
  #gone: number[] = []
  #smallMs: number
  #largeMs = NEVER
  #riseMs = NEVER
  /**
   * The small probe that was sent after the latest large one. Only its reply shows that the large one was lost:
   * an earlier reply may be ahead of it in a queue, for example while this daemon is busy.
   */
  #witness: 'unsent' | 'sent' | 'answered' = 'unsent'
  /** The last small probe was answered. */
  #isReplying = false
  /** The last large probe was answered, and no search is under way. */
  #isVerified = false
  /** The next large probe was requested, or is the first after an outage. */
  #isRequested = false

  constructor(name: string, address: string, times: PathTimes, nowMs: number) {
    this.name = name
    this.address = address
    this.#times = times
    this.#search = new MtuSearch(times.deviceMtuOctets)
    this.#smallMs = nowMs
  }

  get mtuOctets(): number | null {
    return this.#search.foundOctets
  }

  get isUndecided(): boolean {
    return this.mtuOctets === null
      && (this.#isReplying || this.#trips.samples < SILENT_SAMPLES)
  }

  /** Whether its next probe helps to decide something, and is not just a routine check. */
  get isUrgent(): boolean {
    if (this.#phase === 'waiting') return this.#trips.samples < SILENT_SAMPLES
    return this.#search.isSearching || this.#search.tries > 0 || this.#isRequested
  }

  /** When the next probe is due. */
  get sendMs(): number {
    return Math.min(this.#smallDueMs,
      this.#large === null ? this.#largeMs : NEVER)
  }

  /** When the next probe will be overdue. */
  get expireMs(): number {
    return Math.min(this.#small?.deadlineMs ?? NEVER, this.#large?.deadlineMs ?? NEVER)
  }

  /** Note that the probe that is due is sent. @returns its size, octets */
  send(sequence: number, nowMs: number): number {
    return this.#smallDueMs <= nowMs ? this.#sendSmall(sequence, nowMs) : this.#sendLarge(sequence, nowMs)
  }

  /** Numbers of probes that need not be remembered; each is told once. */
  takeGone(): number[] {
    return this.#gone.splice(0)
  }

  answer(answer: PathAnswer, nowMs: number): void {
    if (answer.sequence === this.#small?.sequence) {
      this.#small = null
      this.#isReplying = answer.type === 'reply'
      if (answer.type === 'reply') this.#smallAnswered(answer.rttMs, nowMs)
      else this.#smallLost()
      return
    }
    const isLate = this.#late.includes(answer.sequence)
    if (isLate) this.#late = this.#late.filter(one => one !== answer.sequence)
    else if (answer.sequence === this.#large?.sequence) this.#large = null
    else return
    this.#isVerified = false
    if (answer.type === 'reply') {
      if (!this.#search.isSearching) this.#trips.add(answer.rttMs)
      this.#search.passed()
      this.#isVerified = !this.#search.isSearching
      return this.#settled(nowMs)
    }
    if (answer.type === 'too-large' || answer.type === 'too-large-here') {
      this.#search.tooLarge(answer.type === 'too-large' ? answer.mtuOctets : 0)
      return this.#settled(nowMs)
    }
    if (!isLate) this.#largeLost(nowMs)
  }

  /** Take probes for lost that are overdue. */
  expire(nowMs: number): void {
    if (this.#small !== null && this.#small.deadlineMs <= nowMs) {
      this.#gone.push(this.#small.sequence)
      this.#small = null
      this.#isReplying = false
      this.#smallLost()
    }
    if (this.#large !== null && this.#large.deadlineMs <= nowMs) {
      this.#late.push(this.#large.sequence)
      this.#large = null
      this.#largeLost(nowMs)
    }
  }

  riseNow(nowMs: number): void {
    this.#riseMs = nowMs
    this.#isRequested = true
    if (this.#phase === 'trying' && !this.#search.isSearching) this.#largeMs = nowMs
  }

  /** While a path carries its MTU without loss, the large probes that verify it show that it works. */
  get #smallDueMs(): number {
    const isSteady = this.#isVerified && this.#isReplying && !this.#trips.hasLoss
    return this.#small !== null || isSteady ? NEVER : this.#smallMs
  }

  #sendSmall(sequence: number, nowMs: number): number {
    this.#small = { sequence, deadlineMs: nowMs + SMALL_TIMEOUT_MS }
    this.#witness = 'sent'
    this.#smallMs = nowMs + this.#spread(this.#times.roundTripEveryMs)
    return SMALL_PROBE_OCTETS
  }

  #sendLarge(sequence: number, nowMs: number): number {
    const search = this.#search
    if (this.#riseMs <= nowMs && search.tries === 0 && !search.isSearching) {
      this.#riseMs = nowMs + this.#times.riseEveryMs
      if (search.mayRise) search.rise()
    }
    if (search.tries === 0) this.#gone.push(...this.#late.splice(0))
    search.tried()
    this.#isRequested = false
    this.#witness = 'unsent'
    // With the last try goes a small one, which shows whether the path lives.
    if (search.tries === TRIES_MAX) this.#smallMs = nowMs
    const timeoutMs = this.#trips.timeoutMs(LARGE_TIMEOUT_MIN_MS, LARGE_TIMEOUT_MAX_MS)
    this.#large = { sequence, deadlineMs: nowMs + timeoutMs }
    return search.sizeOctets
  }

  #smallAnswered(rttMs: number, nowMs: number): void {
    this.#trips.add(rttMs)
    if (this.#witness === 'sent') this.#witness = 'answered'
    if (this.#phase === 'waiting') {
      this.#phase = 'trying'
      this.#largeMs = nowMs
      this.#isRequested = true
    } else if (this.#phase === 'judging') this.#judge(nowMs)
  }

  #smallLost(): void {
    this.#trips.addLost()
    if (this.#phase !== 'judging') return
    // The path is dead or very lossy: that says nothing about sizes.
    this.#search.forgetTries()
    this.#phase = 'waiting'
  }

  #largeLost(nowMs: number): void {
    this.#isVerified = false
    if (this.#search.tries < TRIES_MAX) {
      this.#largeMs = nowMs
      return
    }
    this.#phase = 'judging'
    this.#largeMs = NEVER
    this.#judge(nowMs)
  }

  #judge(nowMs: number): void {
    if (this.#witness !== 'answered') {
      if (this.#witness === 'unsent') this.#smallMs = Math.min(this.#smallMs, nowMs)
      return
    }
    this.#search.failed()
    this.#settled(nowMs)
  }

  /** Something is known of the present size: go on with the next. */
  #settled(nowMs: number): void {
    if (this.#large !== null) this.#gone.push(this.#large.sequence)
    this.#gone.push(...this.#late.splice(0))
    this.#large = null
    this.#phase = 'trying'
    if (this.#search.isSearching) {
      this.#largeMs = nowMs
      return
    }
    this.#largeMs = nowMs + this.#spread(this.#times.verifyEveryMs)
    const isDoubtful = this.#search.wasSilent && this.#trips.hasLoss
    const { riseEveryMs } = this.#times
    const everyMs = isDoubtful ? Math.min(RISE_AFTER_LOSS_MS, riseEveryMs) : riseEveryMs
    this.#riseMs = Math.min(this.#riseMs, nowMs + everyMs)
  }

  #spread(everyMs: number): number {
    return everyMs * (1 - SPREAD + (2 * SPREAD * pick(this.#times.random, 1001)) / 1000)
  }
}
