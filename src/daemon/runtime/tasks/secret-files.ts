// Secrets and configs as a task sees them: read-only files in memory. The daemon passes the shim an archive through a
// descriptor, and the shim unpacks it into a tmpfs in the task's own mount namespace. So they are on no disk, neither
// other tasks nor the host can reach them by a path, and they disappear with the task's last process, whatever happens
// to the daemon.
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

/** The mount point of the tmpfs, in the task's directory. */
const FOLDER = 'secrets'
/** The directory in the tmpfs that a task sees as SECRETS_FOLDER. */
const RUN = 'run'
const FOLDER_MODE = 0o755

/** The tmpfs is mounted noexec; `isExecutable` lifts that for a mount that holds a program. */
type Mount = Readonly<{ source: string; target: string; isExecutable: boolean }>

/**
 * The mounts for the files. All files in SECRETS_FOLDER share one.
 * @param directory the task's directory
 */
export function secretMounts(directory: string, files: readonly PlacedFile[]): Mount[] {
  const hasProgram = files.some(file => isInFolder(file) && isExecutableMode(file.mode))
  const mounts = files.map((file, n) => isInFolder(file)
    ? { source: `${directory}/${FOLDER}/${RUN}`, target: SECRETS_FOLDER, isExecutable: hasProgram }
    : { source: `${directory}/${FOLDER}/${n}`, target: file.target, isExecutable: isExecutableMode(file.mode) })
  return mounts.filter(({ target }, n) => mounts.findIndex(one => one.target === target) === n)
}

/**
 * Creates the mount point of the tmpfs, with an empty file or directory for each mount source in it, and lists the
 * shim's read-only mounts.
 * @returns the content of the tmpfs, as an archive for tar(1)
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

// ---- mount points for plain commands ----
// Plain commands see the host's files, where /run/secrets and /site.conf rarely exist. A mount needs a mount point, so
// an empty directory or file is created while a task needs it.

/**
 * The mount points to create on the host, in order.
 * @throws UsageError if a path exists with the wrong type
 */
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
 * An existing mount point is not an error, because a killed daemon may have created it.
 * @throws StorageError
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
 * Removes a task's mount points. One that another task has a mount on or below passes to that task, because the kernel
 * would remove the mount with it. One that is not empty no longer belongs to tapmesh.
 * @param others the running tasks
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
    // It is already gone, or something else uses it.
  }
}
