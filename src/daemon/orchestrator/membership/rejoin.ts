// `join` on a node that is already a member: it reconnects to the specified nodes under its own identity.
import type { Clock } from '../../../base/clock.ts'
import { ConflictError, messageOf } from '../../../base/errors.ts'
import { parseToken } from '../../../cluster/identity/token.ts'
import { formatMeshAddress, type Target } from '../../../cluster/mesh/address.ts'
import { RpcError } from '../../../cluster/rpc/error.ts'
import { clusterView } from './inspect.ts'
import { targetsOf } from './join.ts'
import type { ClusterLife } from './life.ts'
import type { JoinedView, JoinSpec } from './views.ts'

/** Enough to renew a certificate, fetch the keys and switch to them. */
const TIMEOUT_MS = 25_000
const RETRY_MS = 2000

/** A token requests a new membership, unless it is for this cluster and there is something to reconnect. */
export function isRejoin({ health, identity, records, replica }: ClusterLife, { token }: JoinSpec): boolean {
  if (token === undefined) return true
  const isCutOff = !replica.may('run tasks') || [...records.nodes.values()].some(({ hidden }) => hidden)
    || health.peers().some(({ state }) => state === 'suspect')
  return isCutOff && Buffer.compare(parseToken(token).authorityDigest, identity.authority.digest) === 0
}

/** Contacts every address, because each may be in another part of the cluster. @throws ConflictError none worked */
export async function rejoin(life: ClusterLife, spec: JoinSpec, clock: Clock): Promise<JoinedView> {
  const targets = targetsOf(spec.seeds)
  if (!life.node.transport.isListening) {
    throw new ConflictError('this node cannot reconnect while its own address is unavailable; run `tapmesh doctor`')
  }
  const results = await Promise.allSettled(targets.map(target => connect(life, target, clock)))
  const reached = targets.filter((_, n) => results[n]!.status === 'fulfilled')
  const notices = results.flatMap((result, n) =>
    result.status === 'fulfilled' || reached.some(({ host }) => host === targets[n]!.host) ? []
      : messageOf(result.reason)
  )
  if (reached.length === 0) throw new ConflictError(notices.join('; '))
  if ((spec.token ?? spec.advertise ?? spec.listen ?? spec.dataPath) !== undefined) {
    notices.push('this node is already a member and keeps its role and addresses; the options were ignored')
  }
  return { ...clusterView(life), through: formatMeshAddress(reached[0]!), reconnected: true,
    ...notices.length > 0 && { notices } }
}

async function connect(life: ClusterLife, target: Target, clock: Clock): Promise<void> {
  const { node, trust: { reconnection } } = life
  const place = formatMeshAddress(target)
  for (const endMs = clock.nowMs() + TIMEOUT_MS;;) {
    const comparison = await reconnection.reconnect(target, true).catch((error: unknown) => {
      if (!(error instanceof RpcError) || error.reason !== 'wrong-cluster') throw error
      throw new ConflictError(
        `this node is already part of cluster "${life.identity.cluster.name}", and ${place} belongs `
          + 'to another; check the address, or run `tapmesh leave` first',
      )
    })
    const { keys, peer: { nodeId, nodeName } } = comparison
    if (node.nameHolder !== null) {
      throw new ConflictError(`the node at ${node.nameHolder.host} is using this node's name; run \`tapmesh doctor\``)
    }
    if (nodeId === life.nodeId) throw new ConflictError(`${place} is this node; specify the address of another node`)
    const isConnected = (): boolean => reconnection.isConnected(comparison)
    await node.until(isConnected, RETRY_MS)
    if (isConnected()) return
    if (clock.nowMs() < endMs) continue
    if (keys === 'newer' && reconnection.refusal !== null) throw new ConflictError(reconnection.refusal)
    throw new ConflictError(keys === 'newer' || keys === 'older'
      ? `${
        keys === 'newer' ? 'this node' : nodeName
      } has outdated gossip keys and reaches no manager that has the current `
        + 'ones; start a manager, and run `tapmesh join` with its address on the outdated node'
      : `${nodeName} (${place}) accepts this node, but gossip fails; allow TCP and UDP port ${target.port} in both `
        + 'directions, and check the address in `tapmesh status` on both nodes')
  }
}
