// The health of the other nodes, combined from four kinds of probe. Everything that shows a peer reads it here.
// - SWIM decides whether a node is alive.
// - Keepalives on the gossip port notice silence, in either direction, within a second.
// - ICMP echoes measure the MTU of the underlay path.
// - Tunnel probes on the VXLAN port find out whether frames get through.
import { randomInt } from 'node:crypto'
import { familyOf } from '../../../base/ip.ts'
import { componentLog } from '../../../base/log.ts'
import { makeRandom } from '../../../base/prng.ts'
import { formatMeshAddress } from '../../../cluster/mesh/address.ts'
import type { ClusterNode, GossipMember } from '../../../overlay/gossip.ts'
import { setPathMtu } from '../../network/underlay/path-mtu.ts'
import { PathProber } from '../../network/underlay/path-prober.ts'
import { setIpv6Nodes } from '../../network/underlay/task-mtus.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import type { ClusterRecords } from '../../store/records/records.ts'
import type { ClusterHost } from './host.ts'
import { pingMesh, pingUnderlay } from './ping.ts'
import { isPresent } from './show.ts'
import { ClusterTunnels } from './tunnels.ts'
import type { NodeView, PeerView, PingView } from './views.ts'

type Cluster = Readonly<{ node: ClusterNode; records: ClusterRecords; isRemoved(nodeId: string): boolean }>
  & Pick<ClusterLink, 'dataAddress' | 'nodeId'>

export class PeerHealth {
  readonly tunnels: ClusterTunnels
  readonly #host: ClusterHost
  readonly #cluster: Cluster
  #paths: PathProber
  /** The last value that was queued. */
  #hasIpv6Nodes: boolean | undefined
  /** As it was when #paths was made. */
  #underlay: ClusterHost['plane']['underlay']

  /** @param name of this node */
  constructor(host: ClusterHost, cluster: Cluster, name: string) {
    this.#host = host
    this.#cluster = cluster
    this.#paths = makeProber(host)
    this.#underlay = host.plane.underlay
    this.tunnels = new ClusterTunnels(host, cluster.node, name, cluster.records.closedTunnels)
    this.tunnels.onSwitch = () => this.#followPaths()
    this.tunnels.onTraffic = traffic => this.#paths.setTraffic(traffic)
  }

  start(): void {
    this.#paths.start([])
    this.tunnels.start()
  }

