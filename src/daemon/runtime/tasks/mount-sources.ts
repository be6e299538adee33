// Checks, before a task starts, that its mount sources and mount points exist. New volumes are populated with the files
// that the task's file system has at their target; that may take long, so it is done beforehand.
import { statSync } from 'node:fs'
import { basename, dirname } from 'node:path'
import { AbsentError, UsageError } from '../../../base/errors.ts'
import { makeTaskId } from '../../../base/ids.ts'
import { firstNames, pathExists } from '../../../base/read-file.ts'
import { StorageError } from '../../../base/storage-error.ts'
import { DOCKER_VOLUMES, dockerApiOf, isDockerSocketMount } from '../../../cluster/services/spec/docker-socket.ts'
import { cleanPath, type TaskMount } from '../../../cluster/services/spec/mounts.ts'
import { isDirectory, makeDirectory } from '../../../kernel/directory.ts'
import type { MountedVolume } from '../volumes/mounted.ts'
import { MOUNT_MS_MAX } from '../volumes/store.ts'
import type { TaskSpec } from './views.ts'
import { checkVolumeName, type Volumes } from '../volumes/volumes.ts'
import { bindSourcesOf, findHungSource } from './bind-sources.ts'
import { checkDevices } from './devices.ts'
import { dockerAccessOf, engineSocketAt } from './docker-socket.ts'
import { hidesEngineSocket, inOrder, isFile, mirroredFor, mountAbove, ownMount, type OwnMount } from './own-mounts.ts'
import { HOST_ROOT, inRoot, isBelow, withoutLinks } from './rootfs.ts'

/** A plain command cannot mount below these. task-mounts.sh uses the second as scratch space while it mounts. */
const KERNEL_FOLDERS = ['/proc', '/sys']
/** Each entry of a mirrored directory is one mount: task-mounts.sh. */
export const MIRRORED_ENTRIES_MAX = 1024
/** The mode with which Docker creates a missing source. */
const SOURCE_MODE = 0o755
/** In the checks, this replaces the Docker API socket, which is created with the task. */
const ANY_FILE = '/dev/null'

/**
 * Prepares everything that a task mounts, and runs the change that starts it. It copies files, so it must not itself
 * run as a change.
 * @param node its name, for errors
 * @throws UsageError that names what is missing on this node
 */
export async function withMounts<T>(volumes: Volumes, node: string, spec: TaskSpec,
  change: (ready: TaskSpec) => Promise<T>): Promise<T> {
  checkDevices(spec, node)
  if (spec.mounts === undefined || spec.mounts.length === 0) return change(spec)
  const mounts = spec.mounts.map(named)
  const root = spec.rootfs ?? HOST_ROOT
  const dockerApi = dockerApiOf(spec)
  const socket = dockerAccessOf({ dockerApi }) === null ? null : ANY_FILE
  const prepared = new Map<string, string>()
  const held: MountedVolume[] = []
  const release = volumes.reserve(mounts)
  try {
    await checkSourcesRespond(mounts, node)
    for (const mount of mounts) {
      if (socket !== null && lacksDockerVolumes(mount)) Object.assign(mount, { source: volumes.store.directory() })
      if (mount.type === 'bind' && (socket === null || !isDockerSocketMount(mount))) checkSource(mount, node)
      if (mount.type !== 'volume') continue
      const { source = '' } = mount
      checkVolumeName(source)
      const driverOptions = volumes.optionsFor(source, mount.driverOptions, spec.service != null)
      if (driverOptions !== undefined) {
        const volume = await volumes.mounted.hold(source, driverOptions)
        held.push(volume)
        Object.assign(mount, { driverOptions, mountPoint: volume.point })
        await populate(volume, mount, root)
        continue
      }
      const folder = volumes.isNew(source) && !prepared.has(source) ? await firstFiles(volumes, mount, root) : null
      if (folder !== null) prepared.set(source, folder)
    }
    const dataOf = (name: string): string => volumes.dataOf(name, prepared.get(name))
    const placed = inOrder(root, mounts.map(mount => ownMount(mount, dataOf, socket)))
    for (const mount of placed) {
      if (mount.isDockerSocket) checkSocketTarget(mount, placed, spec, node)
      else checkTarget(mount, placed, root, node)
    }
    return await change({ ...spec, mounts, dockerApi, prepared: { volumes: prepared, mounts: placed } })
  } finally {
    release()
    for (const volume of held) volume.release()
    for (const folder of prepared.values()) volumes.drop(folder)
  }
}

/** An anonymous volume belongs to the task, and gets a unique name. */
function named(mount: TaskMount): TaskMount & { isOwn?: boolean } {
  return mount.type === 'volume' && mount.source === undefined ? { ...mount, source: makeTaskId(), isOwn: true }
    : { ...mount }
}

/** The volumes of tapmesh have the same layout, NAME/_data, and can take their place. */
function lacksDockerVolumes({ source = '', type }: TaskMount): boolean {
  return type === 'bind' && cleanPath(source) === DOCKER_VOLUMES && !pathExists(DOCKER_VOLUMES)
}

/** The other checks would block the daemon. */
async function checkSourcesRespond(mounts: readonly TaskMount[], node: string): Promise<void> {
  const source = await findHungSource(bindSourcesOf(mounts), MOUNT_MS_MAX)
  if (source === null) return
  throw new AbsentError(`bind source path ${source} on ${node} has not responded for ${MOUNT_MS_MAX / 1000} seconds; `
    + 'check the server of its file system', { source })
}

