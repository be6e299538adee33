// Erases what only a manager may store, after a demotion or an interrupted promotion.
import { rmSync } from 'node:fs'
import { syncPath } from '../../../base/durable-files.ts'
import { isThere } from '../../../base/storage-error.ts'
import { identityDirectory, saveCluster } from '../../../cluster/identity/files.ts'
import type { Identity } from '../../../cluster/identity/identity.ts'
import { removeVault } from '../../runtime/secrets/vault.ts'

/** The first file that a promotion writes and the last that is erased, with its temporary name. */
const AUTHORITY_KEY_FILES = ['ca.key.new', 'ca.key']

export function hasManagerFiles(stateDirectory: string): boolean {
  return AUTHORITY_KEY_FILES.some(name => isThere(`${identityDirectory(stateDirectory)}/${name}`))
}

/** Call it only when the certificate on disk is that of a worker. */
export async function eraseManagerFiles(stateDirectory: string, { cluster }: Identity): Promise<void> {
  const directory = identityDirectory(stateDirectory)
  await saveCluster(stateDirectory, cluster, null)
  await removeVault(stateDirectory)
  for (const name of ['sealing.key.new', 'sealing.key', ...AUTHORITY_KEY_FILES]) {
    rmSync(`${directory}/${name}`, { force: true })
  }
  await syncPath(directory)
}
