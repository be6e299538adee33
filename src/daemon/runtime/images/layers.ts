// A task's writable layer: one directory per task, the upper layer of an overlay that its shim mounts in the task's
// mount namespace (files.ts). So nothing is mounted on the host, and the mount ends with the task.
import {
  chmodSync, chownSync, existsSync, lstatSync, readdirSync, renameSync, type Stats, symlinkSync, writeFileSync,
} from 'node:fs'
import { unlessMissing } from '../../../base/read-file.ts'
import { errnoName } from '../../../base/storage-error.ts'
import { makeDirectory } from '../../../kernel/directory.ts'
import { removeTree } from '../../../kernel/process/remove-tree.ts'

/** No task ID starts with this. */
const GONE = '.gone-'
/** As in Docker, regardless of the image. In podman's store, the root of an image has the mode 555. */
const ROOT_DIRECTORY = { uid: 0, gid: 0, mode: 0o755 }

const layersFolder = (state: string): string => `${state}/images/layers`

/**
 * The directory of a task's layer.
 * @param state the daemon's state directory
 */
export function layerOf(state: string, task: string): string {
  return `${layersFolder(state)}/${task}`
}

/** Where the task's merged file system is mounted, in its own mount namespace. */
export const rootIn = (layer: string): string => `${layer}/root`

/** @returns the fstab(5) line that mounts the layer on top of `image` */
export function prepareLayer(layer: string, image: string): string {
  const upper = `${layer}/upper`
  for (const part of ['work', 'root']) makeDirectory(`${layer}/${part}`, 0o755)
  // Only once: a container that has run may have put links there.
  if (!existsSync(upper)) {
    makeLike(upper, ROOT_DIRECTORY)
    addDockerFiles(upper, image)
  }
  return `overlay ${rootIn(layer)} overlay nodev,${overlayOptions(layer, image)} 0 0\n`
}

export function overlayOptions(layer: string, image: string): string {
  return `lowerdir=${image},upperdir=${layer}/upper,workdir=${layer}/work`
}

/** Programs recognize a container by /.dockerenv, and older ones read their mounts from /etc/mtab. */
function addDockerFiles(upper: string, image: string): void {
  const find = (path: string): Stats | undefined => lstatSync(path, { throwIfNoEntry: false })
  writeFileSync(`${upper}/.dockerenv`, '')
  const etc = find(`${image}/etc`)
  // A directory in the upper layer would hide an /etc that is a link.
  if (etc?.isDirectory() === false || (find(`${image}/etc/mtab`) ?? find(`${upper}/etc/mtab`)) !== undefined) return
  makeLike(`${upper}/etc`, etc ?? ROOT_DIRECTORY)
  symlinkSync('/proc/mounts', `${upper}/etc/mtab`)
}

function makeLike(directory: string, { gid, mode, uid }: Pick<Stats, 'gid' | 'mode' | 'uid'>): void {
  makeDirectory(directory, 0o755)
  chownSync(directory, uid, gid)
  chmodSync(directory, mode & 0o7777)
}

/** Renames the layer synchronously, and then deletes its files, which may be many. */
export async function removeLayer(state: string, task: string): Promise<void> {
  const gone = `${layersFolder(state)}/${GONE}${task}`
  try {
    renameSync(layerOf(state, task), gone)
  } catch (error) {
    if (errnoName(error) === 'ENOENT') return
    throw error
  }
  await removeTree(gone)
}

/**
 * Removes the layers that a killed daemon left behind.
 * @param tasks the IDs of the existing tasks
 */
export async function sweepLayers(state: string, tasks: ReadonlySet<string>): Promise<void> {
  const names = unlessMissing(() => readdirSync(layersFolder(state))) ?? []
  await Promise.all(names.map(async name => {
    if (name.startsWith(GONE)) await removeTree(`${layersFolder(state)}/${name}`)
    // A task whose record was lost still has its directory, and may still run.
    else if (!tasks.has(name) && !existsSync(`${state}/tasks/${name}`)) await removeLayer(state, name)
  }))
}
