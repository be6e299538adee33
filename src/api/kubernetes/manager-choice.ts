// Which node to promote or demote next. The ranking uses only what Kubernetes reports, so both sides of a partition keep
// the same managers. Each change gives the CA key to another machine, so a better candidate displaces no manager.
import type { NodeView } from '../client.ts'
import type { KubernetesNode } from './api.ts'

export type Member = Pick<NodeView, 'id' | 'name' | 'self' | 'role' | 'pendingRole' | 'status' | 'mesh' | 'version'>
export type RoleChange = Readonly<{ member: Member; role: Member['role']; reason: string }>

export type Facts = Readonly<{
  members: readonly Member[]
  /** By their names in tapmesh. */
  nodes: ReadonlyMap<string, KubernetesNode>
  /** The members that are or were Kubernetes nodes. The others were joined by hand, and keep their roles. */
  managed: readonly string[]
  /** The number of nodes that the other side of a partition may have promoted. */
  reserved: number
  managersMax: number
  /** Whether every daemon gossips on its node IP. */
  usesNodeIp: boolean
}>

/** A change in progress counts as complete. */
export const isManager = ({ pendingRole, role }: Member): boolean => (pendingRole ?? role) === 'manager'

const isSettled = ({ pendingRole, status }: Member): boolean => status === 'Ready' && pendingRole === undefined

export function nextRoleChange(facts: Facts): RoleChange | undefined {
  const { managed, managersMax, members, nodes, reserved } = facts
  const isDeleted = ({ name }: Member): boolean => managed.includes(name) && !nodes.has(name)
  const isInService = ({ name }: Member): boolean => nodes.get(name)?.isInService ?? true
  const managers = members.filter(member => isManager(member) && !isDeleted(member))
  const demote = (among: Member[], reason: string): RoleChange | undefined => {
    const member = among.find(({ self }) => !self) ?? among[0]
    return member && { member, role: 'worker', reason }
  }

  const deleted = members.filter(member => isManager(member) && isDeleted(member))
  if (deleted.length > 0 && managers.some(isSettled)) return demote(deleted, 'its node was deleted')

  if (managers.length > managersMax) {
    const kept = managers.filter(({ name }) => !nodes.has(name))
    const others = (): Member[] => managers.filter(member => !kept.includes(member))
    while (kept.length < managersMax) kept.push(best(others(), kept, nodes)!)
    // An upgrade that is undone halfway leaves the roles as they were.
    const running = managers.filter(({ name, status }) => status !== 'Down' && nodes.has(name))
    const isUpgrading = new Set(running.map(({ version }) => version)).size > 1
    return isUpgrading || !kept.some(isSettled) ? undefined : demote(others(), 'the cluster has too many managers')
  }

  const candidate = best(members.filter(member => isCandidate(member, facts)), managers, nodes)
  const isKeyBeingErased = members.some(member =>
    member.pendingRole === 'worker' && member.status === 'Ready' && !isDeleted(member)
  )
  if (candidate === undefined) return undefined
  if (managers.length + reserved + Number(isKeyBeingErased) < managersMax) {
    return { member: candidate, role: 'manager', reason: 'the cluster has too few managers' }
  }

  // A node pool is cordoned before it is deleted, perhaps all at once.
  if (isKeyBeingErased || !isInService(candidate) || managers.filter(isInService).length > managersMax / 2)
    return undefined
  return demote(managers.filter(member => !isInService(member) && isSettled(member) && !member.self),
    'too many managers are cordoned or unreachable')
}

/** The worker token admits any free name, but only at an address where the joining daemon responds. */
function isCandidate(member: Member, { nodes, usesNodeIp }: Facts): boolean {
  const node = nodes.get(member.name)
  if (node === undefined || member.role !== 'worker' || !isSettled(member)) return false
  return !usesNodeIp || node.addresses.some(address => member.mesh.startsWith(`${address}:`))
}

/** The member that is least likely to disappear together with those already chosen. */
function best(among: readonly Member[], chosen: readonly Member[], nodes: Facts['nodes']): Member | undefined {
  const inZone = ({ zone }: KubernetesNode): number =>
    chosen.filter(({ name }) => nodes.get(name)?.zone === zone).length
  return among.toSorted((one, other) => {
    const [a, b] = [nodes.get(one.name)!, nodes.get(other.name)!]
    return Number(b.isInService) - Number(a.isInService) || Number(b.isControlPlane) - Number(a.isControlPlane)
      || inZone(a) - inZone(b) || a.createdMs - b.createdMs || (a.name < b.name ? -1 : 1)
  })[0]
}
