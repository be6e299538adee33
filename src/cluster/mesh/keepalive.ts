// Keepalives on the gossip port. Each member sends a small message to others several times a second. Who is
// not heard for most of a second is in doubt: traffic should go elsewhere, but nobody is dead by
// this, for that is decided by SWIM, which takes longer and asks others too. Each message says what
// was last heard from the other side, so a loss in one direction is seen at both ends.
//
// In a large cluster everybody exchanges them only with its neighbours in the order of
// names. The first few that listen to a silent member report it to those that do not listen to it; two such reports
// count like own silence.
//
// Waking an idle process costs much more than handling a message. So members bring their rounds into step, and each
// then sends and receives all keepalives of an interval in one burst.
import { zeroCounters } from '../swim/context.ts'
import {
  decodeKeepAlive, encodeBeat, encodeDoubts, type Beat, type Doubts,
} from './keepalive-message.ts'
import {
  doubtOf, hearBeat, KEEP_ALIVE_TIMINGS, makeKeepAlivePeer, measureRoundTrip, neighbours,
  type DoubtReason, type KeepAliveTimings, type KeepAlivePeer,
} from './keepalive-peer.ts'

const KEEP_ALIVE_COUNTERS = [
  'beatsOut', 'beatsIn', 'beatsLost', 'doubtsOut', 'doubtsIn', 'replays', 'malformed', 'strangers',
  'stalls',
] as const
type KeepAliveCounters = Record<(typeof KEEP_ALIVE_COUNTERS)[number], number>

export type KeepAliveEffect =
  | Readonly<{ type: 'send'; to: string; octets: Uint8Array }>
  | Readonly<{ type: 'heard'; name: string }>
  /** `reason` null: no doubt any more, or no member. */
  | Readonly<{ type: 'doubt'; name: string; reason: DoubtReason | null; silentMs: number }>

/** What keepalives show of one member. */
export type KeepAliveState = Readonly<{
  doubt: DoubtReason | null
  /** Since something was heard; Infinity for never. */
  silentMs: number
  /** Smoothed; null until it was measured. */
  roundTripMs: number | null
  /** We listen to it, and so notice when it is silent. */
  isNear: boolean
  /** Since when it has been heard without a pause; -Infinity when there was none. */
  steadySinceMs: number
}>

type KeepAliveOptions = Readonly<{
  name: string
  /** Seconds of the boot: a message of an earlier one is a replay. */
  epoch: number
  nowMs: number
  timings?: KeepAliveTimings
  /** See lag.ts. Default: never. */
  isLagging?: (nowMs: number) => boolean
}>

/** Own messages whose times are kept, for round trips. */
const SENT_KEPT = 32
/** Silence of so many times the time for a doubt is a pause: single messages get lost. */
const PAUSE_TIMES = 2
/** Doubts that last are said again after so many rounds. */
const ROUNDS_PER_WORD = 3
/** Of the members that listen to a silent one, so many report it: twice as many as are needed. */
const REPORTERS = 4
/** How far a round may move toward that of the pacer. Three such intervals are still too short for a doubt. */
const SLEW_MS = 5
/** How long a lost keepalive shows that datagrams may be lost. */
export const LOSS_MEMORY_MS = 60_000

export class KeepAlive {
  readonly counters: KeepAliveCounters = zeroCounters(KEEP_ALIVE_COUNTERS)
  readonly #name: string
  #epoch: number
  readonly #timings: KeepAliveTimings
  readonly #isLagging: (nowMs: number) => boolean
  readonly #peers = new Map<string, KeepAlivePeer>()
  readonly #sentMs = new Float64Array(SENT_KEPT)
  /** The last of our messages, and of our words on others. */
  #counter = 0
  #word = 0
  #lossMs = -Infinity
  #doubts = 0
  #lastRoundMs = -Infinity
  #nextRoundMs: number
  /** The peer whose rounds this member follows. It has a lower name, so there are no cycles. */
  #pacer: string | undefined
  /** The peers in the order of names, starting after this member. It listens to the last of them. */
  #ring: readonly KeepAlivePeer[] = []
  /** Rounds and messages visit only these peers, so that their cost does not depend on the size of the cluster. */
  #listenedTo: readonly KeepAlivePeer[] = []
  #sentTo: readonly KeepAlivePeer[] = []
  /** Those that are in doubt, or have been reported. */
  readonly #questioned = new Set<KeepAlivePeer>()
  #effects: KeepAliveEffect[] = []

  constructor({ epoch, isLagging = () => false, name, nowMs, timings }: KeepAliveOptions) {
    this.#name = name
    this.#epoch = epoch
    this.#timings = timings ?? KEEP_ALIVE_TIMINGS
    this.#isLagging = isLagging
    this.#nextRoundMs = nowMs
  }

