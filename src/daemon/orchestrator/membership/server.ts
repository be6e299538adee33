// The RPC server of one membership, with the rules for admitting a node.
import type { Socket } from 'node:net'
import { messageOf } from '../../../base/errors.ts'
import { familyOf } from '../../../base/ip.ts'
import { RateLimitedLog } from '../../../base/rate-limited-log.ts'
import { FEATURES, HOLD_LEVELS } from '../../../cluster/features/level.ts'
import type { Identity } from '../../../cluster/identity/identity.ts'
import { type Candidate, JoinAuthority, type Objection, type RoleGrant } from '../../../cluster/identity/join-authority.ts'
import { levelOfJoinVersion } from '../../../cluster/legacy/capabilities.ts'
import { RpcDispatcher } from '../../../cluster/rpc/dispatcher.ts'
import type { RpcHandlers } from '../../../cluster/rpc/handlers.ts'
import { refuse } from '../../../cluster/rpc/protocol.ts'
import { JOIN_CONNECTIONS_MAX, RpcServer } from '../../../cluster/rpc/server.ts'
import { KEY_SETTINGS, KEY_VOTERS } from '../../store/records/cluster-rows.ts'
import { levelInUse } from '../../store/records/facts.ts'
import { KEY_RING, TABLE_CLUSTER } from '../../store/records/shapes.ts'
import { announcedRing } from './announced-ring.ts'
import { familiesOf, familyFault, type NodeAddresses } from './families.ts'
import type { KeyRotation } from './key-rotation.ts'
import { checkReach } from './reach-check.ts'
import { isPresent } from './show.ts'
import type { TrustParts } from './trust-parts.ts'

/** A node that went without a word counts as alive for some seconds more. */
const NAME_RETRY_MS = 2000

export type ClusterServer = Readonly<{
  accept(socket: Socket): void
  /** Present the current certificate from now on. */
  renew(): void
  /** A member with this name has left the cluster. */
  freeName(nodeName: string): void
  counters(): Readonly<Record<string, number>>
  close(): void
}>

export function makeServer(parts: TrustParts, handlers: RpcHandlers, keys: KeyRotation, roles: RoleGrant,
): ClusterServer {
  const { cluster, host: { clock, log, version }, revocations } = parts
  const identity = (): Identity => parts.identity.current
  const isRemoved = (nodeId: string): boolean => revocations.has(nodeId)
  const refused = new RateLimitedLog(log, clock, 'join request rejected')
  const crowded = new RateLimitedLog(log, clock, 'join connection limit reached, mostly by one source address')
  const self = (): NodeAddresses =>
    ({ name: identity().certificate.nodeName, address: cluster.address.host, address6: cluster.address6?.host })
  /** Nodes that are down count, because they may return. Gossip knows a new node before its row arrives. */
  const members = (): NodeAddresses[] => [...new Map([
    ...cluster.health.members().filter(member => member.id !== null && isPresent(member))
      .map(({ address, host6, name }) => ({ name, address: address.host, address6: host6 })),
    ...cluster.records.nodes.values(), self(),
  ].map(node => [node.name, node])).values()]
  const authority = new JoinAuthority(handlers, {
    clock, identity, isRemoved, roles,
    revocations: count => keys.handout.revocations(count),
    seeds: address => cluster.places(familyOf(address)),
    reach: async (request, source) => {
      const newcomer = { name: 'this node', address: request.address }
      if (familiesOf(self()).includes(familyOf(request.address))) return checkReach(cluster, request, source)
      return refuse('not-admitted', familyFault(newcomer, members())!)
    },
    objection: async candidate => {
      const noMajority = candidate.isRenewal ? null : await cluster.change(() => ({ writes: [] })).then(() => null, messageOf)
      if (noMajority !== null) return { reason: 'not-admitted', retryAfterMs: null, text: noMajority }
      if (!candidate.isRenewal) await keys.untilSwitched()
      const { address, address6, isRenewal, nodeName: name } = candidate
      const text = isRenewal ? null
        : familyFault({ name, address, address6 }, members().filter(member => member.name !== name))
      if (text !== null) return { reason: 'not-admitted', retryAfterMs: null, text }
      return objectionTo(candidate, cluster, identity())
    },
    onCertified: ({ isRenewal, nodeName, role, source }) =>
      log.info({ member: nodeName, role, source }, isRenewal ? 'node renewed' : 'node joined'),
  })
  handlers.register('ring', ({ revocationsMax }) => ({
    ...announcedRing(identity().ring, cluster.node.tables.get(TABLE_CLUSTER, KEY_RING)),
    ...revocationsMax !== undefined && { revocations: keys.handout.revocations(revocationsMax) },
  }))
  handlers.register('call-back', request => cluster.reachCaller.callBack(request))
  const dispatcher = new RpcDispatcher({
    clock, version, handlers, identity, isRemoved,
    keyRefusal: member => keys.handout.refusal(member),
    isListed: nodeId => cluster.records.nodes.has(nodeId),
    isDemoted: nodeId => cluster.records.roles.get(nodeId)?.role === 'worker',
    managers: () => cluster.managerPlaces(),
    families: () =>
      ({ families: familiesOf(self()), needsIpv6: members().some(({ address }) => familyOf(address) === 6) }),
    onRefusal: (source, refusal) => refused.warn(source, refusal),
  })
  const server = new RpcServer(
    { dispatcher, identity: identity(), onCrowd: source => crowded.warn(source, { limit: JOIN_CONNECTIONS_MAX }) })
  return {
    accept: socket => server.accept(socket),
    renew: () => server.renew(identity()),
    freeName: nodeName => authority.freeName(nodeName),
    counters: () => ({ ...dispatcher.counters, ...server.counters }),
    close: () => [refused, crowded, server].forEach(part => part.close()),
  }
}

