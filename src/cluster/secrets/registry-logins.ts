// A registry login that managers share is a secret with a name that follows from the registry, so it is stored and
// sent like any other, and managers of older releases keep a copy. Only the rule for who may have it differs.
import { createHash } from 'node:crypto'
import { fullName } from '../services/spec/image-names.ts'
import { type Asker, type RightsFacts, runsService } from './rights.ts'
import type { ContentRow } from './rows.ts'

/** The label of such a secret. Its value is the scope of the login: a registry, perhaps with a namespace. */
export const SCOPE_LABEL = 'tapmesh.registry'

export function loginSecretName(scope: string): string {
  return `registry-login-${createHash('sha256').update(scope).digest('hex').slice(0, 16)}`
}

/** The scope of the login that a secret holds; null for an ordinary secret. */
export function loginScopeOf({ labels, name }: Pick<ContentRow, 'labels' | 'name'>): string | null {
  const scope = labels[SCOPE_LABEL]
  return scope !== undefined && name === loginSecretName(scope) ? scope : null
}

/** Whether a login applies to an image. */
export function isInScope(image: string, scope: string): boolean {
  const full = fullName(image)
  return full.startsWith(`${scope}/`) || (scope.includes('/') && [':', '@'].some(end => full.startsWith(scope + end)))
}

/** Managers may, and so may a node that has a task of a service whose image the login applies to. */
export function mayHaveLogin(asker: Asker, scope: string, facts: RightsFacts): boolean {
  return asker.role === 'manager'
    || runsService(asker, facts, ({ task: { image } }) => image !== undefined && isInScope(image, scope))
}
