// Secrets and configs as a task sees them: read-only files that stand in memory. The daemon hands the
// shim an archive by a descriptor, and the shim unpacks it into a tmpfs of the task's own mount
// namespace. So they are on no disk, no other task and nobody on the host sees them by a path, and they
// go with the last process of the task, whatever becomes of the daemon.
//
// As in Docker, a task may add files to /run/secrets. That directory is a writable part of the same tmpfs, whose size
// bounds it, and the shim mounts each secret in it read-only on itself.
import { rmdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { UsageError } from '../../../base/errors.ts'
import { unwritable } from '../../../base/storage-error.ts'
import { type TarEntry, tarOf } from '../../../base/tar.ts'
import { type FilledFile, type PlacedFile, SECRETS_FOLDER } from '../../../cluster/secrets/rows.ts'
import { makeDirectory } from '../../../kernel/directory.ts'
import type { TaskRecord } from '../../store/state.ts'
import { bindLine } from './fstab.ts'
import { isExecutableMode } from './rootfs.ts'

/** In the folder of a task, what the tmpfs is mounted upon. */
const FOLDER = 'secrets'
/** In the tmpfs, the folder that a task sees as SECRETS_FOLDER. */
const RUN = 'run'
const FOLDER_MODE = 0o755

/** The tmpfs is mounted noexec; `isExecutable` lifts that for a mount that holds a program. */
type Mount = Readonly<{ source: string; target: string; isExecutable: boolean }>

/** What lies where; all that is in SECRETS_FOLDER comes as one. @param directory folder of the task */
export function secretMounts(directory: string, files: readonly PlacedFile[]): Mount[] {
  const hasProgram = files.some(file => isInFolder(file) && isExecutableMode(file.mode))
  const mounts = files.map((file, n) => isInFolder(file)
    ? { source: `${directory}/${FOLDER}/${RUN}`, target: SECRETS_FOLDER, isExecutable: hasProgram }
    : { source: `${directory}/${FOLDER}/${n}`, target: file.target, isExecutable: isExecutableMode(file.mode) })
  return mounts.filter(({ target }, n) => mounts.findIndex(one => one.target === target) === n)
}

/**
 * Make what the tmpfs is mounted upon, with an empty file or folder for each that will be mounted from it,
 * and list the shim's read-only mounts.
 * @returns what the tmpfs is filled with, for tar(1)
 */
export function layOut(directory: string, files: readonly FilledFile[]): Buffer {
  makeDirectory(`${directory}/${FOLDER}`, 0o700)
  const entries = files.flatMap((file, n): TarEntry[] => {
    const { content, gid, mode, uid } = file
    if (!isInFolder(file)) {
      writeFileSync(`${directory}/${FOLDER}/${n}`, '')
      return [{ path: String(n), uid, gid, mode, content }]
    }
    makeDirectory(`${directory}/${FOLDER}/${RUN}`, FOLDER_MODE)
    return [{ path: RUN + file.target.slice(SECRETS_FOLDER.length), uid, gid, mode, content }]
  })
  writeFileSync(`${directory}/${FOLDER}.fstab`, files.filter(isInFolder).map(({ mode, target }) => {
    const path = `${directory}/${FOLDER}/${RUN}${target.slice(SECRETS_FOLDER.length)}`
    return `${bindLine(path, path, ['ro', 'nosuid', 'nodev', isExecutableMode(mode) ? 'exec' : 'noexec'])}\n`
  }).join(''), { mode: 0o600 })
  const folders = new Set(entries.flatMap(({ path }) => foldersAbove(path, '.')))
  return tarOf([...[...folders].sort().map(path =>
    ({ path, uid: 0, gid: 0, mode: FOLDER_MODE, content: null })), ...entries])
}

const isInFolder = ({ target }: PlacedFile): boolean => target.startsWith(`${SECRETS_FOLDER}/`)

/** "run/a/b" -> ["run/a", "run"] */
function foldersAbove(path: string, top: string): string[] {
  const above = dirname(path)
  return above === top ? [] : [above, ...foldersAbove(above, top)]
}

// ---- places to mount upon, for plain commands ----
// They have the files of the host, where /run/secrets and /site.conf are seldom there. Nothing can be
// mounted upon nothing, so an empty folder or file stands there while a task needs it.

/** What has to be made on the host, in this order. @throws UsageError something else is in the way */
export function missingPlaces(files: readonly PlacedFile[]): string[] {
  const missing = new Set<string>()
  for (const { source, target } of secretMounts('', files)) {
    const found = statSync(target, { throwIfNoEntry: false })
    const isFolder = source.endsWith(`/${RUN}`)
    if (found !== undefined && found.isDirectory() !== isFolder) {
      throw new UsageError(`${target} is a ${isFolder ? 'file' : 'directory'} on this node; choose another target`,
        { target })
    }
    if (found !== undefined) continue
    for (const above of foldersAbove(target, '/').toReversed()) {
      if (statSync(above, { throwIfNoEntry: false }) === undefined) missing.add(above)
    }
    missing.add(target)
  }
  return [...missing]
}

type Places = Pick<TaskRecord, 'contents' | 'places'>

/**
 * That one is there already is no error: a daemon that was killed has made it.
 * @throws StorageError the file system refuses
 */
export function makePlaces({ contents, places }: Places): void {
  const folders = new Set([SECRETS_FOLDER, ...contents.flatMap(({ target }) => foldersAbove(target, '/'))])
  for (const place of places) {
    try {
      if (folders.has(place)) makeDirectory(place, FOLDER_MODE)
      else writeFileSync(place, '', { flag: 'a', mode: 0o444 })
    } catch (error) {
      throw unwritable(place, error)
    }
  }
}

/**
 * The task needs its places no more. One that another task has a mount upon, or below, is left to that:
 * with the place the kernel would take the mount away. What is not empty is not ours any more.
 * @param others tasks that live
 */
export function leavePlaces<T extends Places>(task: T, others: readonly T[],
  setPlaces: (task: T, places: string[]) => void): void {
  for (const place of task.places.toReversed()) {
    const heir = others.find(({ contents }) =>
      contents.some(({ target }) => target === place || target.startsWith(`${place}/`)))
    if (heir !== undefined) setPlaces(heir, [place, ...heir.places])
    else removeEmpty(place)
  }
  setPlaces(task, [])
}

function removeEmpty(place: string): void {
  try {
    const found = statSync(place)
    if (found.isDirectory()) rmdirSync(place)
    else if (found.size === 0) rmSync(place)
  } catch {
    // It is gone, or somebody else uses it.
  }
}
