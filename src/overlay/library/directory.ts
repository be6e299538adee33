// Follows gossip: turns the members and their claims into the peers, endpoints and VIPs that the program reads, and
// those into the remotes and virtual services that the packet worker forwards by. It works address by address, so
// the cost of a change does not grow with the number of claims.
import { isDeepStrictEqual } from 'node:util'
import { macOf } from '../../base/ip.ts'
import { MultiMap } from '../../base/multi-map.ts'
import { drain, WatchedMap } from '../../base/watched-map.ts'
import type { Change } from '../../cluster/tables/events.ts'
import type { Forwarding } from '../forwarding/forwarding.ts'
import type { Port, Remote, VirtualService } from '../forwarding/values.ts'
import type { ClusterNode } from '../gossip.ts'
import { type Claim, claimKey, claimOf, CLAIMS, type Conflict, ranked, resolveAddress } from './claims.ts'
import { nodeIdOf } from './engines.ts'
import type { Notice } from './messages.ts'
import type { Settings } from './options.ts'
import type { Endpoint, EndpointFilter, Peer, Vip } from './types.ts'

/** The ID of the only network in the forwarding tables. */
export const NETWORK = 'overlay'

/** `vtep` is null for this host. New connections avoid a doubtful host: it is silent, or its tunnel is closed. */
type Host = Readonly<{ name: string; vtep: string | null; isDoubtful: boolean }>

export class Directory {
  /** By name. */
  readonly peers = new WatchedMap<Peer>()
  /** By claimKey(). */
  readonly endpoints = new WatchedMap<Endpoint>()
  /** By address. */
  readonly vips = new WatchedMap<Vip>()
  readonly #conflicts = new WatchedMap<Conflict>()
  /** By node ID, including this host. */
  readonly #hosts = new WatchedMap<Host>()
  /** By claimKey(). */
  readonly #claims = new WatchedMap<Claim>()
  readonly #claimsAt = this.#claims.index(({ address }) => address)
  readonly #endpointsAt = this.endpoints.index(({ address }) => address)
  readonly #endpointsNamed = this.endpoints.index(({ namespace }) => namespace)
  readonly #endpointsOn = this.endpoints.index(({ host }) => host)
  readonly #conflictsAt = this.#conflicts.index(({ address }) => address)
  /** By the address of a backend. */
  readonly #vipClaims = new MultiMap<string, Claim>()
  /** The addresses that follow() must resolve, and those that writeTo() must then write. */
  readonly #unresolved = new Set<string>()
  readonly #unwritten = new Set<string>()
  readonly #settings: Settings
  readonly #node: string