/**
 * No two live nodes have one name, or one advertised address. A removed node holds neither, although the mesh lists it
 * as alive until failure detection ends.
 */
function objectionTo(candidate: Candidate, cluster: TrustParts['cluster'],
  { certificate }: Identity): Objection | null {
  const { address: own, health } = cluster
  const [level, needed] = [levelOfJoinVersion(candidate.version), levelToJoin(cluster)]
  if (!candidate.isRenewal && level < needed) {
    const max = HOLD_LEVELS.findLast(one => one <= level)
    const hold = max === undefined ? '' : `, or run \`tapmesh cluster feature-level --max ${max}\` on a manager`
    return { reason: 'not-admitted', retryAfterMs: null, text: `${candidate.nodeName} runs an older release, and this `
      + `cluster uses feature level ${needed}; upgrade the node${hold}, then join again` }
  }
  const here = health.members().filter(isPresent)
    .map(({ address, host6, id, name }) => ({ id, name, hosts: [address.host, host6] }))
  here.push({ id: certificate.nodeId, name: certificate.nodeName, hosts: [own.host, cluster.address6?.host] })
  for (const { hosts, id, name } of here) {
    if (id === candidate.nodeId) continue
    // Constraints and DNS ignore case. Older releases admitted such pairs, and they must be able to renew.
    if (candidate.isRenewal ? name === candidate.nodeName : name.toLowerCase() === candidate.nodeName.toLowerCase()) {
      return { reason: 'name-in-use', retryAfterMs: NAME_RETRY_MS,
        text: `the name ${name} is already in use by a live node; change node.name on one of the two nodes` }
    }
    const address = [candidate.address, candidate.address6].find(one => one !== undefined && hosts.includes(one))
    if (address !== undefined) {
      return { reason: 'not-admitted', retryAfterMs: NAME_RETRY_MS,
        text: `the address ${address} is already in use by live node ${name}` }
    }
  }
  return null
}

/** A node below this level would misread what the cluster has stored. */
function levelToJoin(cluster: TrustParts['cluster']): number {
  const { node, records } = cluster
  const usesLevel3 = node.tables.hasLargeRows || cluster.steppingDown(true).length > 0 || records.policies.size > 0
    || records.settings.get(KEY_SETTINGS)?.pool !== undefined
    || [...records.networks.values()].some(({ defaultDeny, subnet6 }) => defaultDeny === true || subnet6 !== undefined)
  if (node.tables.hasMarkedRows) return Math.max(levelInUse(records), FEATURES.positions)
  const hasVoters = (records.voters.get(KEY_VOTERS)?.voters.length ?? 0) > 0
  return Math.max(levelInUse(records), hasVoters ? FEATURES.majority : usesLevel3 ? 3 : 1)
}
