// Which node holds each floating address, after PaxosLease (Trencseni, Gazso and Reinhardt).
//
// Safety: at most one host has an address in its kernel. Each node grants an address to one node at a time (grants.ts), and
// a holder needs the grants of a majority, so two leases cannot overlap. The holder counts its lease from the moment when
// it sent the request, which is before any grant started, so no clocks need to agree and a late reply only shortens the
// lease. It gives the address a lifetime that ends within the lease (timings.ts), so the kernel removes the address in time
// whatever happens to the daemon. It returns a lease only after the kernel has removed the address.
//
// A request replaces the sender's last grant. So it always covers the lifetime that the address has, and a pledge that the
// holder still counts, and a request that was overtaken is ignored.
//
// A daemon forgets its usual grants when it stops. For one lease after its start it therefore only renews, and a renewal
// counts only for a holder whose lease is still running: no other node can have had a majority meanwhile. A longer grant
// counts in full only once it is on disk. There are two uses for it. A holder that restarts as planned asks all nodes for
// one, and any other node that restarts leaves one with the holder (pledges.ts).
//
// Liveness: the holder is a node that can serve the address, if there is one. Fitness (fitness.ts) never affects safety. It
// decides only when a holder returns its lease, and in which order the others then ask. No node takes an address from a
// holder, so an address does not move back by itself.
//
// Without a majority rule, it is enough that no node refuses. Each side of a partition then has a holder, and when the
// sides meet, one that has a majority anyway keeps the address, and otherwise the later one.
import { type Alarm, makeAlarm } from '../../base/alarm.ts'
import type { Clock } from '../../base/clock.ts'
import type { FloatingCounters } from './counters.ts'
import type { Fitness, ImpedimentKind } from './fitness.ts'
import { Grants, type LongGrant, type SavedGrants } from './grants.ts'
import { type AddressList, batchesOf, type Claim, type ClaimResult, decodeFloating, encodeFloating, ENTRIES_MAX,
  type FloatingMessage, type LeaseReply, type LeaseRequest, MAJORITY_BONUS_MS } from './message.ts'
import { Pledges } from './pledges.ts'
import { leaseEndOf, type Round } from './round.ts'
import { Successors, withDrain } from './successors.ts'
import { goneAfterMs, leaseMs, lifetimeWithin } from './timings.ts'
import { precedes, turnDelayMs } from './turns.ts'

/**
 * What this node can do with an address:
 * - `active`: take it and keep it
 * - `starting`: only keep it, because its ports are not ready
 * - `drained`: as `active`, but any other node that is as fit comes first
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
  /** Whether the node reads the messages of feature level 8. */
  isCurrent(node: string): boolean
  hasMajorityRule(address: string): boolean
  standing(address: string): Standing
  fitness(address: string): Fitness
  /** The other nodes that seem able to take the address. */
  rivals(address: string): readonly string[]
  send(to: string, bytes: Uint8Array): void
  /** Adds the address or sets its lifetime. Like remove(), it returns whether the kernel has done that. */
  put(address: string, seconds: number): boolean
  remove(address: string): boolean
  announce(address: string): void
  /** While it is closed, the address accepts no new connections. */
  setClosed(address: string, isClosed: boolean, onApplied?: () => void): void
  /** @param reason null: this node has taken the address */
  onChange(address: string, reason: string | null): void
  /** Another node has these addresses of its own on the LANs of floating addresses. */
  onLan(node: string, addresses: readonly string[]): void
}>

/** Between two requests of a node that lacks grants. */
const RETRY_MS = 200
/** The time of a request that no grant makes unnecessary. */
const AT_ONCE = -Infinity
/** Requests in progress finish in this time. A client repeats its SYN after a second, and then reaches the new holder. */
const CLOSING_MS = 500
/** A busy host may take this long to close an address. Only a planned handover waits for that. */
const APPLY_MS = 1000
/** A restarting holder that has been silent for this long has its long lease, or has stopped. */
const STOPPED_MS = 1000
/** Announcements can be lost: they follow the first renewals, and then every sixtieth. */
const ANNOUNCEMENTS = { first: 4, every: 60 } as const