  constructor(settings: Settings, emit: (notice: Notice) => void) {
    this.#settings = settings
    this.#node = nodeIdOf(settings)
    this.peers.watch((_, after, before) =>
      emit({ type: 'peer', action: actionOf(after, before), peer: after ?? before! })
    )
    this.endpoints.watch((_, after, before) =>
      emit({ type: 'endpoint', action: actionOf(after, before), endpoint: after ?? before! })
    )
    this.vips.watch((_, after, before) => emit({ type: 'vip', action: actionOf(after, before), vip: after ?? before! }))
    this.#conflicts.watch((_, conflict) => conflict && emit({ type: 'conflict', ...conflict }))
    this.#claims.watch((_, after, before) => {
      for (const claim of [before, after]) {
        if (claim?.kind === 'vip') {
          for (const backend of claim.backends) this.#vipClaims.toggle(backend, claim, claim === after)
        }
      }
      this.#touch((after ?? before)!.address)
    })
    const claimsOf = this.#claims.index(({ node }) => node)
    this.#hosts.watch(node => claimsOf(node).forEach(({ address }) => this.#touch(address)))
  }

  /** The claims of all live hosts for one address, oldest first. */
  claimsFor(address: string): Claim[] {
    return ranked(this.#claimsAt(address).values()).filter(({ node }) => this.#hosts.has(node))
  }

  /** An active endpoint that matches. */
  findEndpoint({ address, host, namespace }: EndpointFilter): Endpoint | undefined {
    const candidates = address !== undefined ? this.#endpointsAt(address)
      : namespace !== undefined ? this.#endpointsNamed(namespace) : this.#endpointsOn(host!)
    return [...candidates.values()].find(one =>
      one.state === 'active' && one.host === (host ?? one.host) && one.namespace === (namespace ?? one.namespace)
    )
  }

  peerNames(...states: Peer['state'][]): string[] {
    return [...this.peers.values()].filter(({ state }) => states.includes(state)).map(({ name }) => name)
  }

  /** Records changed rows for the next follow(). */
  apply(changes: readonly Change[]): void {
    for (const { isShown, key, new: row, table } of changes) {
      if (table === CLAIMS.name) this.#claims.put(key, isShown ? claimOf(row!) ?? undefined : undefined)
    }
  }

  /** Reads the members, and resolves the addresses whose claims or hosts have changed. */
  follow(gossip: Pick<ClusterNode, 'members' | 'mesh'>, tunnelOf: (peer: string) => Peer['tunnel']): void {
    const peers = new Map<string, Peer>()
    const hosts = new Map<string, Host>([[this.#node, { name: this.#settings.name, vtep: null, isDoubtful: false }]])
    for (const { address, id, name, state } of gossip.members()) {
      if (id === null || id === this.#node) continue
      const tunnel = tunnelOf(name)
      const isDoubtful = tunnel === 'closed' || gossip.mesh.keepAliveOf(name)?.doubt != null
      peers.set(name, { name, address: address.host, state, tunnel })
      hosts.set(id, { name, vtep: address.host, isDoubtful })
    }
    replace(this.peers, peers)
    replace(this.#hosts, hosts)
    for (const address of drain(this.#unresolved)) {
      const { conflicts, endpoints, vip } = resolveAddress(address, one => this.claimsFor(one),
        node => hosts.get(node)!.name)
      replace(this.endpoints, endpoints, this.#endpointsAt(address).keys())
      put(this.vips, address, vip)
      replace(this.#conflicts, conflicts, this.#conflictsAt(address).keys())
      this.#unwritten.add(address)
    }
  }

  /** Call it directly after follow(). */
  writeTo({ remotes, services }: Pick<Forwarding, 'remotes' | 'services'>): void {
    for (const address of drain(this.#unwritten)) {
      put(remotes, address, this.#remoteAt(address))
      put(services, address, this.#serviceAt(address))
    }
  }

  /** A namespace that has lost its address to an older claim keeps its TAP, but has no port until that claim ends. */
  writePortsTo({ ports }: Pick<Forwarding, 'ports'>,
    attached: Iterable<Readonly<{ portId: number; port: Port }>>): void {
    const active = [...attached].filter(({ port }) => {
      const endpoint = this.endpoints.get(claimKey(this.#node, port.address))
      return endpoint?.state === 'active' && endpoint.namespace === port.netns
    })
    replace(ports, new Map(active.map(({ port, portId }) => [portId, port])))
  }

  /** A remote's VTEP is the address at which its host gossips, so no row can direct frames to another machine. */
  #remoteAt(address: string): Remote | undefined {
    const host = this.#endpointHost(address)
    if (host === undefined || host.vtep === null) return undefined
    const vtep = { address: host.vtep, port: this.#settings.vxlanPort, marksPartial: true }
    return { network: NETWORK, address, mac: macOf(address), vtep }
  }

  #serviceAt(address: string): VirtualService | undefined {
    const vip = this.vips.get(address)
    if (vip === undefined) return undefined
    const backends = vip.backends.map(one => ({ address: one, weight: 1,
      isDoubtful: this.#endpointHost(one)!.isDoubtful })
    )
    return { network: NETWORK, vip: address, scheduler: vip.scheduler, backends }
  }

  #endpointHost(address: string): Host | undefined {
    const [winner] = this.claimsFor(address)
    return winner?.kind === 'endpoint' ? this.#hosts.get(winner.node) : undefined
  }

  /** A change of an address also affects the VIPs that have it as a backend. */
  #touch(address: string): void {
    this.#unresolved.add(address)
    for (const claim of this.#vipClaims.get(address)) this.#unresolved.add(claim.address)
  }
}

/** Replaces the entries at `keys`, by default all, with `wanted`. Watchers see only those that differ. */
function replace<V, K>(map: WatchedMap<V, K>, wanted: ReadonlyMap<K, V>, keys: Iterable<K> = map.keys()): void {
  for (const key of keys) if (!wanted.has(key)) map.delete(key)
  for (const [key, value] of wanted) put(map, key, value)
}

function put<V, K>(map: WatchedMap<V, K>, key: K, value: V | undefined): void {
  if (!isDeepStrictEqual(map.get(key), value)) map.put(key, value)
}

function actionOf(after: unknown, before: unknown): 'add' | 'update' | 'remove' {
  if (after === undefined) return 'remove'
  return before === undefined ? 'add' : 'update'
}
