// Monitors whether the tunnels to the other nodes are open in both directions. Probes travel through them as frames do,
// and their results are reported by gossip. It logs when a tunnel closes, and when it opens again.
import type { Loop } from '../../../base/loop.ts'
import { settlesWithin } from '../../../base/promises.ts'
import type { WatchedMap } from '../../../base/watched-map.ts'
import { type NatPeer, PrivatePaths } from '../../../cluster/path-probing/private-paths.ts'
import { decodeTunnel } from '../../../cluster/path-probing/tunnel-message.ts'
import type { TunnelEffect, TunnelProbe } from '../../../cluster/path-probing/tunnel-probe.ts'
import type { ClusterNode } from '../../../overlay/gossip.ts'
import { vtepNumber, vtepText } from '../../../path/vtep-numbers.ts'
import { sourceFor } from '../../network/dataplane/families.ts'
import {
  isTunnelClosed, type TunnelEnd, type TunnelFault, tunnelFaults, tunnelSentence,
} from '../../../overlay/tunnel-faults.ts'
import { type ProbeEffect, type ProbeShape, TunnelProber } from '../../../overlay/tunnel-prober.ts'
import type { TrafficRow } from '../../../overlay/workers/traffic.ts'
import type { AddressPair } from '../../store/records/addresses.ts'
import { BaseRoundTrips } from './base-round-trips.ts'
import type { ClusterHost } from './host.ts'
import { Unanswered } from './unanswered.ts'
import type { PeerView, TriedDatagrams } from './views.ts'

/** The maximum age of the result that a request gets. */
const FRESH_MS = 1000
/** How long a request waits at most: longer than it takes to detect a closed port. */
const LOOK_MS_MAX = 2500
/** How often to check for peers that receive frames but send none, and to update the round trips of queueing. */
const TRAFFIC_MS = 5000
/** How long test datagrams have to arrive. */
const ARRIVE_MS = 200

type Waiting = Readonly<{ sinceMs: number; name: string | undefined; done: () => void }>

export class ClusterTunnels {
  /** Called when destinationOf() may have changed. */
  onSwitch: () => void = () => {}
  /** Called with the counters that are polled every TRAFFIC_MS. */
  onTraffic: (traffic: readonly TrafficRow[]) => void = () => {}
  readonly #host: ClusterHost
  readonly #node: ClusterNode
  readonly #name: string
  readonly #probe: TunnelProbe
  readonly #prober: TunnelProber
  readonly #closed: WatchedMap<true>
  /** The other nodes by name, and the address from which they have been probed. */
  #ends = new Map<string, TunnelEnd>()
  #ownAddress: AddressPair | null = null
  #paths = new PrivatePaths()
  /** Faults that were logged, by name of the other node. */
  readonly #told = new Map<string, string>()
  readonly #waiting = new Set<Waiting>()
  #isClosed = false
  readonly #unanswered = new Unanswered()
  readonly #roundTrips = new BaseRoundTrips()
  #looks: Loop | undefined

  /** @param closed gets the names of the nodes that have faults() */
  constructor(host: ClusterHost, node: ClusterNode, name: string, closed: WatchedMap<true>) {
    this.#closed = closed
    this.#host = host
    this.#node = node
    this.#name = name
    this.#prober = new TunnelProber({ name, node, clock: host.clock, tunnel: () => host.plane.tunnel,
      onProbe: probe => this.#sendProbe(probe), onArrival: effects => this.#arrived(effects),
      onStep: changed => this.#stepped(changed) })
    this.#probe = this.#prober.probe
  }

  get counts(): Record<string, number> {
    return this.#probe.counts
  }

