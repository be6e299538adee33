// Runs the state machine of cluster/path-probing/tunnel-probe.ts for the daemon and the library: its probes travel
// through the packet workers as frames do, and its reports by gossip.
import { randomInt } from 'node:crypto'
import { type Alarm, makeAlarm } from '../base/alarm.ts'
import type { Clock } from '../base/clock.ts'
import { makeRandom } from '../base/prng.ts'
import { decodeTunnel, type TunnelSign } from '../cluster/path-probing/tunnel-message.ts'
import { type TunnelEffect, TunnelProbe, type TunnelTimings } from '../cluster/path-probing/tunnel-probe.ts'
import { vtepNumber, vtepText } from '../path/vtep-numbers.ts'
import type { ClusterNode } from './gossip.ts'
import type { HeardProbes, ProbesToSend } from './workers/packet-worker.ts'
import type { Tunnel } from './workers/tunnel.ts'

/** For this long after a flood of apparent probes, a missing probe proves nothing. */
const FLOODED_MS = 5000

export type ProbeEffect = Extract<TunnelEffect, { type: 'probe' }>
export type ProbeShape = Partial<Pick<ProbesToSend, 'sizeOctets' | 'isTrain'>>

type Parts = Readonly<{
  name: string
  node: ClusterNode
  tunnel: () => Pick<Tunnel, 'datapath' | 'hearProbes'>
  clock: Clock
  timings?: TunnelTimings
  /** Chooses the peer's address, and calls send(). */
  onProbe: (probe: ProbeEffect) => void
  /** Called with the effects of received probes, before they are carried out. */
  onArrival?: (effects: readonly TunnelEffect[]) => void
  /** Called after each step, with the peers whose tunnels it has changed. */
  onStep: (changed: readonly string[]) => void
}>

export class TunnelProber {
  /** Pass the effects of its methods to run(). */
  readonly probe: TunnelProbe
  readonly #parts: Parts
  readonly #alarm: Alarm
  #floodedMs = -Infinity
  /** Selects the source port, so that all are used in turn. */
  #flow = 0
  #isClosed = false

  constructor(parts: Parts) {
    const { clock, name, node, timings } = parts
    this.#parts = parts
    this.#alarm = makeAlarm(clock)
    this.probe = new TunnelProbe({ name, epoch: () => node.epoch, random: makeRandom(randomInt(2 ** 32)), timings })
  }

  start(): void {
    this.#parts.tunnel().hearProbes(heard => this.#receive(heard))
  }

  run(effects: readonly TunnelEffect[]): void {
    if (this.#isClosed) return
    const { clock, node, onProbe, onStep } = this.#parts
    for (const effect of effects) {
      if (effect.type === 'probe') onProbe(effect)
      else if (effect.type === 'word') node.send(effect.to, effect.octets)
      else if (effect.type === 'turn') void this.#takeTurn(effect)
    }
    onStep(effects.flatMap(effect => effect.type === 'change' ? [effect.name] : []))
    this.#alarm.set(this.probe.nextMs() - clock.nowMs(), () => this.run(this.probe.tick(clock.nowMs())))
  }

  send(address: string, port: number, contents: readonly Uint8Array[], shape: ProbeShape = {}): void {
    const { node, tunnel } = this.#parts
    this.#flow = this.#flow + 1 & 0xff // higher bits would select a bulk socket
    tunnel().datapath.sendProbes({ address: vtepNumber(address), port, flow: this.#flow,
      contents: contents.map(bytes => node.mesh.seal(bytes)), sizeOctets: 0, isTrain: false, ...shape })
  }

  close(): void {
    this.#isClosed = true
    this.#alarm.clear()
    this.#parts.tunnel().hearProbes(() => {})
  }

  /** An unknown sender cannot encrypt probes, and gets no response. */
  #receive({ isFull, probes }: HeardProbes): void {
    const { clock, node, onArrival } = this.#parts
    if (isFull) this.#floodedMs = clock.nowMs()
    const decrypted = probes.flatMap(({ content, source }): { sign: TunnelSign; source: string }[] => {
      const bytes = node.mesh.unseal(content)
      const sign = bytes === null ? null : decodeTunnel(bytes)
      if (sign?.kind === 'probe') return [{ sign, source: vtepText(source) }]
      this.probe.counts.refused += 1
      return []
    })
    const effects = this.probe.arrived(clock.nowMs(), decrypted)
    onArrival?.(effects)
    this.run(effects)
  }

  async #takeTurn({ about, purpose, to }: Extract<TunnelEffect, { type: 'turn' }>): Promise<void> {
    const { clock, tunnel } = this.#parts
    try {
      await tunnel().datapath.alive()
    } catch {
      return // nothing can be concluded if a worker is this slow
    }
    if (purpose === 'answer' && clock.nowMs() - this.#floodedMs < FLOODED_MS) return
    this.run(this.probe.say(clock.nowMs(), to, purpose, about))
  }
}