type Hold = {
  /** By the wall clock. */
  readonly sinceMs: number
  /** The end of the address's lifetime, and of the lease. */
  expiresMs: number
  leaseEndMs: number
  renewals: number
  closing: { readonly sinceMs: number; endMs: number } | null
  readonly successors: Successors
  readonly pledges: Pledges
}
/** An address that this node holds or asks for. */
type Attempt = { readonly beganMs: number; readonly rounds: Map<number, Round>; askMs: number; hold: Hold | null }
type Holder = Pick<Claim, 'bestOffer' | 'impediments'> & {
  readonly node: string
  readonly round: number
  readonly untilMs: number
  /** From this time on, it does not need this node's daemon during a planned restart. */
  releasesMs?: number
}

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
  /** Above 0 once this node is about to restart. */
  #restartSeconds = 0
  #round = 0
  #noticeMs = -Infinity
  #isStopped = false

  constructor(host: ElectionHost) {
    this.#host = host
    this.#alarm = makeAlarm(host.clock)
    this.#grants = new Grants({ ...host, nowMs: host.clock.nowMs() })
    this.#seconds = host.seconds
    this.#renewMs = host.seconds * 1000 / 3
  }

  /** Whether each address of this node has the lifetime that extend() asked for. A closed one would stay closed. */
  get isExtended(): boolean {
    const enoughMs = this.#host.clock.nowMs() + this.#seconds * 1000 / 2
    return [...this.#attempts.values()].every(({ hold }) =>
      hold === null || (hold.expiresMs >= enoughMs && hold.closing === null)
    )
  }

  /** Whether each other holder has this node's pledge, or cannot use one. */
  get isPledged(): boolean {
    return [...this.#holders.keys()].every(address => !this.#owesPledge(address))
  }

  /** Whether this node holds the address or asks for it. */
  wants(address: string): boolean {
    return this.#attempts.has(address)
  }

  /** Why the holder cannot fully serve the address, as it has last reported. */
  impedimentsOf(address: string): readonly ImpedimentKind[] {
    const node = this.holderOf(address)
    if (node === this.#host.self) return this.#host.fitness(address).impediments
    return node === null ? [] : this.#holders.get(address)!.impediments ?? []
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
    else this.#holders.set(address, { node: this.#host.self, round: 0, untilMs: nowMs + goneAfterMs(seconds + 1) })
  }

  /** Before a planned restart: asks for this lifetime, pledges it to the other holders, and takes no further address. */
  extend(seconds: number): void {
    this.#restartSeconds = this.#seconds = Math.max(this.#seconds, Math.ceil(seconds))
    this.#noticeMs = -Infinity
    for (const attempt of this.#attempts.values()) attempt.askMs = AT_ONCE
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
    else if (message.kind === 'reply') this.#count(message)
    else if (message.kind === 'notice') this.#heed(message)
    else return this.#host.onLan(from, message.addresses)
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
    nextMs = Math.min(nextMs, this.#ask(), this.#notify(addresses))
    if (nextMs < Infinity) this.#alarm.set(nextMs - clock.nowMs(), () => this.step())
    else this.#alarm.clear()
  }

  /** @returns when it must be called again */
  #decide(address: string, nowMs: number): number {
    const attempt = this.#attempts.get(address)
    const standing = this.#host.standing(address)
    const mayTake = (standing === 'active' || standing === 'drained') && this.#restartSeconds === 0
    if (attempt === undefined)
      return mayTake ? this.#awaitTurn(address, standing, nowMs) : this.#standBy(address, nowMs)
    this.#tally(address, attempt)
    const { beganMs, hold } = attempt
    if (this.#attempts.get(address) !== attempt) return nowMs
    if (hold !== null) return this.#keep(address, attempt, standing, nowMs)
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
    // The last holder has just died or handed the address over. It knew which offer is the best.
    const isLessFit = this.#offer(address, standing) > (holder?.bestOffer ?? 0)
    const turnMs = this.#turns.get(address) ?? nowMs
        + turnDelayMs(self, address, this.#host.rivals(address).filter(node => node !== holder?.node), isLessFit)
    this.#turns.set(address, turnMs)
    if (nowMs < turnMs) return turnMs
    this.#turns.delete(address)
    this.#begin(address, nowMs)
    return nowMs + this.#renewMs
  }

  #offer(address: string, standing: Standing): number {
    return withDrain(this.#host.fitness(address).offer, standing === 'drained')
  }

  #begin(address: string, nowMs: number): Attempt {
    const attempt: Attempt = { beganMs: nowMs, rounds: new Map(), askMs: nowMs, hold: null }
    this.#attempts.set(address, attempt)
    return attempt
  }

  #keep(address: string, attempt: Attempt, standing: Standing, nowMs: number): number {
    const hold = attempt.hold!
    const { isPlanned = false, penalty } = this.#host.fitness(address)
    const own = { penalty, isDrained: standing === 'drained', voters: this.#voters(address) }
    const mustGo = (sinceMs?: number): boolean =>
      standing === 'leaving' || hold.successors.hasBetter(nowMs, own, sinceMs)
    if (mustGo() !== (hold.closing !== null)) {
      const endMs = nowMs + CLOSING_MS + (isPlanned || standing !== 'active' ? APPLY_MS : 0)
      this.#setClosing(address, hold, hold.closing === null ? { sinceMs: nowMs, endMs } : null)
      // The successor may have failed too since its last reply, so it must confirm its offer.
      if (hold.closing !== null && standing !== 'leaving') attempt.askMs = AT_ONCE
    }
    const handOverMs = hold.closing !== null && mustGo(hold.closing.sinceMs) ? hold.closing.endMs : Infinity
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

  #setClosing(address: string, hold: Hold, closing: Hold['closing']): void {
    hold.closing = closing
    this.#host.setClosed(address, closing !== null, () => {
      if (closing === null || this.#isStopped) return
      closing.endMs = Math.min(closing.endMs, this.#host.clock.nowMs() + CLOSING_MS)
      this.#alarm.set(0, () => this.step())
    })
  }

  /** Returns the lease, and lets the other nodes ask first. */
  #giveUp(address: string, reason: string): void {
    const bestOffer = this.#attempts.get(address)!.hold?.successors.bestOffer(this.#host.clock.nowMs()) ?? 0
    if (this.#remove(address, reason)) this.#claims.push({ address, seconds: 0, heldSinceMs: 0, bestOffer })
    this.#turns.set(address, this.#host.clock.nowMs() + 2 * this.#renewMs)
  }

  /** Ends the attempt. @returns whether the address is gone; if not, it expires before its lease does */
  #remove(address: string, reason: string): boolean {
    const { hold } = this.#attempts.get(address)!
    this.#attempts.delete(address)
    if (hold === null) return true
    const isGone = this.#host.remove(address)
    if (hold.closing !== null) this.#host.setClosed(address, false)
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
      this.#claims.push({ address, seconds, heldSinceMs: hold === null ? 0 : this.#seniority(address, hold),
        bestOffer: hold?.successors.bestOffer(nowMs) ?? 0, impediments: this.#host.fitness(address).impediments })
    }
    for (const [, attempt] of due) attempt.askMs = nowMs + RETRY_MS
    this.#flush()
    for (const [address, attempt] of due) this.#tally(address, attempt)
    return this.#claims.length > 0 ? nowMs : Math.min(...[...this.#attempts.values()].map(({ askMs }) => askMs))
  }

  #seniority(address: string, { sinceMs, successors }: Hold): number {
    const { clock } = this.#host
    const hasBonus = !this.#host.hasMajorityRule(address)
      && successors.hasMajority(clock.nowMs(), this.#host.peers().length + 1)
    return sinceMs + (hasBonus ? MAJORITY_BONUS_MS : 0)
  }

  #flush(): void {
    const { clock, self } = this.#host
    while (this.#claims.length > 0) {
      const claims = this.#claims.splice(0, ENTRIES_MAX)
      const round = this.#round = Math.max(this.#round + 1, Math.floor(clock.wallMs()))
      const sentMs = clock.nowMs()
      for (const peer of this.#host.peers()) {
        this.#send(peer, { kind: 'request', from: self, round,
          claims: claims.map(claim => this.#claimFor(peer, claim)) })
      }
      const votes = this.#grants.request(sentMs, self, round, claims, address => this.#host.hasMajorityRule(address))
      for (const [n, { address, seconds }] of claims.entries()) {
        if (seconds === 0) continue
        this.#attempts.get(address)?.rounds.set(round, { sentMs, seconds, voters: this.#voters(address),
          votes: new Map([[self, votes[n]!]]) })
      }
    }
  }

  #claimFor(peer: string, claim: Claim): Claim {
    const pledge = this.#attempts.get(claim.address)?.hold?.pledges.of(peer, this.#host.clock.nowMs())
    if (pledge === undefined) return claim
    return { ...claim, seconds: Math.max(claim.seconds, pledge.seconds), isPledged: pledge.isGranted }
  }

  #send(to: string, message: FloatingMessage, isCurrent = this.#host.isCurrent(to)): void {
    this.#host.send(to, encodeFloating(isCurrent ? { ...message, restartSeconds: this.#restartSeconds } : message))
  }

  #voters(address: string): number {
    return this.#host.hasMajorityRule(address) ? this.#host.peers().length + 1 : 0
  }

  #owesPledge(address: string): boolean {
    const { clock, self } = this.#host
    const { node = self, releasesMs = Infinity, untilMs = 0 } = this.#holders.get(address) ?? {}
    return this.#restartSeconds > 0 && node !== self && clock.nowMs() < Math.min(untilMs, releasesMs)
      && this.#host.isCurrent(node) && this.#host.hasMajorityRule(address)
  }

  /**
   * Asks other nodes for a request: a holder that is owed a pledge, and a node whose saved grant may be obsolete because
   * it has returned the lease while this daemon was away.
   * @returns when the next notice is due
   */
  #notify(addresses: ReadonlySet<string>): number {
    const { clock, self } = this.#host
    const nowMs = clock.nowMs()
    const due = [...addresses].flatMap(address => {
      if (this.#owesPledge(address)) return { address, node: this.#holders.get(address)!.node }
      const { isInherited = false, node = self, untilMs = 0 } = this.#grants.of(address) ?? {}
      return isInherited && node !== self && nowMs < untilMs && this.#host.isCurrent(node) ? { address, node } : []
    })
    if (due.length === 0) return Infinity
    if (nowMs < this.#noticeMs) return this.#noticeMs
    for (const [node, all] of Map.groupBy(due, one => one.node)) {
      for (const batch of batchesOf(all.map(({ address }) => address)))
        this.#send(node, { kind: 'notice', from: self, round: 0, addresses: batch })
    }
    this.#noticeMs = nowMs + (this.#restartSeconds > 0 ? RETRY_MS : this.#renewMs)
    return this.#noticeMs
  }

  #heed({ addresses, from, restartSeconds = 0 }: AddressList): void {
    const nowMs = this.#host.clock.nowMs()
    for (const address of addresses) {
      const attempt = this.#attempts.get(address)
      if (attempt === undefined) {
        if (this.holderOf(address) !== this.#host.self) this.#claims.push({ address, seconds: 0, heldSinceMs: 0 })
        continue
      }
      attempt.askMs = AT_ONCE
      if (restartSeconds > 0) attempt.hold?.pledges.want(from, restartSeconds, this.#round + 1, nowMs)
    }
    this.#flush()
  }

  #reply({ claims: all, from, restartSeconds, round }: LeaseRequest): void {
    const { clock, self } = this.#host
    const claims = all.filter(({ address }) => !this.#grants.isOutdated(from, round, address))
    for (const claim of claims) this.#note(from, round, claim)
    this.#flush()
    const nowMs = clock.nowMs()
    const votes = this.#grants.request(nowMs, from, round, claims, address => this.#host.hasMajorityRule(address))
    const isCurrent = restartSeconds !== undefined
    const results = claims.flatMap(({ address, isPledged = false, seconds }, n): ClaimResult[] => {
      const holder = this.#holders.get(address)
      if (holder?.node === from && holder.round === round) {
        // A holder that restarts too repeats its requests until its lease is extended.
        if (isPledged) holder.releasesMs = nowMs
        else if (isCurrent && restartSeconds > 0) holder.releasesMs = nowMs + STOPPED_MS
      }
      return seconds === 0 ? [] : [{ address, ...votes[n]!, ...this.#candidacy(address, isCurrent) }]
    })
    for (const [voters, group] of Map.groupBy(results, ({ address }) => this.#voters(address))) {
      for (const { address } of voters === 0 ? group : []) {
        const isTaken = this.#attempts.has(address) && this.#grants.of(address)?.node === from
        if (isTaken) this.#giveUp(address, 'another node has taken it meanwhile')
      }
      this.#send(from, { kind: 'reply', from: self, round, voters, results: group }, isCurrent)
    }
  }

  /** @param hasOffer an older holder reads no offer, and so must not hand the address to a drained node */
  #candidacy(address: string, hasOffer: boolean): Pick<ClaimResult, 'canHold' | 'offer'> {
    const standing = this.#host.standing(address)
    const isReady = this.#host.clock.nowMs() >= this.#grants.informedMs && this.#restartSeconds === 0
    return { canHold: isReady && (standing === 'active' || (standing === 'drained' && hasOffer)),
      offer: this.#offer(address, standing) }
  }

  /** Of two nodes that ask at once, one withdraws. */
  #note(node: string, round: number, { address, bestOffer = 0, heldSinceMs, impediments = [], seconds }: Claim): void {
    const known = this.#holders.get(address)
    if (known?.node === node ? round > known.round : heldSinceMs > 0) {
      const untilMs = this.#host.clock.nowMs() + (heldSinceMs > 0 ? leaseMs(seconds) : 0)
      this.#holders.set(address, { node, round, untilMs, bestOffer, impediments })
    }
    const hold = this.#attempts.get(address)?.hold
    if (hold === undefined) return
    // The other node may have announced the address too.
    if (hold !== null && (heldSinceMs > 0 || seconds === 0)) hold.renewals = 1
    const isAhead = heldSinceMs > 0 || precedes(node, this.#host.self, address)
    if (hold === null && seconds > 0 && isAhead) this.#giveUp(address, '')
  }

  #count({ from, restartSeconds = 0, results, round: number, voters }: LeaseReply): void {
    const nowMs = this.#host.clock.nowMs()
    const isRestarting = restartSeconds > 0
    for (const result of results) {
      const { address, isUnsaved = false, verdict } = result
      const attempt = this.#attempts.get(address)
      if (attempt === undefined) continue
      const { hold } = attempt
      hold?.successors.note(from, { ...result, atMs: nowMs, canVote: verdict === 'granted' && !isRestarting })
      const isSavedGrant = verdict !== 'refused' && !isUnsaved
      if (hold?.pledges.hear(from, number, { isRestarting, isSavedGrant }) === true) attempt.askMs = AT_ONCE
      const round = attempt.rounds.get(number)
      if (round === undefined) continue
      round.votes.set(from, result)
      // A node may have joined that this one does not know yet.
      round.voters = Math.max(round.voters, voters)
      this.#tally(address, attempt)
    }
  }

  #tally(address: string, attempt: Attempt): void {
    if (attempt.rounds.size === 0 || this.#attempts.get(address) !== attempt) return
    const { clock, seconds: usualSeconds, self } = this.#host
    const nowMs = clock.nowMs()
    const { hold, rounds } = attempt
    const peers = new Set(this.#host.peers())
    // By then, every request that a forgotten grant could have served has ended.
    const isRenewal = hold !== null && hold.leaseEndMs > nowMs + this.#renewMs
    for (const [number, round] of rounds) {
      const { seconds, sentMs } = round
      const endMs = leaseEndOf(round, hold?.pledges.ends ?? new Map(), usualSeconds,
        { self, peers, isRenewal, hasWaited: nowMs >= sentMs + RETRY_MS })
      if (nowMs > sentMs + this.#renewMs) rounds.delete(number)
      else if (typeof endMs === 'number') {
        if (hold !== null && this.#restartSeconds > 0 && endMs < hold.leaseEndMs) continue
        rounds.clear()
        const lifetime = Math.min(seconds, this.#seconds)
        // The second request announces the winner to the other nodes, and the one after an extension ends it.
        if (hold === null || seconds > lifetime) attempt.askMs = nowMs
        else if (attempt.askMs !== AT_ONCE && endMs === sentMs + leaseMs(seconds))
          attempt.askMs = sentMs + Math.max(this.#renewMs, lifetime * 1000 / 3)
        return this.#hold(address, attempt, endMs, lifetime)
      } else if (hold !== null && seconds <= usualSeconds && endMs === 'refused') {
        return this.#giveUp(address, 'the other nodes have granted it to another one')
      }
    }
  }

  #newHold(leaseEndMs: number): Hold {
    const sinceMs = Math.floor(this.#host.clock.wallMs())
    return { sinceMs, expiresMs: 0, leaseEndMs, renewals: 0, closing: null,
      successors: new Successors(2 * this.#renewMs), pledges: new Pledges() }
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
