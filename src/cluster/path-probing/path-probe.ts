// The MTU of the underlay's path to each member, by echo requests with DF. A pure
// machine: it says what to send and is told what was answered. Small requests measure the round
// trip and show that a path lives; large ones search for its MTU, and watch over it.
import { assert } from '../../base/assert.ts'
import { pick, type Random32 } from '../../base/prng.ts'
import { TokenBucket } from '../../base/token-bucket.ts'
import { ProbeSchedule } from './probe-schedule.ts'
import { type PathAnswer, ProbedPath } from './probed-path.ts'

/** Paths that are probed; further members are not. */
export const PATHS_MAX = 4096
/** Probes that may leave at once, after a quiet time. */
export const PROBE_BURST = 16
const SEQUENCES = 65_536

export type PathMember = Readonly<{ name: string; address: string }>

export type PathProbeOptions = Readonly<{
  random: Random32
  /** MTU of the device that leads to the members: nothing longer is tried. */
  deviceMtuOctets: number
  /** Of all members together. Routine probes have a much lower limit: see probe-schedule.ts. */
  probesPerSecondMax: number
  /** How often a member is asked for its round trip, during a search or after a loss. */
  roundTripEveryMs: number
  /** How often it is seen whether the path still carries what was found. */
  verifyEveryMs: number
  /** How often it is tried whether it carries more. RFC 8899 section 5.1.1, PMTU_RAISE_TIMER. */
  riseEveryMs: number
}>

export const PATH_PROBE_DEFAULTS = {
  probesPerSecondMax: 100, roundTripEveryMs: 1000, verifyEveryMs: 5000, riseEveryMs: 600_000,
}

export type PathProbeEvent =
  /** All members there are; those that are not named are forgotten. */
  | Readonly<{ type: 'members'; members: readonly PathMember[] }>
  /** The addresses to which frames were sent recently. */
  | Readonly<{ type: 'in-use'; addresses: ReadonlySet<string> }>
  | Readonly<{ type: 'answer'; answer: PathAnswer }>
  /** Look for a wider path now, not only when it is time: to `member`, or to all. */
  | Readonly<{ type: 'rise'; member?: string }>
  | Readonly<{ type: 'tick' }>

/** Send an echo request with DF, an IP packet of `sizeOctets` altogether. */
export type PathProbeEffect = Readonly<{ address: string; sizeOctets: number; sequence: number }>

export class PathProbe {
  readonly #options: PathProbeOptions
  readonly #paths = new Map<string, ProbedPath>()
  /** Whom an answer with this number is from. */
  readonly #asked = new Map<number, ProbedPath>()
  readonly #effects: PathProbeEffect[] = []
  readonly #tokens: TokenBucket
  readonly #schedule = new ProbeSchedule(this.#paths)
  /** The paths that wait for an answer. The rate limits their number. */
  readonly #inFlight = new Set<ProbedPath>()
  readonly #undecided = new Set<ProbedPath>()
  readonly #mtus = new Map<ProbedPath, number>()
  /** Of `#mtus`; null if it must be computed again. */
  #smallestOctets: number | null = null

  constructor(options: PathProbeOptions) {
    assert(options.probesPerSecondMax > 0, 'the probe rate is positive')
    this.#options = options
    this.#tokens = new TokenBucket(options.probesPerSecondMax, PROBE_BURST)
  }

  /** @param nowMs monotonic */
  step(nowMs: number, event: PathProbeEvent): PathProbeEffect[] {
    if (event.type === 'members') this.#setMembers(event.members, nowMs)
    else if (event.type === 'answer') this.#answer(event.answer, nowMs)
    else if (event.type === 'rise') this.#rise(event.member, nowMs)
    else if (event.type === 'in-use') this.#schedule.setInUse(event.addresses, nowMs)
    for (const path of this.#inFlight) {
      if (path.expireMs > nowMs) continue
      path.expire(nowMs)
      this.#update(path, nowMs)
    }
    this.#send(nowMs)
    return this.#effects.splice(0)
  }

