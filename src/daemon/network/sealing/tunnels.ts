// From network keys and the rows of peers to the security associations of the packet workers.
import { commonKey, type SealingPeer } from '../../../cluster/sealing/key-holder.ts'
import { deriveTunnelKey, type NetworkKey, type TunnelEnd } from '../../../cluster/sealing/keys.ts'
import type { SealedTunnel } from '../../../path/sealing/associations.ts'
import type { Pair, SealingStore, StoredNetwork } from '../../../overlay/workers/sealing-store.ts'

export type ServedNetwork = Readonly<{
  id: string
  vni: number
  own: TunnelEnd
  /** Newest first. */
  keys: readonly NetworkKey[]
  /** `address` is that of the peer's VTEP, and `stamp` that of its row. */
  peers: readonly (SealingPeer & Readonly<{ address: number; stamp: bigint }>)[]
}>

/**
 * Whether this node needs a new salt for the network: a key or a peer's salt has gone back in time, as after a restore
 * of the state directory. The old salt would derive keys again whose replay windows are gone.
 */
export function needsNewSalt(store: SealingStore, { id, keys, own, peers }: ServedNetwork): boolean {
  const stored = store.networks.find(network => network.id === id && network.salt === own.salt)
  if (stored === undefined || stored.keyIds.length === 0) return false
  const newest = keys.findIndex(key => key.id === stored.keyIds[0])
  if (stored.node !== own.node || newest < 0) return true
  if (keys.slice(newest).some(key => !stored.keyIds.includes(key.id))) return true
  const rows = new Map(peers.map(peer => [peer.node, peer]))
  return stored.pairs.some(({ node, salt, stamp }) => {
    const row = rows.get(node)
    return row !== undefined && row.salt !== salt && row.stamp <= BigInt(stamp)
  })
}

/** Forgets the networks whose salt is no longer in use, so that no later process returns to it. */
export function keepSalts(store: SealingStore, saltOf: (network: string) => string | undefined): void {
  const kept = store.networks.filter(({ id, salt }) => saltOf(id) === salt)
  if (kept.length < store.networks.length) store.save(kept, store.tunnels)
}

/** Saves the tunnels before it returns them. It returns the same list as long as nothing is different. */
export function compileTunnels(store: SealingStore, served: readonly ServedNetwork[]): readonly SealedTunnel[] {
  const networks = new Map(store.networks.map(network => [network.id, network]))
  const tunnels = served.filter(network => !needsNewSalt(store, network)).flatMap(network => {
    const compiled = compileNetwork(store, network, networks.get(network.id))
    networks.set(network.id, compiled.stored)
    return compiled.tunnels
  })
  const last = store.tunnels
  const isChanged = tunnels.length !== last.length || !tunnels.every((one, n) => isSame(one, last[n]!))
  store.save([...networks.values()], isChanged ? tunnels : last)
  return store.tunnels
}

function compileNetwork(store: SealingStore, { id, keys, own, peers, vni }: ServedNetwork, before?: StoredNetwork,
): { stored: StoredNetwork; tunnels: SealedTunnel[] } {
  const keyIds = keys.map(key => key.id)
  // A pair stays for as long as its key is held, so that a peer's replay window survives its absence.
  const kept = before?.salt === own.salt ? before.pairs.filter(({ keyId }) => keyIds.includes(keyId)) : []
  const pairs = new Map(kept.map(pair => [`${pair.keyId} ${pair.node}`, pair]))
  const pairOf = (key: NetworkKey, peer: ServedNetwork['peers'][number]): Pair => {
    const name = `${key.id} ${peer.node}`
    const known = pairs.get(name)
    if (known?.salt === peer.salt) return known
    const suffix = `${name} ${own.salt}${peer.salt}`
    const pair = { keyId: key.id, node: peer.node, salt: peer.salt, stamp: String(peer.stamp),
      outbound: { id: `out ${suffix}`, ...deriveTunnelKey(key, own, peer) },
      inbound: { id: `in ${suffix}`, ...deriveTunnelKey(key, peer, own), windows: store.makeWindows(peer.lanes) } }
    pairs.set(name, pair)
    return pair
  }
  const tunnels = peers.filter(({ isHere }) => isHere).map(peer => {
    const common = commonKey(keys, peer)
    // Accept every key, because a peer may use one before this node learns that it has it.
    const inbound = keys.map(key => pairOf(key, peer).inbound)
    return { vni, address: peer.address, outbound: common === undefined ? null : pairOf(common, peer).outbound, inbound,
      ledger: store.ledger }
  })
  return { stored: { id, ...own, keyIds, pairs: [...pairs.values()] }, tunnels }
}

function isSame(a: SealedTunnel, b: SealedTunnel): boolean {
  return a.vni === b.vni && a.address === b.address && a.outbound === b.outbound
    && a.inbound.length === b.inbound.length && a.inbound.every((one, n) => one === b.inbound[n])
}
