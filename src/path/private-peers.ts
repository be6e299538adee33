// hot: nodes behind NAT that share a private network with this one
//
// The tables, keys and counters know a node only by its advertised address. Its private address is substituted at the
// sockets, so a switch between the two changes no row, key or sequence number.

/** Packets from `local` count as coming from `advertised`. With `isUsed`, packets are also sent there. */
export type PrivatePeer = Readonly<{ advertised: number; local: number; isUsed: boolean }>

export type PrivatePeers = {
  readonly advertisedOf: ReadonlyMap<number, number>
  readonly localOf: ReadonlyMap<number, number>
  /** The address in the IP header of the datagram that is being opened. */
  wireSource: number
}

/** null if there are none, so that a cluster without NAT needs no lookup. */
export function makePrivatePeers(peers: readonly PrivatePeer[]): PrivatePeers | null {
  return peers.length === 0 ? null : {
    advertisedOf: new Map(peers.map(({ advertised, local }) => [local | 0, advertised | 0])),
    localOf: new Map(peers.filter(({ isUsed }) => isUsed).map(({ advertised, local }) => [advertised | 0, local | 0])),
    wireSource: 0,
  }
}

/** The address by which the tables know the sender of a datagram. */
export function identifySender(peers: PrivatePeers, source: number): number {
  peers.wireSource = source
  return peers.advertisedOf.get(source) ?? source
}

/** Where packets for the VTEP with this address in the tables are sent. */
export function wireAddress(peers: PrivatePeers | null, address: number): number {
  return peers === null ? address : peers.localOf.get(address) ?? address
}
