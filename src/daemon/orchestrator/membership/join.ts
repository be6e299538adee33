// Joining: the nodes that were named are asked one after the other, until one answers.
import { adaptAdvice } from '../../../base/daemonset.ts'
import { UsageError } from '../../../base/errors.ts'
import { familyOf, isIp, parseHostPort } from '../../../base/ip.ts'
import { FEATURE_LEVEL } from '../../../cluster/features/level.ts'
import type { ReachOptions } from '../../../cluster/identity/join-reach.ts'
import { joinCluster as joinThrough, type Joined } from '../../../cluster/identity/join-client.ts'
import { joinVersion } from '../../../cluster/legacy/capabilities.ts'
import { formatMeshAddress, MESH_PORT, type Target } from '../../../cluster/mesh/address.ts'
import { RpcError } from '../../../cluster/rpc/error.ts'
import { listenError } from '../../../overlay/gossip.ts'
import { ingressFaults, lacksIngressAddress } from '../../network/networks/free-addresses.ts'
import { reachHint } from './address.ts'
import type { ClusterHost } from './host.ts'
import type { ClusterLife } from './life.ts'
import type { OwnAddresses } from './own-addresses.ts'
import type { JoinSpec } from './views.ts'

type TokenSpec = JoinSpec & { token: string }

/** Of Docker Swarm's managers: who comes from there names it by habit. */
const SWARM_PORT = 2377
/** A node of the same name that has just died is given up by the others within this time. */
export const NAME_WAIT_MS = 20_000
/** How long a join waits for the rows that show whether the node gets an ingress address. Later, `status` reports it. */
const INGRESS_WAIT_MS = 3000
/** After these the next of the named nodes may still help. */
const NOBODY_THERE = new Set(['unreachable', 'no-answer', 'not-a-tapmesh'])
/** Many routers do not hairpin. */
const SAME_NAT_HINT = 'if that node is behind the same NAT as this one, specify its private address instead'
/** By the only family of this node. */
const OTHER_FAMILY_HINTS = {
  4: 'this node has only IPv4: specify an IPv4 address, or add an IPv6 address to its underlay interface',
  6: 'this node has only IPv6: specify an IPv6 address, which an IPv4 node gets with the setting underlay.address6',
} as const

/**
 * @returns also `place`, the one of the named nodes that answered: "192.168.56.11:7946"
 * @throws UsageError, RpcError, ConflictError: nothing was changed
 */
export async function joinCluster(host: ClusterHost, spec: TokenSpec, own: OwnAddresses,
): Promise<Joined & { place: string }> {
  const isForeign = ({ host: seed }: Target): number => Number(isIp(seed) && familyOf(seed) !== familyOf(own.mesh.local))
  const targets = targetsOf(spec.seeds).toSorted((a, b) => isForeign(a) - isForeign(b))
  const failures: string[] = []
  for (const [n, target] of targets.entries()) {
    try {
      return { ...await joinOne(host, spec, own, target), place: formatMeshAddress(target) }
    } catch (error) {
      if (!(error instanceof RpcError) || !NOBODY_THERE.has(error.reason)) throw error
      const next = targets[n + 1]
      if (next?.host !== target.host) failures.push(error.message)
      if (next === undefined && error.reason === 'no-answer' && own.mesh.advertised !== own.mesh.local) {
        throw new RpcError(error.reason, [...failures, SAME_NAT_HINT].join('; '), error.facts)
      }
      if (next === undefined && own.address6 === undefined && targets.every(isForeign)) {
        throw new RpcError(error.reason, [...failures, OTHER_FAMILY_HINTS[own.family]].join('; '), error.facts)
      }
      if (next === undefined) throw failures.length === 1 ? error : new RpcError(error.reason, failures.join('; '))
      host.log.warn({ err: error }, 'join failed; trying the next address')
    }
  }
  throw new UsageError('specify the address of at least one cluster node')
}

async function joinOne(host: ClusterHost, spec: TokenSpec, own: OwnAddresses, target: Target): Promise<Joined> {
  const { clock, config, log, plane, version } = host
  const { mesh, node, underlay } = config
  const { advertised: address, local } = own.mesh
  const probes = (): number => plane.datapath.counts()['underlay.join_probes'] ?? 0
  const reachAt = (localAddress: string, hint: string): ReachOptions => {
    const before = probes()
    return { localAddress, tunnelPort: underlay.port, isTunnelHeard: () => probes() > before, hint,
      explain: error => listenError(error, { host: localAddress, port: mesh.port }) }
  }
  const { address6 } = own
  const hint6 = `the cluster has IPv6-only nodes, so allow inbound TCP and UDP port ${mesh.port} and UDP port `
    + `${underlay.port} over IPv6 from the other nodes, or set underlay.address6 to another address`
  return joinThrough({
    target, token: spec.token, nodeName: node.name, address, clock, version: joinVersion(version, FEATURE_LEVEL),
    port: mesh.port, waitMs: NAME_WAIT_MS,
    reach: { ...reachAt(local, reachHint(host, own, await host.addresses())), data: own.data },
    ipv6: address6 === undefined ? undefined : { address: address6, reach: () => reachAt(address6, hint6) },
    onWait: text => log.warn({ reason: adaptAdvice(text) }, 'waiting to join'),
  })
}

/** For a node that has just joined. */
export async function ingressNotices(host: ClusterHost, life: ClusterLife): Promise<string[]> {
  await life.node.until(() => {
    const { state } = life.replica
    return state === 'current' || (state !== 'fetching' && !lacksIngressAddress(life))
  }, INGRESS_WAIT_MS)
  return ingressFaults(host, life)
}

/** Where Swarm's port was named, and no tapmesh is there, ours is asked. */
export function targetsOf(seeds: readonly string[]): Target[] {
  return seeds.map(seed => parseHostPort(seed, MESH_PORT)).flatMap(target =>
    target.port === SWARM_PORT ? [target, { ...target, port: MESH_PORT }] : [target])
}