/** The checks of withMounts() for the sources of bind mounts, without creating one. @throws UsageError, AbsentError */
export async function checkBindSources(mounts: readonly TaskMount[], node: string): Promise<void> {
  await checkSourcesRespond(mounts, node)
  for (const mount of mounts) if (!lacksDockerVolumes(mount)) checkSource(mount, node, () => {})
}

function checkSource(mount: TaskMount, node: string, create: (path: string, mode: number) => void = makeDirectory): void {
  const { createSource = false, source = '' } = mount
  if (!source.startsWith('/')) throw new UsageError(`invalid mount: source path "${source}" must be absolute`)
  if (pathExists(source)) return
  if (!createSource || isDockerSocketMount(mount)) {
    throw new UsageError(`invalid mount: bind source path does not exist on ${node}: ${source}`, { source })
  }
  create(source, SOURCE_MODE)
}

/** Checks that the mount point exists and has the source's type. In a root file system, the runtime creates it. */
function checkTarget(mount: OwnMount, mounts: readonly OwnMount[], root: string, node: string): void {
  const { source, target } = mount
  if (root === HOST_ROOT && KERNEL_FOLDERS.some(folder => isBelow(target, folder))) {
    throw new UsageError(`invalid mount: cannot mount at ${target} without an image or --rootfs: ${
      KERNEL_FOLDERS.join(' and ')} are kernel file systems`, { target })
  }
  const others = mounts.filter(one => !isBelow(one.target, target))
  const kind = isFile(mount) ? 'file' : 'directory'
  if (withoutLinks(root, target, others) !== target) {
    throw new UsageError(`invalid mount: target ${target} traverses a symlink in another mount`, { target })
  }
  const at = inRoot(root, target, others)
  const found = at === null ? undefined : statSync(at, { throwIfNoEntry: false })
  if (found === undefined) {
    if (root !== HOST_ROOT || mountAbove(target, mounts)?.takesFolders === true) return
    const mirrored = mirroredFor(mount, mounts)
    if (mirrored !== null && canMirror(mirrored)) return
    throw new UsageError(`invalid mount: target ${kind} ${target} does not exist on ${node}; create it, choose `
      + 'another target, or mount a volume or tmpfs above it', { target })
  }
  if (found.isDirectory() === (kind === 'directory')) return
  throw new UsageError(`invalid mount: ${mount.isDockerSocket ? 'the Docker socket' : source ?? 'a tmpfs'} is a ${
    kind}, but ${target} is not`, { target })
}

/** The host's own docker.sock must not become the mount point, whether or not it exists. */
function checkSocketTarget(mount: OwnMount, mounts: readonly OwnMount[], spec: TaskSpec, node: string): void {
  const { target } = mount
  const { rootfs = HOST_ROOT } = spec
  const mirrored = spec.rootfs === undefined && hidesEngineSocket(mount) ? mirroredFor(mount, mounts) : null
  if (mirrored !== null && canMirror(mirrored)) return
  if (mirrored !== null) {
    throw new UsageError(`invalid mount: ${mirrored} on ${node} has more than ${MIRRORED_ENTRIES_MAX} entries; `
      + 'choose another target for the Docker socket', { target })
  }
  const others = mounts.filter(one => one !== mount)
  const directory = inRoot(rootfs, dirname(target), others)
  if (directory !== null && engineSocketAt(`${directory}/${basename(target)}`) !== null) {
    throw new UsageError(`invalid mount: target ${target} is the host's own Docker socket, because ${dirname(target)} `
      + 'is mounted from the host; remove that mount, or choose another target', { target })
  }
  checkTarget(mount, mounts, rootfs, node)
}

/** Not /dev: terminals cannot be opened through a bind mount of /dev/ptmx. */
function canMirror(directory: string): boolean {
  if (directory === '/dev' || !isDirectory(directory)) return false
  return firstNames(directory, MIRRORED_ENTRIES_MAX + 1).length <= MIRRORED_ENTRIES_MAX
}

/** As any new volume, an empty one with options gets the files that a root file system has at its target. */
async function populate(volume: MountedVolume, { noCopy = false, source = '', target }: TaskMount, root: string,
): Promise<void> {
  const at = noCopy || root === HOST_ROOT ? null : inRoot(root, target)
  if (at === null || !isDirectory(at)) return
  await volume.populate(at).catch((error: Error) => {
    throw new StorageError(`cannot populate volume "${source}" from ${target}: ${error.message}; specify `
      + 'volume-nocopy to leave it as it is', volume.point, null, error)
  })
}

/**
 * Prepares a new volume's content. From a root file system it copies everything at the target; from the host only the
 * owner and permissions, because those files are in use.
 * @returns the directory from VolumeStore, or null if there is no initial content
 */
async function firstFiles(volumes: Volumes, { noCopy = false, source = '', target }: TaskMount, root: string,
): Promise<string | null> {
  const at = noCopy ? null : inRoot(root, target)
  const found = at === null ? undefined : statSync(at, { throwIfNoEntry: false })
  if (found?.isDirectory() !== true) return null
  if (root === HOST_ROOT) return volumes.store.prepare(found)
  try {
    return await volumes.store.copy(at!)
  } catch (error) {
    throw new StorageError(`cannot populate volume "${source}" from ${at}: ${
      (error as Error).message}`, at!, null, error)
  }
}
