// The user-visible state of an encrypted network, and the nodes that cannot take part in it.
import { commonKey, type SealedFact } from '../../../cluster/sealing/key-holder.ts'
import type { NetworkKey } from '../../../cluster/sealing/keys.ts'
import type { ClusterRecords } from '../../store/records/records.ts'
import { sealingObstacle } from './cipher.ts'
import type { PeerSealingView, SealingView } from '../../store/records/views.ts'

type Own = Readonly<{ name: string; keys: readonly NetworkKey[]; file: string; fault: string | null }>

/** @param network undefined if the tables no longer have an encrypted network with its ID */
export function sealingView(network: SealedFact | undefined, own: Own, { nodes }: ClusterRecords): SealingView {
  if (network === undefined) {
    return { state: 'no-key', key: null, peers: [], faults: [{ node: own.name,
      reason: 'the network was removed, or recreated without encryption; remove its tasks on this node' }] }
  }
  const [newest] = own.keys
  const isServed = network.use === 'served'
  const peers = network.peers.filter(({ isHere }) => isHere).map(peer =>
    ({ ...peer, name: nodes.get(peer.node)?.name ?? peer.node, key: isServed ? commonKey(own.keys, peer) : undefined }))
  const lackOf = (keys: readonly unknown[], fault: string | null): string | null => fault === null ? null
    : `${keys.length === 0 ? 'it has no key' : 'it lacks the newest key'}: ${fault}`
  const faults = [
    { node: own.name, reason: lackOf(own.keys, own.fault) },
    ...peers.map(({ fault, key, keys, name }) => ({ node: name, reason: lackOf(keys, fault)
      ?? (isServed && newest !== undefined && key === undefined ? `it has no key in common with ${own.name}` : null) })),
    ...[...nodes.values()].map(({ labels, name }) => ({ node: name, reason: sealingObstacle(labels) })),
  ]
  return {
    state: !isServed ? 'idle' : newest === undefined ? 'no-key' : 'sealed',
    key: newest === undefined ? null : { id: newest.id, madeAt: madeAt(newest), file: own.file },
    peers: peers.flatMap(({ key, name }) => key === undefined ? [] : [{ node: name, keyId: key.id, keyMadeAt: madeAt(key) }]),
    faults: faults.flatMap(({ node, reason }) => reason === null ? [] : [{ node, reason }]),
  }
}

/** Collects one peer's encryption state from the views of all networks. */
export function peerSealing(peer: string, networks: readonly Readonly<{ name: string; sealing: SealingView }>[],
): PeerSealingView[] {
  return networks.map(({ name, sealing: { faults, peers } }) => ({
    network: name, keyMadeAt: peers.find(({ node }) => node === peer)?.keyMadeAt ?? null,
    fault: faults.find(({ node }) => node === peer)?.reason ?? null,
  })).filter(({ fault, keyMadeAt }) => fault !== null || keyMadeAt !== null)
}

function madeAt({ madeAtMs }: NetworkKey): string {
  return new Date(madeAtMs).toISOString()
}
