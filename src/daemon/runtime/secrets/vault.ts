// The content of secrets and configs on a manager's disk: one encrypted file each, below <paths.state>/secrets. A file
// is named ID-DIGEST, as in its row.
import { readdirSync, rmSync } from 'node:fs'
import { removeDirectory, saveFile } from '../../../base/durable-files.ts'
import { readOrEmpty, unlessMissing } from '../../../base/read-file.ts'
import { StorageError, unwritable } from '../../../base/storage-error.ts'
import { createSealingKey, sealingKey } from '../../../cluster/identity/sealing-key.ts'
import { seal, unseal } from '../../../cluster/secrets/seal.ts'
import { makeDirectory } from '../../../kernel/directory.ts'

const NAME = /^[0-9a-z]{25}-[0-9a-f]{64}$/
const FORMAT = '1'

/** The name of the file with this content. @param digest of its row */
export const entryOf = (id: string, digest: string): string => `${id}-${digest}`

export class Vault {
  readonly #state: string
  readonly #directory: string
  readonly #entries: Set<string>
  #key: Uint8Array | null = null

  /** @throws StorageError if the directory cannot be read */
  constructor(stateDirectory: string) {
    this.#state = stateDirectory
    this.#directory = vaultDirectory(stateDirectory)
    this.#entries = new Set(namesIn(this.#directory))
  }

  /** The stored entries, as entryOf() names them. */
  get entries(): ReadonlySet<string> {
    return this.#entries
  }

  /**
   * Calls must not overlap.
   * @throws StorageError; ConfigError if the key is damaged
   */
  async save(entry: string, content: Uint8Array): Promise<void> {
    const key = this.#sealingKey() ?? await createSealingKey(this.#state)
    const text = `${FORMAT} ${seal(key, content, entry).toString('base64')}\n`
    try {
      makeDirectory(this.#directory, 0o700)
      await saveFile(this.#directory, { name: entry, text, mode: 0o600 })
    } catch (error) {
      throw unwritable(`${this.#directory}/${entry}`, error)
    }
    this.#entries.add(entry)
    if (this.read(entry) !== null) return
    // Callers would otherwise repeat the save endlessly.
    const path = `${this.#directory}/${entry}`
    throw new StorageError(`cannot read ${path} after writing it; check the kernel log: dmesg`, path, null)
  }

  /**
   * The content, or null if it is missing. A file that cannot be decrypted counts as missing from then on, so that it
   * is fetched from another manager.
   * @throws ConfigError if the key is damaged
   */
  read(entry: string): Uint8Array | null {
    if (!this.#entries.has(entry)) return null
    const key = this.#sealingKey()
    const content = key && unsealed(key, readOrEmpty(`${this.#directory}/${entry}`), entry)
    if (content === null) this.#entries.delete(entry)
    return content
  }

  remove(entry: string): void {
    rmSync(`${this.#directory}/${entry}`, { force: true })
    this.#entries.delete(entry)
  }

  #sealingKey(): Uint8Array | null {
    return this.#key ??= sealingKey(this.#state)
  }
}

const vaultDirectory = (stateDirectory: string): string => `${stateDirectory}/secrets`

/** Call when this node is no longer a manager. */
export function removeVault(stateDirectory: string): Promise<void> {
  return removeDirectory(vaultDirectory(stateDirectory))
}

function unsealed(key: Uint8Array, text: string, entry: string): Uint8Array | null {
  const [format, octets = ''] = text.trimEnd().split(' ')
  return format === FORMAT ? unseal(key, Buffer.from(octets, 'base64'), entry) : null
}

function namesIn(directory: string): string[] {
  const names = unlessMissing(() => readdirSync(directory), error => unwritable(directory, error)) ?? []
  return names.filter(name => NAME.test(name))
}