  /** @param names members that are not gone and understand this, without ourselves */
  setPeers(nowMs: number, names: readonly string[]): KeepAliveEffect[] {
    return this.#do(() => {
      const known = new Set(names)
      for (const peer of this.#peers.values()) if (!known.has(peer.name)) this.#drop(nowMs, peer)
      const { listenedTo, ring, sentTo } = neighbours(this.#name, names, this.#timings.peersMax)
      this.#pacer = [...listenedTo].filter(name => name < this.#name).sort()[0]
      for (const name of names) {
        const peer = this.#peers.get(name) ?? makeKeepAlivePeer(name)
        this.#peers.set(name, peer)
        const isSentTo = sentTo.has(name)
        if (peer.isSentTo !== isSentTo) {
          peer.isEnding = !isSentTo
          peer.sentSinceMs = isSentTo ? nowMs : Infinity
        }
        peer.isSentTo = isSentTo
        peer.isListenedTo = listenedTo.has(name)
      }
      this.#ring = ring.map(name => this.#peers.get(name)!)
      const peers = [...this.#peers.values()]
      this.#listenedTo = peers.filter(peer => peer.isListenedTo)
      this.#sentTo = peers.filter(peer => peer.isSentTo || peer.isEnding)
    })
  }

  /** Peers that heard a later boot take the keepalives of this one for replays until its epoch is higher. */
  raiseEpoch(nowMs: number, epoch: number): void {
    this.#epoch = epoch
    // No peer has heard this epoch yet, which does not make it deaf.
    for (const peer of this.#peers.values()) if (peer.isSentTo) peer.sentSinceMs = nowMs
  }

  /** @param from who sent it, by the address that it came from */
  receive(nowMs: number, from: string, octets: Uint8Array): KeepAliveEffect[] {
    return this.#do(() => {
      this.#noticeStall(nowMs)
      const peer = this.#peers.get(from)
      const message = decodeKeepAlive(octets)
      if (message === null) return void (this.counters.malformed += 1)
      if (peer === undefined) return void (this.counters.strangers += 1)
      const window = message.kind === 'beat' ? peer.beats : peer.words
      if (!window.accept(message.epoch, message.counter)) return void (this.counters.replays += 1)
      if (message.kind === 'beat') this.#hear(nowMs, peer, message)
      else this.#takeWord(nowMs, peer, message)
    })
  }

