// Atomic, durable changes of files, for a running daemon: the syncs run on the thread pool, so a slow disk does not stop
// DNS or gossip. Changes of one path must not overlap.
import { closeSync, fdatasync, fsync, mkdirSync, openSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { type FileContent, removeQuietly } from './atomic-files.ts'
import { isThere } from './storage-error.ts'

const DIRECTORY_MODE = 0o700

/** `data` omits the metadata that is not needed to read the file. */
type SyncScope = 'all' | 'data'

/** Called when a sync starts. It returns what to call when that sync has ended. */
type SyncWatcher = (path: string) => () => void

const watchers = new Set<Readonly<{ directory: string; onStart: SyncWatcher }>>()

/** Reports the syncs of a directory and of everything in it. @returns ends that */
export function watchSyncs(directory: string, onStart: SyncWatcher): () => void {
  const watcher = { directory: join(directory, '/'), onStart }
  watchers.add(watcher)
  return () => void watchers.delete(watcher)
}

/** @param path of the file, for the watchers */
export function syncDescriptor(fd: number, scope: SyncScope, path: string): Promise<void> {
  const sync = scope === 'all' ? fsync : fdatasync
  const ends = [...watchers].filter(({ directory }) => join(path, '/').startsWith(directory))
    .map(({ onStart }) => onStart(path))
  return new Promise((resolve, reject) => sync(fd, error => {
    for (const end of ends) end()
    if (error === null) resolve()
    else reject(error)
  }))
}

/** Syncs a file, or the names in a directory. It releases the POSIX locks that this process has on the file. */
export async function syncPath(path: string, scope: SyncScope = 'all'): Promise<void> {
  const fd = openSync(path, 'r')
  await syncDescriptor(fd, scope, path).finally(() => closeSync(fd))
}

/** Creates or replaces a file. */
export function saveFile(directory: string, { mode, name, text }: FileContent): Promise<void> {
  return saveWith(`${directory}/${name}`, fresh => writeFileSync(fresh, text, { mode, flag: 'wx' }))
}

/** @param write creates the file at a temporary path */
export async function saveWith(path: string, write: (fresh: string) => void): Promise<void> {
  const fresh = `${path}.new`
  try {
    rmSync(fresh, { force: true }) // a leftover would keep its mode
    write(fresh)
    await syncPath(fresh)
    renameSync(fresh, path)
  } catch (error) {
    removeQuietly(fresh)
    throw error
  }
  await syncPath(dirname(path))
}

/** For a caller that cannot wait for saveFile(). @throws if the directory does not accept a small file now */
export function checkWritable(directory: string): void {
  const path = `${directory}/.probe`
  try {
    writeFileSync(path, '\n', { mode: 0o600 })
  } finally {
    removeQuietly(path)
  }
}

/** Creates a directory with all of its files, or not at all. @throws ENOTEMPTY or EEXIST if it exists */
export async function makeDirectoryWith(directory: string, files: readonly FileContent[]): Promise<void> {
  const staging = `${directory}.new`
  mkdirSync(dirname(directory), { recursive: true, mode: DIRECTORY_MODE })
  rmSync(staging, { recursive: true, force: true })
  mkdirSync(staging, { mode: DIRECTORY_MODE })
  try {
    for (const { mode, name, text } of files) writeFileSync(`${staging}/${name}`, text, { mode, flag: 'wx' })
    for (const { name } of files) await syncPath(`${staging}/${name}`)
    await syncPath(staging)
    renameSync(staging, directory)
  } catch (error) {
    rmSync(staging, { recursive: true, force: true })
    throw error
  }
  await syncPath(dirname(directory))
}

/** Removes all of a directory, or nothing. It need not exist. */
export async function removeDirectory(directory: string): Promise<void> {
  const removed = `${directory}.gone`
  rmSync(removed, { recursive: true, force: true })
  if (!isThere(directory)) return
  renameSync(directory, removed)
  await syncPath(dirname(directory))
  rmSync(removed, { recursive: true, force: true })
}