  start(): void {
    this.#prober.start()
    this.#looks = this.#host.loops.add({ what: 'watch the traffic of the tunnels', everyMs: TRAFFIC_MS }, () => {
      const traffic = this.#host.plane.tunnel.traffic.rows()
      this.#lookAtSilent(traffic)
      this.#publishRoundTrips(traffic)
      this.onTraffic(traffic)
    })
    this.#looks.start()
  }

  /** Probe the tunnels to `ends`. @param peers all nodes, also those that are down or restarting */
  follow(own: AddressPair, ends: readonly TunnelEnd[], peers: readonly NatPeer[]): void {
    const before = this.#ends
    const { advertised, local } = this.#ownAddress ?? own
    const hasMoved = advertised !== own.advertised || local !== own.local
    if (local !== own.local) this.#paths = new PrivatePaths()
    const translated = peers.filter(peer => peer.local !== peer.advertised && peer.local !== own.local)
    const isFirst = this.#ownAddress === null
    const resumed = isFirst && translated.length > 0 ? this.#host.plane.tunnel.privatePeers : []
    const switched = this.#paths.setPeers(translated, resumed.map(one =>
      ({ ...one, advertised: vtepText(one.advertised), local: vtepText(one.local) })))
    this.#ownAddress = own
    this.#publishPaths()
    this.#ends = new Map(ends.map(end => [end.name, end]))
    for (const name of this.#told.keys()) if (!this.#ends.has(name)) this.#told.delete(name)
    this.#prober.run(this.#probe.setPeers(this.#nowMs, [...this.#ends.keys()]))
    for (const end of ends) {
      const old = before.get(end.name)
      if (old === undefined) continue
      if (hasMoved || old.address !== end.address || old.local !== end.local || switched.includes(end.name)) {
        this.#prober.run(this.#probe.moved(this.#nowMs, end.name))
      }
    }
    for (const name of new Set([...before.keys(), ...this.#ends.keys()])) this.#publishClosed(name)
  }

  /** Where frames for this node are sent. */
  destinationOf(name: string, advertised: string): string {
    return this.#paths.usedFor(name) ?? advertised
  }

  /** Handles a message that arrived by gossip. */
  spoken(from: string | null, octets: Uint8Array): void {
    const message = decodeTunnel(octets)
    if (message?.kind !== 'word' || from === null) return
    if (message.heardEpoch === this.#node.epoch) this.#paths.confirmed(from, message.heardNumber)
    this.#publishPaths()
    this.#prober.run(this.#probe.spoken(this.#nowMs, from, message))
    this.#publishClosed(from) // after a move, a report with the same source address counts again
  }

  /** Returns null if that node is not a current peer. */
  view(name: string): NonNullable<PeerView['tunnel']> | null {
    const view = this.#probe.view(name)
    return view === null ? null : { out: view.out, in: view.in, faults: this.faults(name).map(tunnelSentence) }
  }

  /** What is wrong with the tunnels to another node. */
  faults(name: string): TunnelFault[] {
    const view = this.#probe.view(name)
    const other = this.#ends.get(name)
    return view === null || other === undefined ? [] : tunnelFaults(this.#ownEnd(other), other, view)
  }

  allFaults(): TunnelFault[] {
    return [...this.#ends.keys()].flatMap(name => this.faults(name))
  }

  /** Probes one node or all nodes now. If all tunnels are open, it takes a few milliseconds. */
  async look(name?: string): Promise<void> {
    const sinceMs = this.#nowMs - FRESH_MS
    const found = Promise.withResolvers<void>()
    const waiting = { sinceMs, name, done: found.resolve }
    this.#waiting.add(waiting)
    this.#prober.run(this.#probe.look(this.#nowMs, sinceMs, name))
    await settlesWithin(found.promise, LOOK_MS_MAX, this.#host.clock)
    this.#waiting.delete(waiting)
  }

  /**
   * Sends each kind of datagram separately, at most 30, and returns how many of each arrive at that node. Returns null
   * if the node does not respond.
   */
  async tryOut(name: string, kinds: readonly TriedDatagrams[]): Promise<number[] | null> {
    const numbers: number[][] = []
    for (const { count, isTrain, sizeOctets } of kinds) {
      const signs = Array.from({ length: count }, () => this.#probe.sign(name)).filter(sign => sign !== null)
      if (signs.length < count) return null
      numbers.push(signs.map(({ number }) => number))
      this.#send(name, signs.map(({ octets }) => octets), { sizeOctets, isTrain })
    }
    const last = numbers.at(-1)?.at(-1) ?? 0
    const answered = Promise.withResolvers<void>()
    const stopAsking = this.#host.clock.every(ARRIVE_MS, () => {
      if (this.#probe.answered(name) >= last) answered.resolve()
      else this.#prober.run([{ type: 'turn', to: name, purpose: 'question', about: last }])
    })
    const isAnswered = await settlesWithin(answered.promise, LOOK_MS_MAX, this.#host.clock)
    stopAsking()
    return isAnswered ? numbers.map(kind => kind.filter(one => this.#probe.hasHeard(name, one)).length) : null
  }

  close(): void {
    this.#isClosed = true
    this.#looks?.stop()
    this.#prober.close()
  }

  /** Probe the tunnels to nodes that are sent frames and send none. */
  #lookAtSilent(traffic: readonly TrafficRow[]): void {
    for (const address of this.#unanswered.look(traffic)) {
      const name = [...this.#ends.values()].find(end => end.address === address)?.name
      if (name !== undefined) this.#prober.run(this.#probe.look(this.#nowMs, this.#nowMs - FRESH_MS, name))
    }
  }

  #publishRoundTrips(traffic: readonly TrafficRow[]): void {
    const { mesh } = this.#node
    const measured = new Map<string, number>()
    for (const { address, name } of this.#ends.values()) {
      const ms = mesh.keepAliveOf(name)?.roundTripMs ?? mesh.swim.member(name)?.roundTripMs ?? null
      if (ms !== null) measured.set(address, ms)
    }
    const base = this.#roundTrips.update(measured, traffic.reduce((sum, row) => sum + row.outOctets, 0))
    this.#host.plane.tunnel.datapath.setRoundTrips(new Map([...base].map(([address, ms]) => [vtepNumber(address) | 0, ms])))
  }

  get #nowMs(): number {
    return this.#host.clock.nowMs()
  }

  #ownEnd(other: TunnelEnd): TunnelEnd {
    const { config, plane: { underlay } } = this.#host
    const local = sourceFor(underlay, other.address) ?? underlay.address
    const address = local === underlay.address ? this.#ownAddress?.advertised ?? local : local
    return { name: this.#name, address, local, port: config.underlay.port, meshPort: config.mesh.port }
  }

  #arrived(effects: readonly TunnelEffect[]): void {
    for (const effect of effects) {
      if (effect.type !== 'change' || effect.direction !== 'in' || effect.way === 'unknown') continue
      this.#paths.heard(effect.name, this.#probe.view(effect.name)!.heardFrom)
    }
    this.#publishPaths() // before the confirmation, after which the peer sends frames from there
  }

  #publishPaths(): void {
    const peers = this.#paths.list().map(({ advertised, isUsed, local }) =>
      ({ advertised: vtepNumber(advertised), local: vtepNumber(local), isUsed }))
    if (this.#isClosed || this.#ownAddress === null) return
    if (this.#host.plane.publisher.publishPrivatePeers(peers)) this.onSwitch()
  }

  #publishClosed(name: string): void {
    const isClosed = isTunnelClosed(this.faults(name), this.#probe.view(name), this.#closed.has(name))
    if (isClosed !== this.#closed.has(name)) this.#closed.put(name, isClosed || undefined)
  }

  #stepped(changed: readonly string[]): void {
    for (const name of changed) this.#tell(name)
    for (const name of changed) this.#publishClosed(name)
    for (const waiting of this.#waiting) {
      if (this.#probe.isFound(waiting.sinceMs, waiting.name)) waiting.done()
    }
  }

  #sendProbe(probe: ProbeEffect): void {
    const { to } = probe
    const both = this.#probe.view(to)?.out === 'closed' ? this.#paths.bothOf(to) : undefined
    for (const [n, target] of (both ?? [this.#paths.targetOf(to)]).entries()) {
      const one = n === 0 ? probe : this.#probe.sign(to)
      if (one === null) continue
      if (target !== undefined) this.#paths.sent(to, one.number, target)
      this.#send(to, [one.octets], {}, target)
    }
  }

  #send(to: string, contents: readonly Uint8Array[], shape: ProbeShape, target = this.#paths.targetOf(to)): void {
    const end = this.#ends.get(to)
    if (end !== undefined) this.#prober.send(target ?? end.address, end.port, contents, shape)
  }

  #tell(name: string): void {
    const { log } = this.#host
    const view = this.#probe.view(name)
    const before = this.#told.get(name) ?? ''
    // A wrong source address is not logged, because it occurs briefly whenever a node's address changes.
    const now = this.faults(name).filter(({ source }) => source === null).map(tunnelSentence).join(' ')
    // An unknown state is not logged, because nothing may have changed.
    if (now === before || (now === '' && [view?.in, view?.out].includes('unknown'))) return
    if (now === '') {
      this.#told.delete(name)
      log.info({ member: name }, 'tunnel connectivity restored')
    } else {
      this.#told.set(name, now)
      log.warn({ member: name, reason: now }, 'tunnel connectivity lost')
    }
  }
}
