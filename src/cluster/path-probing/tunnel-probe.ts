// Finds out whether VXLAN datagrams get through between this node and each peer, in each direction. It is a pure state
// machine: it takes received messages, and returns what to send.
//
// A probe travels through the tunnel, to the VXLAN port, and its receiver acknowledges it by gossip. Without an
// acknowledgment, the peer is asked by gossip. The path counts as closed only if the peer responds there that nothing
// has arrived; the path to a completely silent peer is unknown.
//
// A busy peer responds after the round has ended. Its acknowledgment still counts: if it started another round instead,
// the probes would keep the cluster too busy to ever respond in time.
//
// An open path is rarely probed except on request, so that a capture of port 4789 shows the frames of tasks.
import { Agenda } from '../../base/agenda.ts'
import { pick, type Random32 } from '../../base/prng.ts'
import { zeroCounters } from '../swim/context.ts'
import {
  encodeTunnel, type TunnelSign, type TunnelWay, type TunnelWord,
} from './tunnel-message.ts'
import { hearProbe, isAmong, makeProbedTunnel, type ProbedTunnel, toldOf } from './probed-tunnel.ts'

/** The most tunnels that are probed; further ones stay unknown. */
export const TUNNELS_MAX = 4096

/** `refused` counts probes that were duplicates, were for another node, or came from an unknown node. */
export const TUNNEL_COUNTERS = ['probesOut', 'probesIn', 'refused'] as const

export type TunnelTimings = Readonly<{
  /** How often a peer with an open path is probed. */
  openEveryMs: number
  /** The minimum interval for any other peer. */
  peerEveryMs: number
  /** The minimum interval between the rounds of two different peers. */
  everyMs: number
  /**
   * When a path opens or closes, all peers are probed at this spacing. That repeats after `hurryMs` at the earliest.
   */
  hurryEveryMs: number
  hurryMs: number
  /** An unacknowledged probe is repeated after `tryMs`, up to `tries` times. */
  tryMs: number
  tries: number
}>

export const TUNNEL_TIMINGS: TunnelTimings = Object.freeze({
  openEveryMs: 900_000, peerEveryMs: 3000, everyMs: 1000, hurryEveryMs: 100, hurryMs: 10_000, tryMs: 300, tries: 6,
})

/** The spacing of the first probes to new peers. */
const NEW_EVERY_MS = 20
/** The minimum interval between rounds that a peer requests. */
const CALLED_EVERY_MS = 500
/** For how long after the last probe an acknowledgment counts. */
const LATE_MS = 60_000
/** Intervals vary by a tenth, so that nodes do not synchronize. */
const SPREAD = 0.1

export type TunnelView = Readonly<{
  name: string
  /** From this node to that one, and back. */
  out: TunnelWay
  in: TunnelWay
  /** The source address that the peer sees on this node's datagrams, and the reverse; empty if unknown. */
  seenFrom: string
  heardFrom: string
}>

export type TunnelEffect =
  /** Through the tunnel. */
  | Readonly<{ type: 'probe'; to: string; octets: Uint8Array; number: number }>
  /** By gossip. */
  | Readonly<{ type: 'word'; to: string; octets: Uint8Array }>
  /**
   * Call `say()` once the packet workers have sent and read everything that is pending now, so that a busy machine is
   * not mistaken for a closed port.
   */
  | Readonly<{ type: 'turn'; to: string; purpose: 'question' | 'answer'; about: number }>
  /** A path has opened or closed, or datagrams come from another address. */
  | Readonly<{ type: 'change'; name: string; direction: 'out' | 'in'; way: TunnelWay }>

type TunnelProbeOptions = Readonly<{
  name: string
  /** The boot epoch, which can rise while the node runs. */
  epoch: () => number
  random: Random32
  timings?: TunnelTimings
}>

export class TunnelProbe {
  readonly counts: Record<typeof TUNNEL_COUNTERS[number], number> = zeroCounters(TUNNEL_COUNTERS)
  readonly #options: TunnelProbeOptions
  readonly #timings: TunnelTimings
  readonly #peers = new Map<string, ProbedTunnel>()
  /** So that no step visits all peers: when their rounds are due, those in a round, and those with a closed path. */
  readonly #due = new Agenda()
  readonly #inRound = new Set<ProbedTunnel>()
  readonly #closed = new Set<ProbedTunnel>()
  #hurryUntilMs = -Infinity
  /** When the last scheduled round is due, for open and for closed paths. */
  readonly #lastMs = { open: -Infinity, closed: -Infinity }
  #effects: TunnelEffect[] = []

