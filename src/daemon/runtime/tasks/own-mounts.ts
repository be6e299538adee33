// The mounts in a task's mount namespace, other than its files in /etc (files.ts). Add any new kind in ownMounts().
// Plain commands get them through mount-list.ts, and tasks with a root file system through oci-config.ts.
import { statSync } from 'node:fs'
import { dirname } from 'node:path'
import { pathExists } from '../../../base/read-file.ts'
import { SECRETS_FOLDER } from '../../../cluster/secrets/rows.ts'
import { isDockerSocketMount } from '../../../cluster/services/spec/docker-socket.ts'
import type { TaskMount } from '../../../cluster/services/spec/mounts.ts'
import { mountOptionsOf } from '../../../cluster/services/spec/volume-options.ts'
import type { Config } from '../../common/config.ts'
import type { TaskRecord } from '../../store/state.ts'
import { volumeData } from '../volumes/store.ts'
import { dockerSocketOf, engineSocketAt } from './docker-socket.ts'
import { type Covering, HOST_ROOT, isBelow, withoutLinks } from './rootfs.ts'
import { secretMounts } from './secret-files.ts'

export type OwnMount = Covering & Readonly<{
  /** A file or directory of this node; null for a tmpfs. */
  source: string | null
  /** The path in the task, with links resolved. */
  target: string
  isReadonly: boolean
  /** Mount points may be created in it, because it belongs to the task. */
  takesFolders: boolean
  /** In the syntax of mount(8): "size=1024", "nodev". */
  options: readonly string[]
  propagation: NonNullable<TaskMount['propagation']>
  /** The source is the task's own Docker API socket. */
  isDockerSocket?: true
}>

type MountedTask = Pick<TaskRecord, 'contents' | 'dockerApi' | 'mounts' | 'readOnly' | 'rootfs'>

/**
 * All mounts of a task, ordered so that none hides an earlier one.
 * @param directory the task's directory
 */
export function ownMounts({ config }: Readonly<{ config: Config }>, task: MountedTask,
  directory: string): OwnMount[] {
  const { contents, mounts, readOnly, rootfs } = task
  const socket = dockerSocketOf(task, directory)
  return inOrder(rootfs ?? HOST_ROOT, [
    ...mounts.map(mount => ownMount(mount, name => volumeData(config.paths.state, name), socket)),
    ...secretMounts(directory, contents).map(({ isExecutable, source, target }) => ({
      ...ownMount({ type: 'bind', source, target, readOnly: readOnly || target !== SECRETS_FOLDER }, name => name),
      options: isExecutable ? ['exec'] : [],
    })),
  ])
}

/** Sorts the mounts with the shortest target first. */
export function inOrder(root: string, mounts: readonly OwnMount[]): OwnMount[] {
  const targetOf = ({ isDockerSocket, target }: OwnMount): string =>
    isDockerSocket && root === HOST_ROOT && engineSocketAt(target) || withoutLinks(root, target) || target
  return mounts.map(mount => ({ ...mount, target: targetOf(mount) })).sort((a, b) => depthOf(a.target) - depthOf(b.target))
}

export const depthOf = (path: string): number => path.split('/').length

/** The last of the ordered mounts that contains `path`, excluding a mount at `path` itself. */
export function mountAbove<T extends Covering>(path: string, mounts: readonly T[]): T | undefined {
  return mounts.findLast(({ target }) => target !== path && isBelow(path, target))
}

/**
 * For a target of a plain command that the host lacks, the deepest directory above it that the host has. The task
 * gets a private copy of that directory, in which the mount point is created. null: no copy is needed.
 */
export function mirroredFor(mount: OwnMount, mounts: readonly Covering[]): string | null {
  const { target } = mount
  if (mountAbove(target, mounts) !== undefined || (pathExists(target) && !hidesEngineSocket(mount))) return null
  let directory = dirname(target)
  while (!pathExists(directory)) directory = dirname(directory)
  return directory
}

/**
 * The host's docker.sock cannot be a mount point: when its engine restarts, the mount would disappear and reveal the
 * engine's new socket. So a plain command gets a copy of the directory without it.
 */
export function hidesEngineSocket({ isDockerSocket, target }: OwnMount): boolean {
  return isDockerSocket === true && engineSocketAt(target) !== null
}

/** A file is mounted on a file, and everything else on a directory. */
export function isFile({ isOpaque, source }: Covering): boolean {
  return source !== null && !isOpaque && statSync(source, { throwIfNoEntry: false })?.isDirectory() === false
}

/**
 * @param dataOf where the files of a volume are
 * @param socket what replaces Docker's socket as a source; null: nothing
 */
export function ownMount(mount: TaskMount & { mountPoint?: string | undefined }, dataOf: (volume: string) => string,
  socket: string | null = null): OwnMount {
  const { mountPoint, type, source = '', target, readOnly: isReadonly = false, propagation = 'rprivate' } = mount
  const flags = mount.driverOptions === undefined ? [] : mountOptionsOf(mount.driverOptions)
  return {
    source: type === 'tmpfs' ? null : type === 'volume' ? dataOf(source) : source,
    target, isReadonly, propagation,
    takesFolders: type !== 'bind',
    // A new volume gets the files of an image, which may include devices.
    options: type === 'tmpfs' ? memoryOptions(mount) : type === 'volume' ? ['nodev'] : [],
    // A bind mount does not keep the flags of its source.
    ...mountPoint !== undefined && { source: mountPoint, isOpaque: true, isReadonly: isReadonly || flags.includes('ro'),
      options: ['nodev', ...flags.filter(flag => flag === 'nosuid' || flag === 'noexec')] },
    ...socket !== null && isDockerSocketMount(mount) && { source: socket, isDockerSocket: true },
  }
}

const MEMORY_MODE = 0o1777

/** The same tmpfs options as in Docker. */
function memoryOptions({ sizeOctets = 0, mode = MEMORY_MODE, exec = false, readOnly = false }: TaskMount): string[] {
  return ['nosuid', 'nodev', exec ? 'exec' : 'noexec', `mode=${mode.toString(8)}`,
    ...sizeOctets === 0 ? [] : [`size=${sizeOctets}`], ...readOnly ? ['ro'] : []]
}
