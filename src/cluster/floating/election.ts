// Which node holds each floating address, after PaxosLease (Trencseni, Gazso and Reinhardt).
//
// A node asks all nodes for a lease, and counts it from the moment when it asked. With the grants of a majority it adds
// the address to its interface, with a lifetime that ends before the lease does. So the kernel removes the address in
// time whatever happens to the daemon, and no clocks need to agree. Without a majority rule, it is enough that no node
// refuses.
import { type Alarm, makeAlarm } from '../../base/alarm.ts'
import type { Clock } from '../../base/clock.ts'
import type { FloatingCounters } from './counters.ts'
import { Grants, type LongGrant, type SavedGrants } from './grants.ts'
import { type Claim, decodeFloating, encodeFloating, ENTRIES_MAX, type LeaseReply,
  type LeaseRequest } from './message.ts'
import { outcomeOf, type Round } from './round.ts'
import { goneAfterMs, leaseMs, lifetimeWithin } from './timings.ts'
import { precedes, turnDelayMs } from './turns.ts'

/**
 * What this node can do with an address:
 * - `active`: take it and keep it
 * - `starting`: only keep it, because its ports are not ready
 * - `drained`: keep or take it only while no other node can
 * - `leaving`: hand it over
 * - `unable`: remove it at once
 */
export type Standing = 'active' | 'drained' | 'leaving' | 'starting' | 'unable'

export type ElectionHost = Readonly<{
  self: string
  clock: Clock
  /** The usual lifetime of an address. */
  seconds: number
  saved: SavedGrants
  counters: FloatingCounters
  save(grants: readonly LongGrant[]): boolean
  addresses(): Iterable<string>
  /** The IDs of all other nodes, including those that are down. */
  peers(): readonly string[]
  hasMajorityRule(): boolean
  standing(address: string): Standing
  /** The other nodes that seem able to take the address. */
  rivals(address: string): readonly string[]
  send(to: string, bytes: Uint8Array): void
  /** Adds the address or sets its lifetime. Like remove(), it returns whether the kernel has done that. */
  put(address: string, seconds: number): boolean
  remove(address: string): boolean
  announce(address: string): void
  /** While it is closed, the address accepts no new connections. */
  setClosed(address: string, isClosed: boolean): void
  /** @param reason null: this node has taken the address */
  onChange(address: string, reason: string | null): void
}>

/** Between two requests of a node that lacks grants. */
const RETRY_MS = 200
/** Requests in progress finish in this time. A client repeats its SYN after a second, and then reaches the new holder. */
const CLOSING_MS = 500
/** Announcements can be lost: they follow the first renewals, and then every sixtieth. */
const ANNOUNCEMENTS = { first: 4, every: 60 } as const

type Hold = {
  /** By the wall clock. */
  readonly sinceMs: number
  /** The end of the address's lifetime, and of the lease. */
  expiresMs: number
  leaseEndMs: number
  renewals: number
  closedMs: number | null
  /** When a node that could take over has last replied. */
  successorMs: number
}
/** An address that this node holds or asks for. */
type Attempt = { readonly beganMs: number; readonly rounds: Map<number, Round>; askMs: number; hold: Hold | null }
type Holder = Readonly<{ node: string; round: number; untilMs: number }>

export class Election {
  readonly #host: ElectionHost
  readonly #alarm: Alarm
  readonly #grants: Grants
  readonly #attempts = new Map<string, Attempt>()
  /** The other nodes that have claimed to hold an address, whether or not this one has granted it. */
  readonly #holders = new Map<string, Holder>()
  /** For each address without a holder: when it is this node's turn to ask. */
  readonly #turns = new Map<string, number>()
  readonly #claims: Claim[] = []
  /** Between two renewals. It is also the time for which a request waits for replies. */
  readonly #renewMs: number
  #seconds: number
  #round = 0
  #isStopped = false

  constructor(host: ElectionHost) {
    this.#host = host
    this.#alarm = makeAlarm(host.clock)
    this.#grants = new Grants({ ...host, nowMs: host.clock.nowMs() })
    this.#seconds = host.seconds
    this.#renewMs = host.seconds * 1000 / 3
  }

