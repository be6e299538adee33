// The rules by which a node changes its role. A manager records a decision in a signed row; the node then exchanges its
// certificate at a manager.
//
// A demoted manager stops acting as one when it reads the decision, but keeps the CA key until a manager that is not
// demoted itself confirms the demotion. Each confirmation therefore leaves a holder of the key, in whatever order
// concurrent decisions arrive. Rows that the node signed before the confirmation stay valid: some nodes may have
// accepted them, so refusing them elsewhere would keep the tables from converging.
import { z } from 'zod'
import { type Role, ROLES } from './member.ts'

export const roleRow = z.object({
  role: z.enum(ROLES),
  /** Of a confirmed demotion: the manager certificate signs no valid row from this time on. Milliseconds since 1970. */
  retiredAt: z.number().min(0).optional(),
})
export type RoleRow = z.output<typeof roleRow>

/** What one node knows of another, or of itself. Without a decision, a node has the role that it joined with. */
export type RoleState = Readonly<{
  certified: Role
  decision: RoleRow | undefined
  /** It was promoted, and has not copied the secrets and configs yet. */
  isCopying: boolean
}>

/** The role in which a node acts: a demotion counts at once, a promotion when the node has its certificate. */
export function activeRole({ certified, decision }: RoleState): Role {
  return decision?.role === 'worker' ? 'worker' : certified
}

/** The role of an incomplete change. A worker confirms a demotion too, since it may have received the key. */
export function pendingRole({ certified, decision, isCopying }: RoleState): Role | undefined {
  if (decision === undefined) return undefined
  return decision.role !== certified || isUnconfirmed(decision) || isCopying ? decision.role : undefined
}

/** A demoted manager that may still be the only holder of a key or a secret. */
export function isSteppingDown({ certified, decision }: RoleState): boolean {
  return certified === 'manager' && isUnconfirmed(decision)
}

export function isUnconfirmed(decision: RoleRow | undefined): boolean {
  return decision?.role === 'worker' && decision.retiredAt === undefined
}

/** Concurrent demotions have left no manager, so this node must remain one. @param others including those that are down */
export function mustRemain(own: RoleState, others: readonly RoleState[]): boolean {
  return isSteppingDown(own) && others.every(other => activeRole(other) === 'worker')
}

/** Whether a server gives a client the certificate for `role`. @param decision about the client, as the server has it */
export function mayGrant(server: RoleState, decision: RoleRow | undefined, role: Role): boolean {
  return activeRole(server) === 'manager' && decision?.role === role
}