  constructor(options: TunnelProbeOptions) {
    this.#options = options
    this.#timings = options.timings ?? TUNNEL_TIMINGS
  }

  /** @param names the current peers; the state of any others is forgotten */
  setPeers(nowMs: number, names: readonly string[]): TunnelEffect[] {
    return this.#do(nowMs, () => {
      const known = new Set(names.slice(0, TUNNELS_MAX))
      for (const [name, peer] of this.#peers) {
        if (known.has(name)) continue
        this.#peers.delete(name)
        this.#inRound.delete(peer)
        this.#closed.delete(peer)
      }
      let dueMs = nowMs
      for (const name of known) {
        if (this.#peers.has(name)) continue
        this.#peers.set(name, makeProbedTunnel(name, dueMs, this.counts.probesOut))
        this.#due.markAt(name, dueMs)
        dueMs += NEW_EVERY_MS
      }
    })
  }

  /** That node, or this one, has another address now. */
  moved(nowMs: number, name: string): TunnelEffect[] {
    return this.#do(nowMs, () => {
      const peer = this.#peers.get(name)
      if (peer === undefined) return
      peer.moved = peer.number
      peer.awaited = peer.number + 1
      peer.heard.from = ''
      this.#inRound.delete(peer)
      this.#makeDue(nowMs, peer)
    })
  }

  tick(nowMs: number): TunnelEffect[] {
    return this.#do(nowMs, () => {})
  }

  /** Probes now, in both directions, the paths that were not checked since `sinceMs`: those of `name`, or all. */
  look(nowMs: number, sinceMs: number, name?: string): TunnelEffect[] {
    return this.#do(nowMs, () => {
      for (const peer of this.#select(name)) {
        if (peer.foundMs < sinceMs) this.#makeDue(nowMs, peer)
        if (peer.isKnown && peer.heardMs < sinceMs) this.#say(peer, 'call')
      }
    })
  }

  /** Whether every peer that supports probes has a result from after `sinceMs`. */
  isFound(sinceMs: number, name?: string): boolean {
    return this.#select(name).every(peer => !peer.isKnown
      || (peer.foundMs >= sinceMs && (peer.heardMs >= sinceMs || peer.in === 'closed')))
  }

  /** Handles decrypted probes that arrived through the tunnel, each with its source address. */
  arrived(nowMs: number, probes: readonly Readonly<{ sign: TunnelSign; source: string }>[],
  ): TunnelEffect[] {
    return this.#do(nowMs, () => {
      const heard = new Set<ProbedTunnel>()
      for (const { sign, source } of probes) {
        const peer = this.#peers.get(sign.from)
        const fromBefore = peer?.heard.from
        if (peer !== undefined && sign.to === this.#options.name
          && hearProbe(peer.heard, sign.epoch, sign.number, source)) {
          this.counts.probesIn += 1
          heard.add(peer)
          if (source !== fromBefore) this.#tellChange(peer, 'in')
        } else this.counts.refused += 1
      }
      for (const peer of heard) {
        peer.heardMs = nowMs
        this.#became(nowMs, peer, 'in', 'open')
        this.#say(peer, 'news')
      }
    })
  }

  /** @param from the peer that sent this report by gossip */
  spoken(nowMs: number, from: string, word: TunnelWord): TunnelEffect[] {
    return this.#do(nowMs, () => {
      const peer = this.#peers.get(from)
      if (peer === undefined) return
      if (peer.told.from !== word.heardFrom) this.#tellChange(peer, 'out')
      peer.told = toldOf(word)
      if (!peer.isKnown) {
        peer.isKnown = true
        this.#inRound.delete(peer)
        peer.dueMs = Math.max(nowMs, peer.probedMs + this.#timings.peerEveryMs)
        this.#due.markAt(from, peer.dueMs)
      }
      // The peer may have sent this before it learned that one of its probes has just arrived here.
      const isLate = word.way !== 'open' && nowMs - peer.heardMs < this.#timings.tryMs
      if (!isLate) this.#became(nowMs, peer, 'in', word.way)
      if (word.purpose === 'question') {
        this.#effects.push({ type: 'turn', to: from, purpose: 'answer', about: word.about })
      }
      if (word.purpose === 'answer') peer.answered = Math.max(peer.answered, word.about)
      if (word.purpose === 'call' && nowMs - peer.foundMs >= CALLED_EVERY_MS) this.#makeDue(nowMs, peer)
      const isAwaited = this.#inRound.has(peer) || isUnanswered(nowMs, peer)
      if (isAwaited && this.#isAcknowledged(peer)) this.#end(nowMs, peer, 'open')
    })
  }

  /** Reports to a peer which of its probes have arrived. A question also requests the peer's own report. */
  say(nowMs: number, to: string, purpose: 'question' | 'answer', about: number): TunnelEffect[] {
    return this.#do(nowMs, () => {
      const peer = this.#peers.get(to)
      if (peer !== undefined) this.#say(peer, purpose, about)
    })
  }

  /** Creates an extra probe, outside any round. Returns null if the peer does not support probes. */
  sign(to: string): Readonly<{ octets: Uint8Array; number: number }> | null {
    const peer = this.#peers.get(to)
    return peer?.isKnown === true ? { octets: this.#sign(peer), number: peer.number } : null
  }

  /** Whether the peer has acknowledged the probe with this number. */
  hasHeard(name: string, number: number): boolean {
    const peer = this.#peers.get(name)
    return peer !== undefined && isAmong(peer.told, this.#options.epoch(), number)
  }

  /** The newest probe that the peer has reported on. */
  answered(name: string): number {
    return this.#peers.get(name)?.answered ?? 0
  }

  /** When `tick` is due. */
  nextMs(): number {
    let nextMs = this.#peers.size === 0 ? Infinity : this.#due.nextMs
    for (const { triedMs } of this.#inRound) nextMs = Math.min(nextMs, triedMs + this.#timings.tryMs)
    return nextMs
  }

  view(name: string): TunnelView | null {
    const peer = this.#peers.get(name)
    return peer === undefined ? null : viewOf(peer)
  }

  #do(nowMs: number, work: () => void): TunnelEffect[] {
    this.#effects = []
    work()
    for (const peer of this.#inRound) if (peer.triedMs + this.#timings.tryMs <= nowMs) this.#goOn(nowMs, peer)
    for (const name of this.#due.take(nowMs)) {
      const peer = this.#peers.get(name)
      if (peer === undefined || this.#inRound.has(peer)) continue
      if (peer.dueMs <= nowMs) this.#begin(nowMs, peer)
      else this.#due.markAt(name, peer.dueMs)
    }
    return this.#effects
  }

  /** The peer with this name, or all. */
  #select(name: string | undefined): ProbedTunnel[] {
    if (name === undefined) return [...this.#peers.values()]
    const peer = this.#peers.get(name)
    return peer === undefined ? [] : [peer]
  }

  #makeDue(nowMs: number, peer: ProbedTunnel): void {
    peer.dueMs = nowMs
    this.#due.mark(peer.name)
  }

  #begin(nowMs: number, peer: ProbedTunnel): void {
    this.#inRound.add(peer)
    peer.tries = 0
    peer.first = peer.number + 1
    if (!isUnanswered(nowMs, peer)) peer.awaited = peer.first
    this.#try(nowMs, peer)
    if (peer.isKnown && nowMs < this.#hurryUntilMs) this.#say(peer, 'call')
  }

  #try(nowMs: number, peer: ProbedTunnel): void {
    peer.tries += 1
    peer.triedMs = nowMs
    // A node without probe support would count probes as errors, so it is first asked by gossip.
    if (peer.isKnown) {
      peer.probedMs = nowMs
      this.#effects.push({ type: 'probe', to: peer.name, octets: this.#sign(peer), number: peer.number })
    }
    if (peer.isKnown && peer.out !== 'closed' && peer.tries === 1) return
    this.#effects.push({ type: 'turn', to: peer.name, purpose: 'question', about: peer.number })
  }

  /** Continues a round whose last attempt was not acknowledged. */
  #goOn(nowMs: number, peer: ProbedTunnel): void {
    if (!peer.isKnown) return this.#end(nowMs, peer, 'unknown')
    const isDenied = peer.answered >= peer.first
    const isOver = peer.tries >= this.#timings.tries || (isDenied && peer.out === 'closed')
    if (!isOver) return this.#try(nowMs, peer)
    // A peer that no longer responds at all may have been downgraded to an older release.
    peer.isKnown = isDenied
    this.#end(nowMs, peer, isDenied ? 'closed' : 'unknown')
  }

  #end(nowMs: number, peer: ProbedTunnel, way: TunnelWay): void {
    const isNew = way !== peer.out
    this.#inRound.delete(peer)
    peer.foundMs = nowMs
    this.#became(nowMs, peer, 'out', way)
    // Earlier probes prove nothing about a peer that may now run an older release.
    if (way === 'unknown') this.#became(nowMs, peer, 'in', way)
    peer.dueMs = this.#nextTurnMs(nowMs, way)
    this.#due.markAt(peer.name, peer.dueMs)
    if (isNew && peer.isKnown) this.#say(peer, 'news')
  }

  #became(nowMs: number, peer: ProbedTunnel, direction: 'out' | 'in', way: TunnelWay): void {
    const before = peer[direction]
    if (before === way) return
    peer[direction] = way
    if (peer.out === 'closed') this.#closed.add(peer)
    else this.#closed.delete(peer)
    this.#tellChange(peer, direction)
    if (way === 'closed' || before === 'closed') this.#hurry(nowMs)
  }

  #tellChange(peer: ProbedTunnel, direction: 'out' | 'in'): void {
    this.#effects.push({ type: 'change', name: peer.name, direction, way: peer[direction] })
  }

  /** Whatever opens or closes one path often affects others too, so probe them soon. */
  #hurry(nowMs: number): void {
    const { hurryEveryMs, hurryMs } = this.#timings
    if (nowMs < this.#hurryUntilMs) return
    this.#hurryUntilMs = nowMs + hurryMs
    let soonMs = nowMs
    for (const peer of this.#peers.values()) {
      soonMs += hurryEveryMs
      peer.dueMs = Math.min(peer.dueMs, soonMs)
      if (!this.#inRound.has(peer)) this.#due.markAt(peer.name, peer.dueMs)
    }
    this.#lastMs.open = soonMs
  }

  /** Schedules a peer after all others in the same state, and no sooner than its minimum interval. */
  #nextTurnMs(nowMs: number, way: TunnelWay): number {
    const { everyMs, hurryEveryMs, openEveryMs, peerEveryMs } = this.#timings
    const kind = way === 'closed' ? 'closed' : 'open'
    const count = kind === 'closed' ? this.#closed.size : this.#peers.size - this.#closed.size
    const stepMs = kind === 'open' && nowMs < this.#hurryUntilMs ? hurryEveryMs : everyMs
    const part = pick(this.#options.random, 2001) / 1000 - 1
    const soonestMs = nowMs + (way === 'open' ? openEveryMs : peerEveryMs) * (1 + SPREAD * part)
    // A peer that was probed out of turn leaves a gap, so keep the queue no longer than it needs to be.
    const lastMs = Math.min(this.#lastMs[kind] + stepMs, nowMs + count * stepMs)
    this.#lastMs[kind] = Math.max(soonestMs, lastMs)
    return this.#lastMs[kind]
  }

  #sign(peer: ProbedTunnel): Uint8Array {
    const { epoch, name: from } = this.#options
    peer.number += 1
    this.counts.probesOut += 1
    return encodeTunnel({ kind: 'probe', from, to: peer.name, epoch: epoch(), number: peer.number })
  }

  #say({ heard, name: to, out: way }: ProbedTunnel, purpose: TunnelWord['purpose'],
    about = 0): void {
    this.#effects.push({ type: 'word', to, octets: encodeTunnel({
      kind: 'word', purpose, way, about, heardEpoch: heard.epoch, heardNumber: heard.number,
      heardBits: heard.bits, heardFrom: heard.from,
    }) })
  }

  #isAcknowledged({ awaited, number, told }: ProbedTunnel): boolean {
    return told.epoch === this.#options.epoch() && told.number >= awaited && told.number <= number
  }
}

/** Whether recent probes have ended without a result. */
function isUnanswered(nowMs: number, { out, probedMs }: ProbedTunnel): boolean {
  return out === 'unknown' && nowMs - probedMs <= LATE_MS
}

function viewOf({ heard, in: back, moved, name, out, told }: ProbedTunnel): TunnelView {
  return { name, out, in: back, seenFrom: told.number > moved ? told.from : '', heardFrom: heard.from }
}