  /** Whether each address of this node has the lifetime that extend() asked for. */
  get isExtended(): boolean {
    const enoughMs = this.#host.clock.nowMs() + this.#seconds * 1000 / 2
    return [...this.#attempts.values()].every(({ hold }) => hold === null || hold.expiresMs >= enoughMs)
  }

  /** The ID of the node that holds the address, as far as this one knows. */
  holderOf(address: string): string | null {
    if (this.#attempts.get(address)?.hold != null) return this.#host.self
    const holder = this.#holders.get(address)
    return holder !== undefined && this.#host.clock.nowMs() < holder.untilMs ? holder.node : null
  }

  /** The other node that was last known to hold it, even if its lease has ended. */
  lastHolderOf(address: string): string | null {
    const node = this.#holders.get(address)?.node ?? null
    return node === this.#host.self ? null : node
  }

  /** Keeps an address that the previous daemon has left. @param seconds of its lifetime that surely remain */
  adopt(address: string, seconds: number): void {
    const nowMs = this.#host.clock.nowMs()
    const hold = seconds > 0 && this.#host.put(address, seconds)
      ? { ...this.#newHold(nowMs + goneAfterMs(seconds)), expiresMs: nowMs + seconds * 1000 } : null
    if (hold !== null || this.#host.remove(address)) this.#begin(address, nowMs).hold = hold
  }

  /** Asks for this lifetime from now on, and takes no further address. */
  extend(seconds: number): void {
    this.#seconds = Math.max(this.#seconds, Math.ceil(seconds))
    for (const attempt of this.#attempts.values()) attempt.askMs = -Infinity
    this.step()
  }

  /** The addresses stay until their lifetimes end. */
  stop(): void {
    this.#isStopped = true
    this.#alarm.clear()
  }

  /** @param from the node at whose address the message originated */
  hear(from: string | null, bytes: Uint8Array): void {
    const message = decodeFloating(bytes)
    const { counters, self } = this.#host
    if (this.#isStopped) return
    if (message === null) return void (counters.malformed += 1)
    if (message.from !== from || from === self) return void (counters.wrongSender += 1)
    if (message.kind === 'request') this.#reply(message)
    else this.#count(message)
    this.#alarm.set(0, () => this.step())
  }

  /** Call it when anything that the host reports has changed. */
  step(): void {
    if (this.#isStopped) return
    const { clock } = this.#host
    const addresses = new Set([...this.#host.addresses(), ...this.#attempts.keys()])
    for (const address of this.#turns.keys()) if (!addresses.has(address)) this.#turns.delete(address)
    for (const [address, { untilMs }] of this.#holders) {
      if (!addresses.has(address) && clock.nowMs() >= untilMs) this.#holders.delete(address)
    }
    let nextMs = Math.min(...[...addresses].map(address => this.#decide(address, clock.nowMs())))
    nextMs = Math.min(nextMs, this.#ask())
    if (nextMs < Infinity) this.#alarm.set(nextMs - clock.nowMs(), () => this.step())
    else this.#alarm.clear()
  }

  /** @returns when it must be called again */
  #decide(address: string, nowMs: number): number {
    const attempt = this.#attempts.get(address)
    const standing = this.#host.standing(address)
    const mayTake = (standing === 'active' || standing === 'drained') && this.#seconds === this.#host.seconds
    if (attempt === undefined)
      return mayTake ? this.#awaitTurn(address, standing, nowMs) : this.#standBy(address, nowMs)
    this.#tally(address, attempt)
    const { beganMs, hold } = attempt
    if (this.#attempts.get(address) !== attempt) return nowMs
    if (hold !== null) return this.#keep(address, hold, standing, nowMs)
    if (mayTake && nowMs < beganMs + this.#renewMs) return beganMs + this.#renewMs
    this.#giveUp(address, '')
    return nowMs
  }

  #standBy(address: string, nowMs: number): number {
    this.#turns.delete(address)
    return nowMs + this.#renewMs
  }

  #awaitTurn(address: string, standing: Standing, nowMs: number): number {
    const { self } = this.#host
    const [grant, holder] = [this.#grants.of(address), this.#holders.get(address)]
    const freeMs = Math.max(this.#host.peers().length === 0 ? 0 : this.#grants.informedMs, holder?.untilMs ?? 0,
      grant === undefined || grant.node === self ? 0 : grant.untilMs)
    if (nowMs < freeMs) {
      this.#turns.delete(address)
      return freeMs
    }
    // The last holder has just died or handed the address over.
    const turnMs = this.#turns.get(address) ?? nowMs
        + turnDelayMs(self, address, this.#host.rivals(address).filter(node => node !== holder?.node),
          standing === 'drained')
    this.#turns.set(address, turnMs)
    if (nowMs < turnMs) return turnMs
    this.#turns.delete(address)
    this.#begin(address, nowMs)
    return nowMs + this.#renewMs
  }

  #begin(address: string, nowMs: number): Attempt {
    const attempt: Attempt = { beganMs: nowMs, rounds: new Map(), askMs: nowMs, hold: null }
    this.#attempts.set(address, attempt)
    return attempt
  }

  #keep(address: string, hold: Hold, standing: Standing, nowMs: number): number {
    const hasSuccessor = nowMs - hold.successorMs < 2 * this.#renewMs
    const isClosing = standing === 'leaving' || (standing === 'drained' && hasSuccessor)
    if (isClosing !== (hold.closedMs !== null)) {
      hold.closedMs = isClosing ? nowMs : null
      this.#host.setClosed(address, isClosing)
    }
    const handOverMs = (hold.closedMs ?? Infinity) + CLOSING_MS
    if (standing === 'unable')
      this.#giveUp(address, 'this node cannot hold it')
    else if (nowMs >= handOverMs) this.#giveUp(address, 'it was handed over')
    else if (nowMs < hold.expiresMs) return Math.min(hold.expiresMs, handOverMs)
    else if (this.#remove(address, 'its lease was not renewed in time')) {
      // After a stall, the other nodes may still be waiting for this one.
      this.#begin(address, nowMs)
    }
    return nowMs
  }

  /** Returns the lease, and lets the other nodes ask first. */
  #giveUp(address: string, reason: string): void {
    if (this.#remove(address, reason)) this.#claims.push({ address, seconds: 0, heldSinceMs: 0 })
    this.#turns.set(address, this.#host.clock.nowMs() + 2 * this.#renewMs)
  }

  /** Ends the attempt. @returns whether the address is gone; if not, it expires before its lease does */
  #remove(address: string, reason: string): boolean {
    const { hold } = this.#attempts.get(address)!
    this.#attempts.delete(address)
    if (hold === null) return true
    const isGone = this.#host.remove(address)
    if (hold.closedMs !== null) this.#host.setClosed(address, false)
    this.#host.onChange(address, reason)
    if (!isGone) this.#holders.set(address, { node: this.#host.self, round: 0, untilMs: hold.leaseEndMs })
    return isGone
  }

  /** Sends the requests that are due. All renewals share their datagrams. @returns when the next is due */
  #ask(): number {
    const nowMs = this.#host.clock.nowMs()
    const attempts = [...this.#attempts]
    const isRenewing = attempts.some(([, { askMs, hold }]) => hold !== null && askMs <= nowMs)
    const due = attempts.filter(([, { askMs, hold }]) => askMs <= nowMs || (isRenewing && hold !== null))
    this.#flush()
    for (const [address, { hold }] of due) {
      // A request replaces the last one, so it must cover the lifetime that the address has.
      const seconds = Math.max(this.#seconds, Math.ceil(((hold?.expiresMs ?? nowMs) - nowMs) / 1000))
      this.#claims.push({ address, seconds, heldSinceMs: hold?.sinceMs ?? 0 })
    }
    for (const [, attempt] of due) attempt.askMs = nowMs + RETRY_MS
    this.#flush()
    for (const [address, attempt] of due) this.#tally(address, attempt)
    return this.#claims.length > 0 ? nowMs : Math.min(...[...this.#attempts.values()].map(({ askMs }) => askMs))
  }

  #flush(): void {
    const { clock, self } = this.#host
    while (this.#claims.length > 0) {
      const claims = this.#claims.splice(0, ENTRIES_MAX)
      const round = this.#round = Math.max(this.#round + 1, Math.floor(clock.wallMs()))
      const sentMs = clock.nowMs()
      const bytes = encodeFloating({ kind: 'request', from: self, round, claims })
      for (const peer of this.#host.peers()) this.#host.send(peer, bytes)
      const voters = this.#voters()
      const verdicts = this.#grants.request(sentMs, self, round, claims, voters > 0)
      for (const [n, { address, seconds }] of claims.entries()) {
        if (seconds === 0) continue
        this.#attempts.get(address)?.rounds.set(round, { sentMs, seconds, voters,
          verdicts: new Map([[self, verdicts[n]!]]) })
      }
    }
  }

  #voters(): number {
    return this.#host.hasMajorityRule() ? this.#host.peers().length + 1 : 0
  }

  #reply({ claims: all, from, round }: LeaseRequest): void {
    const { clock, self } = this.#host
    const claims = all.filter(({ address }) => !this.#grants.isOutdated(from, round, address))
    for (const claim of claims) this.#note(from, round, claim)
    this.#flush()
    const voters = this.#voters()
    const verdicts = this.#grants.request(clock.nowMs(), from, round, claims, voters > 0)
    const canHold = (address: string): boolean =>
      clock.nowMs() >= this.#grants.informedMs && this.#host.standing(address) === 'active'
    const results = claims.flatMap(({ address, seconds }, n) =>
      seconds === 0 ? [] : { address, verdict: verdicts[n]!, canHold: canHold(address) }
    )
    for (const { address } of results) {
      const isTaken = this.#attempts.has(address) && this.#grants.of(address)?.node === from
      if (isTaken && voters === 0) this.#giveUp(address, 'another node has taken it meanwhile')
    }
    if (results.length > 0) this.#host.send(from, encodeFloating({ kind: 'reply', from: self, round, voters, results }))
  }

  /** Of two nodes that ask at once, one withdraws. */
  #note(node: string, round: number, { address, heldSinceMs, seconds }: Claim): void {
    const known = this.#holders.get(address)
    if (known?.node === node ? round > known.round : heldSinceMs > 0) {
      const untilMs = this.#host.clock.nowMs() + (heldSinceMs > 0 ? leaseMs(seconds) : 0)
      this.#holders.set(address, { node, round, untilMs })
    }
    const hold = this.#attempts.get(address)?.hold
    if (hold === undefined) return
    // The other node may have announced the address too.
    if (hold !== null && (heldSinceMs > 0 || seconds === 0)) hold.renewals = 1
    const isAhead = heldSinceMs > 0 || precedes(node, this.#host.self, address)
    if (hold === null && seconds > 0 && isAhead) this.#giveUp(address, '')
  }

  #count({ from, results, round: number, voters }: LeaseReply): void {
    for (const { address, canHold, verdict } of results) {
      const attempt = this.#attempts.get(address)
      if (attempt === undefined) continue
      if (attempt.hold !== null && canHold) attempt.hold.successorMs = this.#host.clock.nowMs()
      const round = attempt.rounds.get(number)
      if (round === undefined) continue
      round.verdicts.set(from, verdict)
      // A node may have joined that this one does not know yet.
      round.voters = Math.max(round.voters, voters)
      this.#tally(address, attempt)
    }
  }

  #tally(address: string, attempt: Attempt): void {
    if (attempt.rounds.size === 0 || this.#attempts.get(address) !== attempt) return
    const nowMs = this.#host.clock.nowMs()
    const { hold, rounds } = attempt
    const peers = new Set(this.#host.peers())
    // By then, every request that a forgotten grant could have served has ended.
    const isRenewal = hold !== null && hold.leaseEndMs > nowMs + this.#renewMs
    for (const [number, round] of rounds) {
      const { seconds, sentMs } = round
      const outcome = outcomeOf(round, { self: this.#host.self, peers, isRenewal,
        hasWaited: nowMs >= sentMs + RETRY_MS })
      if (nowMs > sentMs + this.#renewMs) rounds.delete(number)
      else if (outcome === 'granted') {
        rounds.clear()
        const lifetime = Math.min(seconds, this.#seconds)
        // The second request announces the winner to the other nodes, and the one after an extension ends it.
        attempt.askMs = hold === null || seconds > lifetime ? nowMs
          : sentMs + Math.max(this.#renewMs, lifetime * 1000 / 3)
        return this.#hold(address, attempt, sentMs + leaseMs(seconds), lifetime)
      } else if (hold !== null && seconds <= this.#host.seconds && outcome === 'refused') {
        return this.#giveUp(address, 'the other nodes have granted it to another one')
      }
    }
  }

  #newHold(leaseEndMs: number): Hold {
    const sinceMs = Math.floor(this.#host.clock.wallMs())
    return { sinceMs, expiresMs: 0, leaseEndMs, renewals: 0, closedMs: null, successorMs: -Infinity }
  }

  #hold(address: string, attempt: Attempt, leaseEndMs: number, seconds: number): void {
    const { clock } = this.#host
    const isNew = attempt.hold === null
    const hold = attempt.hold ??= this.#newHold(leaseEndMs)
    if (isNew) this.#host.onChange(address, null)
    hold.leaseEndMs = leaseEndMs
    // The daemon can be paused between reading the clock and calling the kernel.
    for (let set = Infinity; (seconds = lifetimeWithin(leaseEndMs - clock.nowMs(), seconds)) < set; set = seconds) {
      if (seconds === 0) return this.#giveUp(address, 'its lease was not renewed in time')
      hold.expiresMs = clock.nowMs() + seconds * 1000
      if (!this.#host.put(address, seconds)) return this.#giveUp(address, 'the kernel has refused it')
    }
    if (hold.renewals < ANNOUNCEMENTS.first || hold.renewals % ANNOUNCEMENTS.every === 0) this.#host.announce(address)
    hold.renewals += 1
  }
}
