// The state of the tunnel to each live peer, from the probes that the daemon uses too.
import { systemClock as clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import { decodeTunnel, TUNNEL_MESSAGE } from '../../cluster/path-probing/tunnel-message.ts'
import { TUNNEL_TIMINGS } from '../../cluster/path-probing/tunnel-probe.ts'
import type { ClusterNode } from '../gossip.ts'
import { isTunnelClosed, type TunnelEnd, tunnelFaults, tunnelSentence } from '../tunnel-faults.ts'
import { TunnelProber } from '../tunnel-prober.ts'
import type { Tunnel } from '../workers/tunnel.ts'
import type { Settings } from './options.ts'
import type { Peer } from './types.ts'

/** The daemon probes an open tunnel on request, but a program has no `doctor`, and must learn of a fault unasked. */
const TIMINGS = { ...TUNNEL_TIMINGS, openEveryMs: 3000 }

type Parts = Readonly<{ settings: Settings; gossip: ClusterNode; tunnel: Tunnel; log: Log; onChange: () => void }>

export class PeerTunnels {
  readonly #parts: Parts
  readonly #prober: TunnelProber
  /** By name. */
  readonly #states = new Map<string, Peer['tunnel']>()
  #ends = new Map<string, TunnelEnd>()

  constructor(parts: Parts) {
    const { gossip, settings: { name, vxlanPort }, tunnel } = parts
    this.#parts = parts
    const prober = this.#prober = new TunnelProber({ name, node: gossip, tunnel: () => tunnel, clock, timings: TIMINGS,
      onProbe: ({ octets, to }) => prober.send(this.#ends.get(to)!.address, vxlanPort, [octets]),
      onStep: changed => changed.forEach(peer => this.#assess(peer)) })
    gossip.onMessage(TUNNEL_MESSAGE, ({ name: peer }, bytes) => {
      const report = decodeTunnel(bytes)
      if (report?.kind === 'word' && peer !== null) prober.run(prober.probe.spoken(clock.nowMs(), peer, report))
    })
    prober.start()
  }

  stateOf(peer: string): Peer['tunnel'] {
    return this.#states.get(peer) ?? 'unknown'
  }

  /** Call it when a member has changed. */
  followMembers(): void {
    const { gossip, settings } = this.#parts
    const { probe } = this.#prober
    const before = this.#ends
    const live = gossip.members().filter(({ id, state }) => id !== null && (state === 'alive' || state === 'suspect'))
    this.#ends = new Map(
      live.map((
        { address, name },
      ) => [name, { name, address: address.host, port: settings.vxlanPort, meshPort: address.port }]),
    )
    for (const name of this.#states.keys()) if (!this.#ends.has(name)) this.#states.delete(name)
    this.#prober.run(probe.setPeers(clock.nowMs(), [...this.#ends.keys()]))
    for (const { address, name } of this.#ends.values()) {
      if ((before.get(name)?.address ?? address) !== address) this.#prober.run(probe.moved(clock.nowMs(), name))
    }
  }

  close(): void {
    this.#prober.close()
  }

  #assess(peer: string): void {
    const { log, onChange, settings: { address, gossipPort, name, vxlanPort } } = this.#parts
    const view = this.#prober.probe.view(peer)
    if (view === null) return
    const faults = tunnelFaults({ name, address, port: vxlanPort, meshPort: gossipPort }, this.#ends.get(peer)!, view)
    const before = this.stateOf(peer)
    const isOpen = view.in === 'open' && view.out === 'open'
    const state = isTunnelClosed(faults, view, before === 'closed') ? 'closed' : isOpen ? 'open' : 'unknown'
    if (state === before) return
    this.#states.set(peer, state)
    if (state === 'closed') {
      log.warn({ member: peer, reason: faults.map(tunnelSentence).join(' ') }, 'tunnel connectivity lost')
    } else if (before === 'closed') log.info({ member: peer }, 'tunnel connectivity restored')
    onChange()
  }
}
