// Registry logins that managers share with the nodes that need them: cluster/secrets/registry-logins.ts.
import { TapmeshError } from '../../../base/errors.ts'
import {
  isInScope, loginScopeOf, loginSecretName, mayHaveLogin, SCOPE_LABEL,
} from '../../../cluster/secrets/registry-logins.ts'
import { hasRegistry } from '../../../cluster/services/spec/image-names.ts'
import type { Needs } from '../../network/parts.ts'
import type { Auths, ClusterLogins } from '../images/logins.ts'
import { rightsFacts } from '../../store/records/facts.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import type { SecretKeeper } from './keeper.ts'
import type { Secrets } from './secrets.ts'

type Parts = Needs<'log' | 'state'> & Readonly<{
  keeperOf: (link: ClusterLink) => Pick<SecretKeeper, 'content'>
  secrets: Pick<Secrets, 'create' | 'remove'>
}>

export class SharedLogins implements ClusterLogins {
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
  }

  get canShare(): boolean {
    return this.#parts.state.link?.isManager === true
  }

  scopes(): string[] {
    return [...this.#parts.state.link?.records.contents.secret.values() ?? []].flatMap(row => loginScopeOf(row) ?? [])
  }

  async share(scope: string, auth: string): Promise<void> {
    await this.#parts.secrets.create('secret', {
      name: loginSecretName(scope), labels: { [SCOPE_LABEL]: scope }, content: Buffer.from(auth),
      keep: true, replace: true,
    })
  }

  async withdraw(scope: string): Promise<void> {
    await this.#parts.secrets.remove('secret', loginSecretName(scope))
  }

  async authsFor(image: string): Promise<Auths> {
    const { log, state: { link }, keeperOf } = this.#parts
    if (link === null) return {}
    // podman decides which registries a short name is looked up in.
    const wanted = this.scopes().filter(scope => (!hasRegistry(image) || isInScope(image, scope))
      && mayHaveLogin(link.identity.certificate, scope, rightsFacts(link.records, link.nodeId)))
    const auths: Auths = {}
    await Promise.all(wanted.map(async scope => {
      try {
        auths[scope] = { auth: Buffer.from(await keeperOf(link).content('secret', loginSecretName(scope))).toString() }
      } catch (error) {
        if (!(error instanceof TapmeshError)) throw error
        log.warn({ registry: scope, err: error }, 'failed to fetch shared registry login; pulling without it')
      }
    }))
    return auths
  }
}