  /** When `tick` is due at the latest. */
  nextMs(): number {
    let nextMs = Math.max(this.#schedule.nextMs, this.#tokens.nextMs())
    for (const path of this.#inFlight) nextMs = Math.min(nextMs, path.expireMs)
    return nextMs
  }

  /** null: not known. */
  mtuOctets(member: string): number | null {
    return this.#paths.get(member)?.mtuOctets ?? null
  }

  /** The narrowest path of those that are known; null when none is. */
  smallestMtuOctets(): number | null {
    return this.#smallestOctets ??= this.#mtus.size === 0 ? null : Math.min(...this.#mtus.values())
  }

  /** Paths of members that may answer, and whose MTU is still being searched for the first time. */
  get undecided(): number {
    return this.#undecided.size
  }

  get paths(): number {
    return this.#paths.size
  }

  /** Probes whose answers would still be understood. */
  get outstanding(): number {
    return this.#asked.size
  }

  #setMembers(members: readonly PathMember[], nowMs: number): void {
    const addresses = new Map(members.slice(0, PATHS_MAX).map(({ name, address }) => [name, address]))
    for (const [name, path] of this.#paths) {
      if (addresses.get(name) !== path.address) this.#forget(name, path, nowMs)
    }
    for (const [name, address] of addresses) {
      if (this.#paths.has(name)) continue
      const path = new ProbedPath(name, address, this.#options, nowMs)
      this.#paths.set(name, path)
      this.#update(path, nowMs)
    }
  }

  /** Call it after each change of a path, so that no step has to visit the others. */
  #update(path: ProbedPath, nowMs: number): void {
    const exists = this.#paths.get(path.name) === path
    setMembership(this.#inFlight, path, exists && Number.isFinite(path.expireMs))
    setMembership(this.#undecided, path, exists && path.isUndecided)
    this.#schedule.update(path, nowMs)
    const mtu = exists ? path.mtuOctets : null
    if (mtu === (this.#mtus.get(path) ?? null)) return
    if (mtu === null) this.#mtus.delete(path)
    else this.#mtus.set(path, mtu)
    this.#smallestOctets = null
  }

  #forget(name: string, path: ProbedPath, nowMs: number): void {
    this.#paths.delete(name)
    this.#update(path, nowMs)
    for (const [sequence, asked] of this.#asked) {
      if (asked === path) this.#asked.delete(sequence)
    }
  }

  #answer(answer: PathAnswer, nowMs: number): void {
    const path = this.#asked.get(answer.sequence)
    if (path === undefined) return
    this.#asked.delete(answer.sequence)
    path.answer(answer, nowMs)
    this.#update(path, nowMs)
  }

  #rise(member: string | undefined, nowMs: number): void {
    for (const path of this.#paths.values()) {
      if (member !== undefined && member !== path.name) continue
      path.riseNow(nowMs)
      this.#update(path, nowMs)
    }
  }

  #send(nowMs: number): void {
    while (this.#tokens.nextMs() <= nowMs) {
      const path = this.#schedule.take(nowMs)
      if (path === undefined) return
      while (path.sendMs <= nowMs && this.#tokens.take(nowMs)) this.#probe(path, nowMs)
      this.#update(path, nowMs)
    }
  }

  #probe(path: ProbedPath, nowMs: number): void {
    for (const gone of path.takeGone()) {
      if (this.#asked.get(gone) === path) this.#asked.delete(gone)
    }
    const sequence = this.#freeSequence()
    this.#asked.set(sequence, path)
    const sizeOctets = path.send(sequence, nowMs)
    this.#effects.push({ address: path.address, sizeOctets, sequence })
  }

  /** Not in order: who forges answers shall not know the next one. */
  #freeSequence(): number {
    let sequence = pick(this.#options.random, SEQUENCES)
    while (this.#asked.has(sequence)) sequence = (sequence + 1) % SEQUENCES
    return sequence
  }
}

function setMembership<T>(set: Set<T>, value: T, isMember: boolean): void {
  if (isMember) set.add(value)
  else set.delete(value)
}
