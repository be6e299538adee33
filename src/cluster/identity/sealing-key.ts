// The key with which a manager encrypts its stored secrets and configs. It is stored only beside the node's identity,
// separately from the data that it protects, and is removed with the identity when the node leaves.
import { randomBytes } from 'node:crypto'
import { readFileSync, statSync } from 'node:fs'
import { saveFile } from '../../base/durable-files.ts'
import { ConfigError } from '../../base/errors.ts'
import { errnoName, storageText, unwritable } from '../../base/storage-error.ts'
import { SEALING_KEY_OCTETS } from '../secrets/seal.ts'
import { identityDirectory } from './files.ts'

const FILE = 'sealing.key'
const MODE = 0o600

/**
 * The key of this node, or null if it has none.
 * @throws ConfigError that names the file if it is damaged, or accessible to other users
 */
export function sealingKey(stateDirectory: string): Uint8Array | null {
  const path = `${identityDirectory(stateDirectory)}/${FILE}`
  const text = readKeyFile(path)
  if (text === null) return null
  const key = Buffer.from(text, 'base64')
  if (key.length === SEALING_KEY_OCTETS) return key
  throw new ConfigError(`${path} is corrupt; restore it from a backup, `
    + 'or delete it so that this manager fetches its secrets and configs from the other managers', { path })
}

/**
 * Returns null if the file does not exist.
 * @throws ConfigError if it is accessible to other users, or cannot be read
 */
export function readKeyFile(path: string): string | null {
  try {
    if ((statSync(path).mode & 0o077) !== 0) {
      throw new ConfigError(`${path} contains a key but is accessible by other users; `
        + `check that it has not been compromised, then run \`chmod 600 ${path}\``, { path })
    }
    return readFileSync(path, 'utf8')
  } catch (error) {
    if (error instanceof ConfigError) throw error
    const errno = errnoName(error)
    if (errno !== 'ENOENT') throw new ConfigError(storageText('cannot read', path, errno), { path, errno }, error)
    return null
  }
}

/** @throws StorageError */
export async function createSealingKey(stateDirectory: string): Promise<Uint8Array> {
  const directory = identityDirectory(stateDirectory)
  const key = randomBytes(SEALING_KEY_OCTETS)
  try {
    await saveFile(directory, { name: FILE, text: `${key.toString('base64')}\n`, mode: MODE })
  } catch (error) {
    throw unwritable(`${directory}/${FILE}`, error)
  }
  return key
}