  tick(nowMs: number): KeepAliveEffect[] {
    return this.#do(() => {
      this.#noticeStall(nowMs)
      const isRound = nowMs >= this.#nextRoundMs
      if (isRound) {
        this.#lastRoundMs = nowMs
        this.#nextRoundMs = nowMs + this.#timings.intervalMs
      }
      let isNew = false
      for (const peer of new Set([...this.#listenedTo, ...this.#questioned])) {
        if (this.#judge(nowMs, peer) && peer.doubt === 'silent') isNew = true
      }
      // The silence may be this member's own backlog, so it adds no messages for it.
      if (this.#isLagging(nowMs)) return isRound ? this.#round(nowMs) : undefined
      // A peer that still hears this member learns at once that it is not heard.
      if (isRound || isNew) this.#round(nowMs)
      if (isNew || (isRound && this.#counter % ROUNDS_PER_WORD === 0)) this.#tellDoubts()
    })
  }

  get lastRoundMs(): number {
    return this.#lastRoundMs
  }

  /** No keepalive has been lost lately, and no peer is in doubt. */
  isLossless(nowMs: number): boolean {
    return nowMs > this.#lossMs + LOSS_MEMORY_MS && this.#doubts === 0
  }

  /** When the next tick is due. */
  nextMs(): number {
    let nextMs = this.#nextRoundMs
    for (const peer of this.#listenedTo) {
      if (peer.heardMs === -Infinity || peer.doubt !== null) continue
      nextMs = Math.min(nextMs, peer.heardMs + this.#timings.doubtfulAfterMs)
    }
    return nextMs
  }

  stateOf(nowMs: number, name: string): KeepAliveState | undefined {
    const peer = this.#peers.get(name)
    if (peer === undefined) return undefined
    const { doubt, heardMs, isListenedTo: isNear, roundTripMs, steadySinceMs } = peer
    return { doubt, silentMs: nowMs - heardMs, roundTripMs, isNear, steadySinceMs }
  }

  #do(work: () => void): KeepAliveEffect[] {
    this.#effects = []
    work()
    return this.#effects
  }

  /** Who is no member is not in doubt: that would be left over when it comes back. */
  #drop(nowMs: number, peer: KeepAlivePeer): void {
    this.#peers.delete(peer.name)
    this.#questioned.delete(peer)
    if (peer.doubt === null) return
    this.#doubts -= 1
    const silentMs = nowMs - peer.heardMs
    this.#effects.push({ type: 'doubt', name: peer.name, reason: null, silentMs })
  }

  #round(nowMs: number): void {
    this.#counter += 1
    this.#sentMs[this.#counter % SENT_KEPT] = nowMs
    for (const peer of this.#sentTo) {
      if (peer.isSentTo || peer.isEnding) this.#beat(nowMs, peer)
      peer.isEnding = false
    }
  }

  #beat(nowMs: number, peer: KeepAlivePeer): void {
    const octets = encodeBeat({
      kind: 'beat', epoch: this.#epoch, counter: this.#counter, heardEpoch: peer.heardEpoch,
      heardCounter: peer.heardCounter, heardAgoMs: nowMs - peer.heardMs, isLast: peer.isEnding,
    })
    this.counters.beatsOut += 1
    this.#effects.push({ type: 'send', to: peer.name, octets })
  }

  #hear(nowMs: number, peer: KeepAlivePeer, beat: Beat): void {
    this.counters.beatsIn += 1
    const isPaused = peer.heardMs > -Infinity && nowMs - peer.heardMs > this.#pauseMs
    if (isPaused) peer.steadySinceMs = nowMs
    const lost = hearBeat(peer, nowMs, beat, this.#epoch)
    this.counters.beatsLost += lost
    if (lost > 0) this.#lossMs = nowMs
    const isRecent = beat.heardEpoch === this.#epoch && beat.heardCounter > 0
      && this.#counter - beat.heardCounter < SENT_KEPT
    if (isRecent) {
      measureRoundTrip(peer, nowMs - this.#sentMs[beat.heardCounter % SENT_KEPT]!)
    }
    this.#effects.push({ type: 'heard', name: peer.name })
    this.#judge(nowMs, peer)
    if (peer.name === this.#pacer) this.#keepStep(nowMs)
  }

  #keepStep(nowMs: number): void {
    if (nowMs >= this.#nextRoundMs) return
    const { intervalMs } = this.#timings
    const sinceMs = nowMs - this.#lastRoundMs
    const dueMs = this.#lastRoundMs + intervalMs
    this.#nextRoundMs = sinceMs < intervalMs / 2 ? dueMs + Math.min(sinceMs, SLEW_MS) : Math.max(nowMs, dueMs - SLEW_MS)
  }

  #takeWord(nowMs: number, peer: KeepAlivePeer, { names }: Doubts): void {
    this.counters.doubtsIn += 1
    const doubted = new Set(names)
    for (const other of new Set([...names.flatMap(name => this.#peers.get(name) ?? []), ...this.#questioned])) {
      if (doubted.has(other.name)) other.witnesses.set(peer.name, nowMs)
      else other.witnesses.delete(peer.name)
      this.#judge(nowMs, other)
    }
  }

  get #pauseMs(): number {
    return PAUSE_TIMES * this.#timings.doubtfulAfterMs
  }

  /** True when the answer has changed. */
  #judge(nowMs: number, peer: KeepAlivePeer): boolean {
    const reason = doubtOf(peer, nowMs, this.#timings)
    if (reason === null && peer.witnesses.size === 0) this.#questioned.delete(peer)
    else this.#questioned.add(peer)
    if (reason === peer.doubt) return false
    this.#doubts += Number(reason !== null) - Number(peer.doubt !== null)
    peer.doubt = reason
    const silentMs = nowMs - peer.heardMs
    this.#effects.push({ type: 'doubt', name: peer.name, reason, silentMs })
    return true
  }

  /** For those who do not listen themselves: where all listen to all, nobody needs it. */
  #tellDoubts(): void {
    const { peersMax } = this.#timings
    const ring = this.#ring
    if (ring.length <= peersMax) return
    const names: string[] = []
    let farthest = 0
    // Going back from this member, each peer that is not silent is a reporter of those before it.
    for (let back = 1, reporters = 0; back <= peersMax && reporters < REPORTERS; back += 1) {
      const peer = ring.at(-back)!
      if (peer.doubt === 'silent') {
        names.push(peer.name)
        farthest = back
      } else reporters += 1
    }
    if (names.length === 0) return
    this.#word += 1
    const octets = encodeDoubts({ kind: 'doubts', epoch: this.#epoch, counter: this.#word, names })
    // The next peers listen to all of those themselves.
    for (const peer of ring.slice(peersMax - farthest)) {
      this.counters.doubtsOut += 1
      this.#effects.push({ type: 'send', to: peer.name, octets })
    }
  }

  /** Who did not run for a while cannot say that others were silent, and was silent itself. */
  #noticeStall(nowMs: number): void {
    const lateMs = nowMs - this.nextMs()
    if (lateMs <= this.#timings.stallMs) return
    this.counters.stalls += 1
    this.#nextRoundMs = nowMs
    for (const peer of this.#peers.values()) {
      peer.heardMs = Math.min(nowMs, peer.heardMs + lateMs)
      if (lateMs > this.#pauseMs) peer.steadySinceMs = nowMs
      if (peer.isSentTo) peer.sentSinceMs = nowMs
    }
  }
}
