// Registry logins: those of this node, which podman keeps in a file, and those that managers share.
import { mkdir, readFile, rm } from 'node:fs/promises'
import { z } from 'zod'
import { ConflictError } from '../../../base/errors.ts'
import { Exclusive } from '../../common/exclusive.ts'
import { isInScope } from '../../../cluster/secrets/registry-logins.ts'
import { DEFAULT_REGISTRY, fullName, scopeOf } from '../../../cluster/services/spec/image-names.ts'
import { type Podman, PodmanError } from './podman.ts'
import type { Login } from './views.ts'

const authFile = z.object({ auths: z.record(z.string(), z.object({ auth: z.string().default('') })) })

/** By scope, as in containers-auth.json(5). `auth` is "USER:PASSWORD" in base64. */
export type Auths = z.output<typeof authFile>['auths']

export interface ClusterLogins {
  /** This node is a manager. */
  readonly canShare: boolean
  /** The registries, or namespaces in them, that have a shared login. */
  scopes(): string[]
  share(scope: string, auth: string): Promise<void>
  withdraw(scope: string): Promise<void>
  /** The shared logins that this node may use for an image. They are held in memory only. */
  authsFor(image: string): Promise<Auths>
}

export class Logins {
  readonly #podman: Podman
  readonly #checks = new Exclusive()
  /** Set once the daemon has its secrets. */
  cluster: ClusterLogins | null = null

  constructor(podman: Podman) {
    this.#podman = podman
  }

  /** A manager shares the login unless it is `local`. @throws ConflictError the registry refuses it */
  async logIn(login: Login): Promise<void> {
    const { local = false, password, registry, username } = login
    await this.#save(login, this.#podman.authFile)
    if (local || this.cluster?.canShare !== true) return
    await this.cluster.share(scopeOf(registry), Buffer.from(`${username}:${password}`).toString('base64'))
    // A copy here would outlast a logout on another manager.
    await this.#forget(registry)
  }

  /** Keeps nothing. @throws ConflictError the registry refuses the login */
  check(login: Login): Promise<void> {
    const directory = this.#podman.checkDirectory
    // podman cannot check a login without writing it.
    return this.#checks.run(async () => {
      await mkdir(directory, { recursive: true, mode: 0o700 })
      await this.#save(login, `${directory}/auth.json`).finally(() => rm(directory, { recursive: true, force: true }))
    })
  }

  async #save({ password, registry, username }: Login, authFile: string): Promise<void> {
    try {
      await this.#podman.run(['login', '--authfile', authFile, '--username', username, '--password-stdin', '--',
        registry], { input: password, isPull: true })
    } catch (error) {
      if (!(error instanceof PodmanError)) throw error
      throw new ConflictError(error.message.replace(/^Error: /, ''), { registry })
    }
  }

  /** A manager also removes the shared login, whichever manager made it. */
  async logOut(registry: string): Promise<void> {
    const scope = scopeOf(registry)
    if (this.cluster?.canShare === true && this.cluster.scopes().includes(scope)) {
      await this.cluster.withdraw(scope)
      if (!Object.hasOwn(await this.#own(), scope)) return
    }
    await this.#forget(registry)
  }

  async #forget(registry: string): Promise<void> {
    try {
      await this.#podman.run(['logout', ...this.#podman.authWords(), '--', registry])
    } catch (error) {
      if (!(error instanceof PodmanError)) throw error
      throw new ConflictError(error.message.replace(/^Error: /, ''), { registry })
    }
  }

  /**
   * Share this node's login for an image, unless one is shared already: that one may be newer.
   * @returns the scope of the shared login; null if there is none
   * @throws ConflictError this node is not a manager
   */
  async shareFor(image: string): Promise<string | null> {
    const { cluster } = this
    if (cluster?.canShare !== true) {
      throw new ConflictError('this node is not a manager, so it cannot share registry logins; use a manager')
    }
    const own = await this.#own()
    const shared = cluster.scopes()
    // As in podman, the longest scope counts.
    const [scope] = [...shared, ...Object.keys(own).filter(key => own[key]!.auth !== '')]
      .filter(one => isInScope(image, one)).sort((a, b) => b.length - a.length)
    if (scope !== undefined && !shared.includes(scope)) await cluster.share(scope, own[scope]!.auth)
    return scope ?? null
  }

  /** The scopes of shared logins for other registries than Docker Hub. */
  sharedElsewhere(): string[] {
    return (this.cluster?.scopes() ?? []).filter(scope => scope.split('/')[0] !== DEFAULT_REGISTRY)
  }

  /** A short name for which podman has neither an alias nor a search registry is on Docker Hub. */
  async pull(image: string, onLine: (line: string) => void, given?: Auths): Promise<void> {
    const pull = (name: string): Promise<string> => this.withLogin(name, given, (authWords, input) =>
      this.#podman.run(['pull', ...authWords, '--', name], { isPull: true, onLine, input }))
    try {
      await pull(image)
    } catch (error) {
      if (!(error instanceof PodmanError) || !isUnresolved(error)) throw error
      await pull(fullName(image))
    }
  }

  /** Runs a command with the given or the shared login, and with this node's own if the registry refuses that one. */
  async withLogin(image: string, given: Auths | undefined,
    run: (authWords: readonly string[], input?: string) => Promise<string>): Promise<string> {
    const auths = given ?? await this.cluster?.authsFor(image) ?? {}
    if (Object.keys(auths).length > 0) {
      try {
        // The standard input is a file in memory, so the login is on no disk and in no command line.
        return await run(['--authfile', '/proc/self/fd/0'], JSON.stringify({ auths }))
      } catch (error) {
        if (!(error instanceof PodmanError) || !REFUSED.test(error.message)) throw error
      }
    }
    return run(this.#podman.authWords())
  }

  async #own(): Promise<Auths> {
    try {
      const { auths } = authFile.parse(JSON.parse(await readFile(this.#podman.authFile, 'utf8')))
      return Object.fromEntries(Object.entries(auths).map(([key, value]) => [scopeOf(key), value]))
    } catch {
      return {}
    }
  }
}

export function isUnresolved({ message }: PodmanError): boolean {
  return /^Error: short-name "[^"]+" did not resolve to an alias/m.test(message)
}

/** Some registries return "not found" to a user who may not see an image. */
const REFUSED = /unauthorized|authentication required|denied|forbidden|invalid username|unknown|not found/i
