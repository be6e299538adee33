// From keys of networks and what peers say to the security associations of the packet workers.
import { commonKey, type SealingPeer } from '../../../cluster/sealing/key-holder.ts'
import { deriveTunnelKey, type NetworkKey, type TunnelEnd } from '../../../cluster/sealing/keys.ts'
import type { SealedTunnel } from '../../../path/sealing/associations.ts'
import { makeReplayWindows } from '../../../path/sealing/replay-window.ts'

/** `address`: of its VTEP. */
export type ServedNetwork = Readonly<{
  vni: number
  own: TunnelEnd
  keys: readonly NetworkKey[]
  peers: readonly (SealingPeer & Readonly<{ address: number }>)[]
}>

type Pair = Readonly<{ salts: string; outbound: SealedTunnel['outbound']; inbound: SealedTunnel['inbound'][number] }>

export class SealedTunnels {
  /** By node, for as long as the key is held: what a peer has sent is remembered while it is away. */
  readonly #pairs = new WeakMap<NetworkKey, Map<string, Pair>>()
  #last: readonly SealedTunnel[] = []

  /** The same list as long as nothing is different. */
  compile(networks: readonly ServedNetwork[]): readonly SealedTunnel[] {
    const tunnels = networks.flatMap(({ keys, own, peers, vni }) => peers.filter(({ isHere }) => isHere).map(peer => {
      const common = commonKey(keys, peer)
      return { vni, address: peer.address, outbound: common === undefined ? null : this.#pair(common, own, peer).outbound,
        // It may use a key before we have heard that it has it.
        inbound: keys.map(key => this.#pair(key, own, peer).inbound) }
    }))
    const last = this.#last
    if (tunnels.length !== last.length || !tunnels.every((one, n) => isSame(one, last[n]!))) this.#last = tunnels
    return this.#last
  }

  #pair(key: NetworkKey, own: TunnelEnd, peer: SealingPeer): Pair {
    const pairs = this.#pairs.get(key) ?? new Map<string, Pair>()
    const salts = own.salt + peer.salt
    const known = pairs.get(peer.node)
    if (known?.salts === salts) return known
    const id = `${key.id} ${peer.node} ${salts}`
    const pair = { salts, outbound: { id: `out ${id}`, ...deriveTunnelKey(key, own, peer) },
      inbound: { id: `in ${id}`, ...deriveTunnelKey(key, peer, own), windows: makeReplayWindows(peer.lanes) } }
    this.#pairs.set(key, pairs.set(peer.node, pair))
    return pair
  }
}

function isSame(a: SealedTunnel, b: SealedTunnel): boolean {
  return a.vni === b.vni && a.address === b.address && a.outbound === b.outbound
    && a.inbound.length === b.inbound.length && a.inbound.every((one, n) => one === b.inbound[n])
}
