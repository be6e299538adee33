// This node's identity as it changes during a membership, and its copy on disk.
import { unwritable } from '../../../base/storage-error.ts'
import { checkCanSave, identityDirectory, saveIdentity } from '../../../cluster/identity/files.ts'
import type { Identity } from '../../../cluster/identity/identity.ts'
import type { Disk } from '../../store/disk.ts'
import { Saver } from '../../store/saver.ts'
import type { ClusterHost } from './host.ts'
import { eraseManagerFiles, hasManagerFiles } from './manager-files.ts'

export class OwnIdentity {
  readonly #directory: string
  readonly #saver: Saver
  readonly #disk: Disk
  #current: Identity
  #saved: Identity
  #savingKeys: Promise<void> | null = null

  constructor({ clock, config, log, state }: ClusterHost, identity: Identity) {
    this.#directory = config.paths.state
    this.#current = this.#saved = identity
    const path = identityDirectory(this.#directory)
    this.#disk = state.disk
    this.#saver = new Saver({ path, clock, log, unsaved: state.unsaved, write: () => this.#write() })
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

  /** Not null while new keys are being saved. No other node may get them meanwhile. */
  get savingKeys(): Promise<void> | null {
    return this.#savingKeys
  }

  /**
   * Call it directly before an update() with keys that were created here. They exist nowhere else, so the rows that
   * announce them and the response to the request wait for the disk.
   * @throws ConfigError nothing has changed
   */
  saveNewKeys(file: 'cluster.json' | 'keyring'): void {
    checkCanSave(this.#directory, file)
    const written = this.#write().catch((error: Error) =>
      Promise.reject(unwritable(`${identityDirectory(this.#directory)}/${file}`, error.cause ?? error)))
    this.#disk.require(written)
    const saving: Promise<void> = this.#savingKeys = written.catch(() => {}).then(() => {
      if (this.#savingKeys === saving) this.#savingKeys = null
    })
  }

  close(): void {
    this.#saver.close()
  }

  #write(): Promise<void> {
    return this.#disk.run(async () => {
      const current = this.#current
      await saveIdentity(this.#directory, this.#saved, current)
      this.#saved = current
      if (this.#hasLeftovers()) await eraseManagerFiles(this.#directory, current)
    })
  }

  #hasLeftovers(): boolean {
    return this.#saved.authorityKey === null && hasManagerFiles(this.#directory)
  }
}
