// This node's identity as it changes during a membership, and its copy on disk.
import { StorageError, unwritable } from '../../../base/storage-error.ts'
import { checkCanSave, identityDirectory, saveIdentity } from '../../../cluster/identity/files.ts'
import type { Identity } from '../../../cluster/identity/identity.ts'
import type { Disk } from '../../store/disk.ts'
import { Saver } from '../../store/saver.ts'
import type { ClusterHost } from './host.ts'
import { eraseManagerFiles, hasManagerFiles } from './manager-files.ts'

/** What one job saves. A later identity must not take its place, because the rows of that one are queued behind the job. */
type Version = { identity: Identity }

export class OwnIdentity {
  readonly #directory: string
  readonly #saver: Saver
  readonly #disk: Disk
  #current: Identity
  #saved: Identity
  readonly #syncRows: () => Promise<void>
  /** The last attempt to save keys that were created here, until one succeeds. */
  #savingKeys: Promise<void> | null = null
  /** The file of those keys. */
  #keysFile: string | null = null
  /** From saveNewKeys() until the update() that brings those keys. */
  #awaited: Version | null = null
  #lastWrite: Promise<void> = Promise.resolve()

  /** @param syncRows see StoreKeeper.syncInJob() */
  constructor({ clock, config, log, state }: ClusterHost, identity: Identity, syncRows: () => Promise<void>) {
    this.#syncRows = syncRows
    this.#directory = config.paths.state
    this.#current = this.#saved = identity
    const path = identityDirectory(this.#directory)
    this.#disk = state.disk
    this.#saver = new Saver({ path, clock, log, unsaved: state.unsaved,
      write: () => this.#write({ identity: this.#current }) })
    if (this.#hasLeftovers()) this.#saver.saveSurely()
  }

  get current(): Identity {
    return this.#current
  }

  /**
   * Takes effect even while the disk is full.
   * @param storeRows called when it has. Keys of a new epoch reach the disk after the rows up to then.
   */
  update(change: Partial<Identity>, storeRows?: () => void): void {
    this.#current = { ...this.#current, ...change }
    if (this.#awaited !== null) this.#awaited.identity = this.#current
    this.#awaited = null
    storeRows?.()
    // Also while a retry is due, because saved() must wait for this update.
    this.#saver.saveNow()
  }

  /** Resolves when the updates so far are on disk. @throws while the disk refuses them */
  saved(): Promise<void> {
    return this.#lastWrite
  }

  /** Not null until new keys are on disk, and rejected while the disk refuses them. No other node may get them meanwhile. */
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
    this.#keysFile = file
    this.#awaited = { identity: this.#current }
    this.#disk.require(this.#write(this.#awaited))
  }

  close(): void {
    this.#saver.close()
  }

  #write(version: Version): Promise<void> {
    const keysFile = this.#keysFile
    const written: Promise<void> = this.#lastWrite = this.#disk.run(async () => {
      try {
        await this.#save(version.identity)
      } catch (error) {
        if (keysFile === null) throw error
        const path = `${identityDirectory(this.#directory)}/${keysFile}`
        throw this.#disk.keysFailure = error instanceof StorageError ? error
          : unwritable(path, (error as Error).cause ?? error)
      }
      this.#disk.keysFailure = null
      if (this.#savingKeys === written) this.#savingKeys = this.#keysFile = null
      if (this.#hasLeftovers()) await eraseManagerFiles(this.#directory, this.#saved)
    })
    if (keysFile !== null) this.#savingKeys = written
    return written
  }

  async #save(identity: Identity): Promise<void> {
    // A node that hands out keys must know the removals that they exclude, also after a power failure.
    if (identity.ring.epoch !== this.#saved.ring.epoch) await this.#syncRows()
    await saveIdentity(this.#directory, this.#saved, identity)
    this.#saved = identity
  }

  #hasLeftovers(): boolean {
    return this.#saved.authorityKey === null && hasManagerFiles(this.#directory)
  }
}
