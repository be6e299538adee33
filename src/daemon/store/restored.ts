// The part of a restore that replaces files in the state directory. A restore prepares them in a directory of its own
// and commits by renaming it. The process that locks the state directory next finishes the work, so it can be killed
// anywhere.
import { renameSync, rmSync, truncateSync } from 'node:fs'
import { syncDirectory } from '../../base/atomic-files.ts'
import { readOrEmpty } from '../../base/read-file.ts'
import { isThere, unwritable } from '../../base/storage-error.ts'
import { discardVotes } from './votes.ts'

/** Exists from a restore until the node has the changes that it missed. Backups contain it, for a restore with tar. */
export const RESTORED_FILE = 'restored'
/** Its content until the votes are discarded; then it is empty. */
export const FROM_BACKUP = 'from a backup\n'
/** What a restore installs. */
export const RESTORED_NAMES = [RESTORED_FILE, 'cluster.db', 'secrets', 'identity'] as const

/** What must go before that name is installed. */
const replacedBy = (name: string): string[] =>
  name === 'cluster.db' ? ['-wal', '-shm', '-journal', ''].map(ending => name + ending) : [name]

export const stagingDirectory = (stateDirectory: string): string => `${stateDirectory}/restore.new`
const committedDirectory = (stateDirectory: string): string => `${stateDirectory}/restore.ready`

export const isRestored = (stateDirectory: string): boolean => isThere(`${stateDirectory}/${RESTORED_FILE}`)

/** @param prepared has all of RESTORED_NAMES, on disk */
export function commitRestore(stateDirectory: string, prepared: string): void {
  renameSync(prepared, committedDirectory(stateDirectory))
  syncDirectory(stateDirectory)
}

/** Finishes a committed restore and discards any other. The caller holds the lock. @throws StorageError */
export function finishRestore(stateDirectory: string): void {
  const committed = committedDirectory(stateDirectory)
  const remove = (path: string): void => {
    if (isThere(path)) rmSync(path, { recursive: true, force: true })
  }
  try {
    for (const name of RESTORED_NAMES) {
      if (!isThere(`${committed}/${name}`)) continue
      for (const old of replacedBy(name)) remove(`${stateDirectory}/${old}`)
      syncDirectory(stateDirectory)
      renameSync(`${committed}/${name}`, `${stateDirectory}/${name}`)
      syncDirectory(stateDirectory)
    }
    remove(committed)
    remove(stagingDirectory(stateDirectory))
    // The restored cluster.db lacks the votes since the backup, so the manager must not vote under the same identity.
    if (readOrEmpty(`${stateDirectory}/${RESTORED_FILE}`) === '') return
    discardVotes(stateDirectory)
    truncateSync(`${stateDirectory}/${RESTORED_FILE}`)
  } catch (error) {
    throw unwritable(stateDirectory, error)
  }
}
