// A registry login that managers share is a secret with a name that follows from the registry, so it is stored and
// sent like any other, and managers of older releases keep a copy. Only the rule for who may have it differs.
import { createHash } from 'node:crypto'
import { type Asker, type RightsFacts, runsService } from './rights.ts'
import type { ContentRow } from './rows.ts'

/** The label of such a secret. Its value is the scope of the login: a registry, perhaps with a namespace. */
export const SCOPE_LABEL = 'tapmesh.registry'
export const DEFAULT_REGISTRY = 'docker.io'

export function loginSecretName(scope: string): string {
  return `registry-login-${createHash('sha256').update(scope).digest('hex').slice(0, 16)}`
}

/** The scope of the login that a secret holds; null for an ordinary secret. */
export function loginScopeOf({ labels, name }: Pick<ContentRow, 'labels' | 'name'>): string | null {
  const scope = labels[SCOPE_LABEL]
  return scope !== undefined && name === loginSecretName(scope) ? scope : null
}

/** What `login` was given, as podman records it: "https://index.docker.io/v1/" is "docker.io". */
export function scopeOf(registry: string): string {
  const [, host] = /^https?:\/\/([^/]+)/.exec(registry) ?? []
  return (host ?? registry.replace(/\/+$/, '')).replace(/^(?:index|registry-1)\.docker\.io(?=\/|$)/, DEFAULT_REGISTRY)
}

/** Whether the name of an image begins with a registry. */
export function hasRegistry(image: string): boolean {
  return /^(?:localhost|[^/]*[.:][^/]*)\//.test(image)
}

/** As Docker completes a name: "redis:7" is "docker.io/library/redis:7". */
export function fullName(image: string): string {
  const full = hasRegistry(image) ? scopeOf(image) : `${DEFAULT_REGISTRY}/${image}`
  return full.replace(/^docker\.io\/(?=[^/]+$)/, '$&library/')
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
