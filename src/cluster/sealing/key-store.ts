// Stores the keys of encrypted networks on disk, so that a worker can restart while no manager is reachable. They are
// stored beside its identity, and removed with it.
import { z } from 'zod'
import { saveFile } from '../../base/durable-files.ts'
import { ConfigError } from '../../base/errors.ts'
import { unwritable } from '../../base/storage-error.ts'
import { identityDirectory } from '../identity/files.ts'
import { readKeyFile } from '../identity/sealing-key.ts'
import { type NetworkKey, networkKey } from './keys.ts'

const FILE = 'network-keys'
const FORMAT = 1
const file = z.strictObject({ format: z.literal(FORMAT), keys: z.array(networkKey) })

export const keyStorePath = (stateDirectory: string): string => `${identityDirectory(stateDirectory)}/${FILE}`

/** @throws ConfigError that names the file if it is damaged, accessible to other users, or unreadable */
export function loadNetworkKeys(path: string): NetworkKey[] {
  const text = readKeyFile(path)
  try {
    return text === null ? [] : file.parse(JSON.parse(text.trim())).keys
  } catch {
    // The cause is omitted, because JSON errors quote the text.
    throw new ConfigError(`${path} is corrupt; `
      + 'delete it so that this node fetches the keys of its encrypted networks from a manager', { path })
  }
}

/** @throws StorageError */
export async function saveNetworkKeys(stateDirectory: string, keys: readonly NetworkKey[]): Promise<void> {
  try {
    await saveFile(identityDirectory(stateDirectory), { name: FILE, text: JSON.stringify({ format: FORMAT, keys }), mode: 0o600 })
  } catch (error) {
    throw unwritable(keyStorePath(stateDirectory), error)
  }
}
