// What managers decide about nodes: availability, labels, role and removal. These rows are separate from those that each
// node writes about itself.
import { ConflictError, NotFoundError } from '../../../base/errors.ts'
import { plural } from '../../../base/text.ts'
import { OBJECT_ID } from '../../../cluster/identity/member.ts'
import { findNodeToRemove, removalWarning } from '../../../cluster/services/placement/node-removal.ts'
import { strandedWarnings } from '../../../cluster/services/placement/volume-users.ts'
import { type NodeSpecRow, TABLE_NODE_SPEC } from '../../../cluster/services/rows.ts'
import type { Write } from '../../../cluster/tables/events.ts'
import type { Planned } from '../../../cluster/tables/plan.ts'
import { KEY_VOTERS } from '../../store/records/cluster-rows.ts'
import { encodeRow } from '../../store/records/shapes.ts'
import type { ClusterLife } from './life.ts'
import type { Gone } from './revocations.ts'
import { checkRoleChange, roleWrite } from './role-decisions.ts'
import { specVersionOf } from './show.ts'
import type { NodeChange, NodeView } from './views.ts'

/** @throws ConflictError if the role cannot be changed */
export function planNodeUpdate(life: ClusterLife, nodes: readonly NodeView[], node: NodeView,
  change: NodeChange): Readonly<{ isNewRole: boolean; spec: NodeSpecRow; warnings: string[]; writes: Write[] }> {
  const { availability, labelsAdd = {}, labelsRemove = [], role } = change
  const before = life.records.nodeSpecs.get(node.id)
  const version = specVersionOf(before)
  if (change.specVersion !== undefined && change.specVersion !== version) {
    throw new ConflictError(`update out of sequence: node ${node.name} is at spec version ${version}, `
      + `not ${change.specVersion}; inspect the node again and retry`, { node: node.name, version })
  }
  const labels = { ...before?.labels, ...labelsAdd }
  for (const key of labelsRemove) delete labels[key]
  const spec: NodeSpecRow = { availability: availability ?? before?.availability ?? 'active', labels,
    version: version + 1 }
  const writes = [{ table: TABLE_NODE_SPEC, key: node.id, value: encodeRow(spec) }]
  const { facts, nodes: rows } = life.records
  const changed = { ...facts.nodes.get(node.id)!, role: role ?? node.pendingRole ?? node.role,
    labels: { ...rows.get(node.id)?.labels, ...labels } }
  const warnings = strandedWarnings(facts, [changed])
  if (role === undefined || role === (node.pendingRole ?? node.role))
    return { isNewRole: false, spec, warnings, writes }
  checkRoleChange(life.records, nodes, node, role)
  // If this node demotes itself, the manager that takes over rotates the token.
  const token = role === 'worker' && !node.self ? [life.trust.keys.rotateSecrets(['manager'])] : []
  return { isNewRole: true, spec, warnings, writes: [...token, ...writes, roleWrite(node.id, { role })] }
}

/** @throws ConflictError for a node that is up unless `force` is true; NotFoundError */
export function planNodeRemoval(life: ClusterLife, nodes: readonly NodeView[], which: string,
  force: boolean): Planned<void> {
  const { trust } = life
  const node = findRemovable(life, nodes, which, force)
  if (!('status' in node))
    return force ? { writes: trust.revocation(node), result: () => trust.expel(node) } : { writes: [] }
  if (node.self)
    throw new ConflictError('a node cannot remove itself; run `tapmesh leave` instead', { node: node.name })
  if (node.status === 'Ready' && !force) {
    throw new ConflictError(`node ${node.name} is not down and cannot be removed; `
      + 'run `tapmesh leave` on that node, or use --force', { node: node.name })
  }
  if (node.diskFault !== undefined && !force) {
    throw new ConflictError(`the disk of node ${node.name} does not work, but its tasks still run; repair the disk, `
      + 'turn the host off, or use --force', { node: node.name })
  }
  // During a change of its role, in either direction, a node may hold what a manager holds.
  const revocation = trust.revocation(node.pendingRole === undefined ? node : { ...node, role: 'manager' })
  return { writes: [{ table: TABLE_NODE_SPEC, key: node.id, value: null }, ...revocation],
    result: () => trust.expel(node, node.epoch) }
}

/**
 * Demotes all other managers. One that returns keeps its tasks and volumes, and hands over its secrets like any demoted
 * manager. The result is advice for the user.
 */
export function planNewCluster(life: ClusterLife, nodes: readonly NodeView[]): Planned<string[]> {
  const { nodeId, records, trust } = life
  const managers = nodes.filter(({ pendingRole, role }) => (pendingRole ?? role) === 'manager').map(({ id }) => id)
  const voters = records.voters.get(KEY_VOTERS)?.voters.map(({ node }) => node) ?? []
  const others = [...new Set([...managers, ...voters])].filter(id => id !== nodeId)
  const names = others.map(id => records.nodes.get(id)?.name ?? id).sort()
  const down = nodes.filter(({ status }) => status === 'Down')
  const isLossy = down.length > 0 && records.voters.get(KEY_VOTERS)?.starts !== undefined
  const demoted = others.flatMap(id => records.facts.nodes.get(id) ?? []).map(node => ({ ...node,
    role: 'worker' as const })
  )
  return {
    writes: others.length === 0
      ? []
      : [trust.keys.rotateSecrets(['manager']), ...others.map(id => roleWrite(id, { role: 'worker' }))],
    result: () => [
      ...others.length === 0 ? [] : [`demoted ${plural(others.length, 'manager')}: ${names.join(', ')}`],
      ...isLossy ? ['changes that only unreachable nodes have are discarded, even if those nodes return'] : [],
      ...strandedWarnings(records.facts, demoted),
      ...down.length === 0 ? [] : [
        `these nodes are down: ${down.map(({ name }) => name).join(', ')}; `
        + removalWarning(down, records.facts.volumesOn)
        + 'remove those that are gone for good with `tapmesh node rm`, because their tasks are replaced only while most '
        + 'nodes are up',
      ],
    ],
  }
}

/**
 * Also a node that has left, because scripts for Swarm remove it next. With `force`, any node that is no longer listed: a
 * copy of its identity could otherwise come back.
 */
function findRemovable(life: ClusterLife, nodes: readonly NodeView[], which: string, force: boolean): NodeView | Gone {
  try {
    return findNodeToRemove(nodes, which)
  } catch (error) {
    if (!(error instanceof NotFoundError)) throw error
    const gone = life.trust.revocations.find(which)
      ?? (OBJECT_ID.test(which) ? { id: which, name: which, role: null } : null)
    if (gone === null) throw error
    if (force || life.trust.revocations.hasLeft(gone.id)) return gone
    throw new NotFoundError(`node "${which}" is no longer in the cluster; `
      + 'use --force to revoke its certificate and rotate any keys it holds', { which })
  }
}
