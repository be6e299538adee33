// This node's identity as it changes during a membership, and its copy on disk.
import { identityDirectory, saveCluster, saveIdentity, saveRing } from '../../../cluster/identity/files.ts'
import type { Identity } from '../../../cluster/identity/identity.ts'
import type { KeyRing } from '../../../cluster/identity/keyring.ts'
import type { JoinSecrets } from '../../../cluster/identity/token.ts'
import { Saver } from '../../store/saver.ts'
import type { ClusterHost } from './host.ts'
import { eraseManagerFiles, hasManagerFiles } from './manager-files.ts'

export class OwnIdentity {
  readonly #directory: string
  readonly #saver: Saver
  #current: Identity
  #saved: Identity

  constructor({ clock, config, log, state }: ClusterHost, identity: Identity) {
    this.#directory = config.paths.state
    this.#current = this.#saved = identity
    const path = identityDirectory(this.#directory)
    this.#saver = new Saver({ path, clock, log, unsaved: state.unsaved, write: () => {
      saveIdentity(this.#directory, this.#saved, this.#current)
      this.#saved = this.#current
      if (this.#hasLeftovers()) eraseManagerFiles(this.#directory, this.#current)
    } })
    if (this.#hasLeftovers()) this.#saver.saveSurely()
  }

  get current(): Identity {
    return this.#current
  }

  /** Takes effect even while the disk is full. */
  update(change: Partial<Identity>): void {
    this.#current = { ...this.#current, ...change }
    this.#saver.saveSurely()
  }

  /** Keys created here exist nowhere else, so they are saved before use. @throws ConfigError nothing has changed */
  saveNewRing(ring: KeyRing): void {
    saveRing(this.#directory, ring)
    this.#saved = { ...this.#saved, ring }
  }

  /** @throws ConfigError nothing has changed */
  saveNewSecrets(secrets: JoinSecrets): void {
    saveCluster(this.#directory, this.#current.cluster, secrets)
    this.#saved = { ...this.#saved, secrets }
  }

  close(): void {
    this.#saver.close()
  }

  #hasLeftovers(): boolean {
    return this.#current.authorityKey === null && hasManagerFiles(this.#directory)
  }
}
