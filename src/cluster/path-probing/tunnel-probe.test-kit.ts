// Simulates nodes that probe each other's tunnels over an in-memory network, with ports that can be blocked in one
// direction, and a clock that jumps from event to event. The same seed gives the same run.
import { makeRandom, pick, type Random32 } from '../../base/prng.ts'
import { decodeTunnel, type TunnelSign, type TunnelWay } from './tunnel-message.ts'
import { TUNNEL_TIMINGS, TunnelProbe, type TunnelEffect, type TunnelTimings } from './tunnel-probe.ts'

const DELAY_MS = 2
/** Open paths are probed as often as others, so that a test need not request probes. */
const ATTENTIVE: TunnelTimings = { ...TUNNEL_TIMINGS, openEveryMs: TUNNEL_TIMINGS.peerEveryMs }
const STEPS_MAX = 5_000_000

type Event = Readonly<{ atMs: number; act: () => void }>
export type Change = Readonly<{ at: string; name: string; direction: 'out' | 'in'; way: TunnelWay; atMs: number }>

export class TunnelWorld {
  nowMs = 1_000_000
  readonly nodes = new Map<string, TunnelProbe>()
  readonly epochs = new Map<string, number>()
  readonly changes: Change[] = []
  /** "a b": datagrams from a do not reach b, on the tunnel port or on the gossip port. */
  readonly shutTunnels = new Set<string>()
  readonly shutMesh = new Set<string>()
  /** Nodes of a release without probes, each with the number of probes that it received anyway. */
  readonly old = new Map<string, number>()
  /** For how long each node's packet workers are stalled. */
  readonly busyMs = new Map<string, number>()
  /** How long each message by gossip takes, including its wait in the socket of a busy daemon. */
  gossipMs = DELAY_MS
  lossPercent = 0
  probes = 0
  words = 0
  readonly #random: Random32
  readonly #timings: TunnelTimings
  readonly #events: Event[] = []
  readonly #nextMs = new Map<string, number>()

  constructor(names: readonly string[], old: readonly string[] = [], timings = ATTENTIVE, seed = 1) {
    this.#timings = timings
    this.#random = makeRandom(seed)
    for (const name of names) this.start(name, 1)
    for (const name of old) this.old.set(name, 0)
    for (const name of names) this.meet(name)
  }

  start(name: string, epoch: number): void {
    this.epochs.set(name, epoch)
    this.nodes.set(name,
      new TunnelProbe({ name, epoch: () => this.epochs.get(name)!, random: this.#random, timings: this.#timings }))
  }

  /** Makes all other nodes its peers. */
  meet(name: string): void {
    const others = [...this.nodes.keys(), ...this.old.keys()].filter(other => other !== name)
    this.do(name, this.nodes.get(name)!.setPeers(this.nowMs, others))
  }

  do(name: string, effects: readonly TunnelEffect[]): void {
    const probe = this.nodes.get(name)!
    for (const effect of effects) {
      if (effect.type === 'change') {
        this.changes.push({ at: name, name: effect.name, direction: effect.direction, way: effect.way, atMs: this.nowMs })
      } else if (effect.type === 'turn') {
        this.#later(this.busyMs.get(name) ?? 0, () =>
          this.do(name, probe.say(this.nowMs, effect.to, effect.purpose, effect.about)))
      } else if (effect.type === 'probe') {
        this.probes += 1
        this.#later(this.busyMs.get(name) ?? 0, () => this.#carry(name, effect.to, effect.octets, true))
      } else {
        this.words += 1
        this.#carry(name, effect.to, effect.octets, false)
      }
    }
    this.#nextMs.set(name, probe.nextMs())
  }

  run(forMs: number): void {
    const endMs = this.nowMs + forMs
    for (let steps = 0; steps < STEPS_MAX; steps++) {
      this.#events.sort((a, b) => a.atMs - b.atMs)
      const eventMs = this.#events[0]?.atMs ?? Infinity
      const due = [...this.#nextMs].map(([name, atMs]) => ({ name, atMs }))
        .reduce((first, one) => one.atMs < first.atMs ? one : first)
      const nextMs = Math.min(eventMs, due.atMs)
      if (nextMs > endMs) {
        this.nowMs = endMs
        return
      }
      this.nowMs = Math.max(this.nowMs, nextMs)
      if (eventMs <= due.atMs) this.#events.shift()!.act()
      else this.do(due.name, this.nodes.get(due.name)!.tick(this.nowMs))
    }
    throw new Error('the machines turn in a circle')
  }

  /** The state of the path from `from` to `to` as each end sees it, such as "open closed". */
  way(from: string, to: string): string {
    return `${this.nodes.get(from)?.view(to)?.out} ${this.nodes.get(to)?.view(from)?.in}`
  }

  #carry(from: string, to: string, octets: Uint8Array, isTunnel: boolean): void {
    if (isTunnel && this.old.has(to)) this.old.set(to, this.old.get(to)! + 1)
    const isShut = (isTunnel ? this.shutTunnels : this.shutMesh).has(`${from} ${to}`)
    if (isShut || !this.nodes.has(to) || pick(this.#random, 100) < this.lossPercent) return
    this.#later(isTunnel ? DELAY_MS : this.gossipMs, () => {
      const message = decodeTunnel(octets)!
      if (isTunnel) {
        this.#later(this.busyMs.get(to) ?? 0, () => this.arrive(to, message as TunnelSign))
      } else if (message.kind === 'word') {
        this.do(to, this.nodes.get(to)!.spoken(this.nowMs, from, message))
      }
    })
  }

  arrive(to: string, sign: TunnelSign, source = '10.0.0.7'): void {
    this.do(to, this.nodes.get(to)!.arrived(this.nowMs, [{ sign, source }]))
  }

  #later(inMs: number, act: () => void): void {
    this.#events.push({ atMs: this.nowMs + inMs, act })
  }
}
