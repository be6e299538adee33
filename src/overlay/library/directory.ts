// Follows gossip: turns the members and their claims into the peers, endpoints and VIPs that the program reads, and
// those into the remotes and virtual services that the packet worker forwards by.
import { isDeepStrictEqual } from 'node:util'
import { macOf } from '../../base/ip.ts'
import { WatchedMap } from '../../base/watched-map.ts'
import type { Forwarding } from '../forwarding/forwarding.ts'
import type { Remote, VirtualService } from '../forwarding/values.ts'
import type { ClusterNode } from '../gossip.ts'
import { type Claim, claimOf, CLAIMS, type Conflict, resolveClaims } from './claims.ts'
import { nodeIdOf } from './engines.ts'
import type { Settings } from './options.ts'
import type { Endpoint, OverlayEvent, Peer, Vip } from './types.ts'

/** The ID of the only network in the forwarding tables. */
export const NETWORK = 'overlay'

export class Directory {
  /** By name. */
  readonly peers = new WatchedMap<Peer>()
  /** By claimKey(). */
  readonly endpoints = new WatchedMap<Endpoint>()
  /** By address. */
  readonly vips = new WatchedMap<Vip>()
  readonly #conflicts = new WatchedMap<Conflict>()
  readonly #settings: Settings
  #claims: readonly Claim[] = []
  /** Peers whose keepalives have stopped. They are not dead yet, but new connections avoid them. */
  #doubtful = new Set<string>()

  constructor(settings: Settings, emit: (event: OverlayEvent) => void) {
    this.#settings = settings
    this.peers.watch((_, after, before) =>
      emit({ type: 'peer', action: actionOf(after, before), peer: after ?? before! })
    )
    this.endpoints.watch((_, after, before) =>
      emit({ type: 'endpoint', action: actionOf(after, before), endpoint: after ?? before! })
    )
    this.vips.watch((_, after, before) => emit({ type: 'vip', action: actionOf(after, before), vip: after ?? before! }))
    this.#conflicts.watch((_, conflict) => conflict && emit({ type: 'conflict', ...conflict }))
  }

  /** The claims of all live hosts for one address, as of the last follow(). */
  claimsFor(address: string): Claim[] {
    return this.#claims.filter(claim => claim.address === address)
  }

  follow(gossip: ClusterNode): void {
    const members = gossip.members().filter(({ id }) => id !== null)
    const hosts = new Map(members.map(({ id, name }) => [id!, name])).set(nodeIdOf(this.#settings), this.#settings.name)
    this.#claims = [...gossip.tables.rows(CLAIMS.name)].flatMap(row => claimOf(row) ?? [])
    const { conflicts, endpoints, vips } = resolveClaims(this.#claims, hosts)
    replace(this.peers,
      new Map(members.map(({ address, name, state }) => [name, { name, address: address.host, state }])))
    replace(this.endpoints, endpoints)
    replace(this.vips, vips)
    replace(this.#conflicts, conflicts)
    this.#doubtful = new Set([...this.peers.keys()].filter(name => gossip.mesh.keepAliveOf(name)?.doubt != null))
  }

  /** A remote's VTEP is the address at which its host gossips, so no row can direct frames to another machine. */
  writeTo(forwarding: Pick<Forwarding, 'remotes' | 'services'>): void {
    const remotes = new Map<string, Remote>()
    const doubtful = new Set<string>()
    for (const { address, host, state } of this.endpoints.values()) {
      const peer = this.peers.get(host)
      if (peer === undefined || state !== 'active') continue
      const vtep = { address: peer.address, port: this.#settings.vxlanPort, marksPartial: true }
      remotes.set(address, { network: NETWORK, address, mac: macOf(address), vtep })
      if (this.#doubtful.has(host)) doubtful.add(address)
    }
    const services = new Map<string, VirtualService>()
    for (const { address: vip, backends, scheduler } of this.vips.values()) {
      services.set(vip, { network: NETWORK, vip, scheduler,
        backends: backends.map(address => ({ address, weight: 1, isDoubtful: doubtful.has(address) })) })
    }
    replace(forwarding.remotes, remotes)
    replace(forwarding.services, services)
  }
}

/** Makes `map` equal to `wanted`, and touches only the keys that differ. */
export function replace<V, K>(map: WatchedMap<V, K>, wanted: ReadonlyMap<K, V>): void {
  for (const key of map.keys()) if (!wanted.has(key)) map.delete(key)
  for (const [key, value] of wanted) if (!isDeepStrictEqual(map.get(key), value)) map.set(key, value)
}

function actionOf(after: unknown, before: unknown): 'add' | 'update' | 'remove' {
  if (after === undefined) return 'remove'
  return before === undefined ? 'add' : 'update'
}
