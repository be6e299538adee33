// What is mounted in the mount namespace of a task besides its files in /etc (files.ts). Whoever has
// something for a task to see adds it in ownMounts(); plain commands get it by mount-list.ts, those
// with a root file system by oci-config.ts.
import { existsSync, statSync } from 'node:fs'
import { dirname } from 'node:path'
import type { TaskMount } from '../../../cluster/services/mounts.ts'
import type { Config } from '../../common/config.ts'
import type { TaskRecord } from '../../store/state.ts'
import { volumeData } from '../volumes/store.ts'
import { type Covering, HOST_ROOT, isBelow, withoutLinks } from './rootfs.ts'
import { secretMounts } from './secret-files.ts'

export type OwnMount = Covering & Readonly<{
  /** A file or folder of this node; null: memory. */
  source: string | null
  /** As the task sees it, without links. */
  target: string
  isReadonly: boolean
  /** Folders to mount upon may be made in it: it is nobody else's. */
  takesFolders: boolean
  /** As mount(8) has them: "size=1024", "nodev". */
  options: readonly string[]
  propagation: NonNullable<TaskMount['propagation']>
}>

type MountedTask = Pick<TaskRecord, 'contents' | 'mounts' | 'rootfs'>

/**
 * All of a task, in the order in which they are mounted: none hides one before it.
 * @param directory the folder of the task
 */
export function ownMounts({ config }: Readonly<{ config: Config }>, { contents, mounts, rootfs }: MountedTask,
  directory: string): OwnMount[] {
  return inOrder(rootfs ?? HOST_ROOT, [
    ...mounts.map(mount => ownMount(mount, name => volumeData(config.paths.state, name))),
    ...secretMounts(directory, contents).map(({ isExecutable, source, target }) => ({
      ...ownMount({ type: 'bind', source, target, readOnly: true }, name => name),
      options: isExecutable ? ['exec'] : [],
    })),
  ])
}

/** Those with the shortest way first. */
export function inOrder(root: string, mounts: readonly OwnMount[]): OwnMount[] {
  return mounts.map(mount => ({ ...mount, target: withoutLinks(root, mount.target) || mount.target }))
    .sort((a, b) => depthOf(a.target) - depthOf(b.target))
}

export const depthOf = (path: string): number => path.split('/').length

/** What `path` lies in, of mounts in their order: itself excluded. */
export function mountAbove<T extends Covering>(path: string, mounts: readonly T[]): T | undefined {
  return mounts.findLast(({ target }) => target !== path && isBelow(path, target))
}

/**
 * For a target of a plain command that the host lacks, the deepest directory above it that the host has. The task
 * gets a private copy of that directory, in which the mount point is created. null: no copy is needed.
 */
export function mirroredFor(target: string, mounts: readonly Covering[]): string | null {
  if (mountAbove(target, mounts) !== undefined || existsSync(target)) return null
  let directory = dirname(target)
  while (!existsSync(directory)) directory = dirname(directory)
  return directory
}

/** A file is mounted upon a file, all else upon a folder. */
export function isFile(source: string | null): boolean {
  return source !== null && statSync(source, { throwIfNoEntry: false })?.isDirectory() === false
}

/** @param dataOf where the files of a volume are */
export function ownMount(mount: TaskMount, dataOf: (volume: string) => string): OwnMount {
  const { type, source = '', target, readOnly: isReadonly = false, propagation = 'rprivate' } = mount
  return {
    source: type === 'tmpfs' ? null : type === 'volume' ? dataOf(source) : source,
    target, isReadonly, propagation,
    takesFolders: type !== 'bind',
    // A new volume gets the files of an image, which may include devices.
    options: type === 'tmpfs' ? memoryOptions(mount) : type === 'volume' ? ['nodev'] : [],
  }
}

const MEMORY_MODE = 0o1777

/** As Docker has them. */
function memoryOptions({ sizeOctets = 0, mode = MEMORY_MODE, exec = false, readOnly = false }: TaskMount): string[] {
  return ['nosuid', 'nodev', exec ? 'exec' : 'noexec', `mode=${mode.toString(8)}`,
    ...sizeOctets === 0 ? [] : [`size=${sizeOctets}`], ...readOnly ? ['ro'] : []]
}