  /** Members or node rows have changed. Only present nodes are probed, and of restarting ones only the path. */
  follow(): void {
    const { dataAddress, records } = this.#cluster
    const ends = this.#present().flatMap(({ id, name }) => {
      const row = records.nodes.get(id!)
      if (row === undefined || records.restarting.has(id!)) return []
      const { advertised: address, local } = records.dataAddresses.get(id!)!
      return [{ name, address, ...local !== address && { local }, port: row.port, meshPort: row.meshPort }]
    })
    // A node that is down may have the name of the one that replaced it, so it comes first.
    const peers = [...records.nodes].toSorted(([, a], [, b]) => Number(b.hidden) - Number(a.hidden))
      .map(([id, { name }]) => ({ name, ...records.dataAddresses.get(id)! }))
    this.tunnels.follow(dataAddress, ends, peers)
    this.#followPaths()
    this.#followFamilies()
  }

  /** Nodes that are down count too, so that a failure does not change the MTU of tasks. */
  #followFamilies(): void {
    const host = this.#host
    const hasIpv6Nodes = [...this.#cluster.records.nodes.values()].some(({ address }) => familyOf(address) === 6)
    if (hasIpv6Nodes === (this.#hasIpv6Nodes ?? host.state.hasIpv6Nodes)) return
    this.#hasIpv6Nodes = hasIpv6Nodes
    host.changes.runSurely(() => setIpv6Nodes(host, hasIpv6Nodes))
      .catch(error => host.log.warn({ err: error }, 'failed to apply the MTU for IPv6 nodes'))
  }

  #present(): GossipMember[] {
    const { node, records } = this.#cluster
    return node.members()
      .filter(member => member.id !== null && (isPresent(member) || records.restarting.has(member.id)))
  }

  /** The path MTU is measured where frames go. */
  #followPaths(): void {
    const { node, records } = this.#cluster
    this.#paths.setMembers(this.#present().map(({ address, id, name }) => ({ name,
      address: this.tunnels.destinationOf(name, records.dataAddresses.get(id!)?.advertised ?? node.mesh.route(address).host) })))
  }

  /** The underlay has another address, so all paths are new. */
  move(): void {
    this.#paths.close()
    this.#paths = makeProber(this.#host)
    this.#underlay = this.#host.plane.underlay
    this.#paths.start([])
    this.follow()
  }

  /** The tunnels may have another IPv6 address or MTU now. */
  followUnderlay(): void {
    const { address6, mtu } = this.#host.plane.underlay
    if (address6 !== this.#underlay.address6 || mtu !== this.#underlay.mtu) this.move()
  }

  /** A removed node that still gossips, for example from a backup of its identity, counts as gone. */
  members(): GossipMember[] {
    const { node } = this.#cluster
    return node.members().map(member => member.id === null || !isPresent(member) ? member
      : this.#cluster.isRemoved(member.id)
        ? { ...member, state: 'left', reason: 'no longer in the cluster; being notified' }
        : node.tables.isOverdue(member.id) ? { ...member, state: 'dead', reason: 'restart timed out' } : member)
  }

  peers(): PeerView[] {
    const { node: { mesh, tables }, nodeId, records: { suspended } } = this.#cluster
    const nowMs = this.#host.clock.nowMs()
    const replicas = new Map(tables.peers().map(peer => [peer.name, peer]))
    return this.members().map((member): PeerView => {
      const { address, heardMs, host6, id, localHost, name, reason, roundTripMs, source, state } = member
      const keepAlive = mesh.keepAliveOf(name)
      // Nodes of older releases send no keepalives to a node whose disk has failed.
      const doubt = suspended.has(nodeId) ? null : keepAlive?.doubt ?? null
      const { clockAheadMs = null, isEqual = null } = replicas.get(name) ?? {}
      // A node whose disk has failed takes no part in comparisons.
      const isCompared = isEqual !== null && !suspended.has(id ?? '') && !suspended.has(nodeId)
      const tunnel = this.tunnels.view(name)
      return {
        name, id, mesh: formatMeshAddress(address), state,
        ...host6 !== undefined && { mesh6: formatMeshAddress({ ...address, host: host6 }) },
        ...localHost !== undefined && { localMesh: formatMeshAddress({ ...address, host: localHost }),
          usesLocal: mesh.route(address).host === localHost },
        ...source !== undefined && { source: formatMeshAddress(source) },
        reason: state === 'left' ? reason : doubt ?? reason, doubtful: doubt !== null,
        // Keepalives are more frequent than the probes of SWIM.
        rttMs: keepAlive?.roundTripMs ?? roundTripMs,
        tables: !isCompared ? 'unknown' : isEqual ? 'equal' : 'differ',
        lastSeenMsAgo: Number.isFinite(heardMs) ? Math.max(0, nowMs - heardMs) : null,
        pathMtuOctets: this.#paths.mtuOctets(name), clockAheadMs, ...tunnel !== null && { tunnel },
      }
    }).sort((a, b) => a.name < b.name ? -1 : 1)
  }

  /** Measures one node now. */
  async ping({ id, name }: NodeView, count: number, signal: AbortSignal): Promise<PingView> {
    const { advertised: address } = this.#cluster.records.dataAddresses.get(id)!
    const { clock, plane } = this.#host
    const run = { clock, count, signal, notes: [] as string[] }
    const { absent } = this.#paths
    if (absent !== null) run.notes.push(`underlay latency not measured: ${absent}`)
    this.#paths.rise(name)
    const [underlay, mesh] = await Promise.all([
      absent === null ? pingUnderlay(run, plane.underlay, this.tunnels.destinationOf(name, address)) : null,
      pingMesh(run, () => this.#cluster.node.mesh.keepAliveOf(name)), this.tunnels.look(name),
    ])
    const tunnel = this.tunnels.view(name)
    return { node: name, underlay, mesh, pathMtuOctets: this.#paths.mtuOctets(name),
      notes: [...run.notes, ...tunnel?.faults ?? []], ...tunnel !== null && { tunnel } }
  }

  close(): void {
    this.#paths.close()
    this.tunnels.close()
  }
}

function makeProber(host: ClusterHost): PathProber {
  const { changes, clock, log, plane, state } = host
  return new PathProber({
    clock, random: makeRandom(randomInt(2 ** 32)), log: componentLog(log, 'paths'),
    underlay: plane.underlay, beforeOctets: state.pathMtu,
    onPathMtu: octets => void changes.runSurely(() => setPathMtu(host, octets))
      .catch(error => log.warn({ err: error }, 'failed to apply the path MTU')),
  })
}
