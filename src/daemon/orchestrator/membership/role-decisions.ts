// A manager's decision to promote or demote a node, and what speaks against it.
import { ConflictError } from '../../../base/errors.ts'
import type { Role } from '../../../cluster/identity/member.ts'
import type { RoleRow } from '../../../cluster/identity/roles.ts'
import type { Write } from '../../../cluster/tables/events.ts'
import { roleKey } from '../../store/records/cluster-rows.ts'
import { requireFeature } from '../../store/records/facts.ts'
import type { ClusterRecords } from '../../store/records/records.ts'
import { encodeRow, TABLE_CLUSTER } from '../../store/records/shapes.ts'
import type { NodeView } from './views.ts'

/** How long a request waits for a node that is up to take its new role. */
export const ROLE_WAIT_MS = 20_000
const NAMES_SHOWN_MAX = 5

export function roleWrite(nodeId: string, row: RoleRow | null): Write {
  return { table: TABLE_CLUSTER, key: roleKey(nodeId), value: row && encodeRow(row) }
}

/** @throws ConflictError */
export function checkRoleChange(records: ClusterRecords, nodes: readonly NodeView[], node: NodeView, role: Role): void {
  requireFeature(records, 'roles', `changing the role of node ${node.name}`)
  if (role === 'manager') return
  const refuse = (reason: string): never => {
    throw new ConflictError(`cannot demote node ${node.name}: ${reason}`, { node: node.name })
  }
  const managers = nodes.filter(other => other.role === 'manager' && other.id !== node.id)
  if (managers.length === 0) refuse('it is the last manager of the cluster; promote another node first')
  if (!managers.some(({ status }) => status === 'Ready')) {
    refuse(`no other manager is reachable; start ${namesOf(managers)}, or promote another node first`)
  }
}

function namesOf(nodes: readonly NodeView[]): string {
  const names = nodes.slice(0, NAMES_SHOWN_MAX).map(({ name }) => name).join(', ')
  return nodes.length > NAMES_SHOWN_MAX ? `${names} and ${nodes.length - NAMES_SHOWN_MAX} more` : names
}
