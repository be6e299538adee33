// Confines this process to the files of a container. The kernel then resolves every "..", and every symbolic link,
// inside the container, however the container changes them meanwhile.
import { existsSync, fstatSync, readFileSync, realpathSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { AT_RECURSIVE, MNT_DETACH, MOVE_MOUNT_F_EMPTY_PATH, MOVE_MOUNT_T_SYMLINKS, MS_BIND, MS_NODEV, MS_RDONLY, MS_REC,
  MS_REMOUNT, O_CLOEXEC, OPEN_TREE_CLONE } from '../constants.ts'
import { isDirectory, makeDirectory } from '../directory.ts'
import { checkResult } from '../node-error.ts'
import * as sys from '../syscalls.ts'
import { mountpointsIn } from './mountpoints.ts'

export type ViewMount = Readonly<{
  /** null: an empty, read-only directory. */
  source: string | null
  target: string
  isReadonly: boolean
}>

export type FileView = Readonly<{
  root: string
  /** The options of an overlay to mount at `root`; null if the files are already there. */
  overlay: string | null
  isReadonly: boolean
  /** Parents first. */
  mounts: readonly ViewMount[]
}>

/**
 * The process must have a private mount namespace, and must load no code afterward: it would be the container's.
 * @throws KernelError
 */
export function confineTo({ isReadonly, mounts, overlay, root }: FileView): void {
  const mountinfo = readFileSync('/proc/self/mountinfo', 'utf8')
  // A bind mount may include a procfs, whose links lead to the roots of other processes.
  const procfs = mountinfo.split('\n').filter(line => line.includes(' - proc ')).join('\n')
  for (const point of mountpointsIn(procfs).toReversed()) sys.umount2(point, MNT_DETACH)

  const points = mountpointsIn(mountinfo)
  const trees = mounts.map(mount => cloneTree(mount, points, root))
  if (overlay !== null) checkResult('mount', sys.mount('overlay', root, 'overlay', MS_NODEV, overlay), { root })
  else checkResult('mount', sys.mount(root, root, 'none', MS_BIND), { root })
  checkResult('chroot', sys.chroot(root), { root })
  process.chdir('/')

  const readonly = isReadonly ? ['/'] : []
  for (const [index, { target }] of mounts.entries()) {
    const tree = trees[index]!
    if (tree !== null) attach(tree, target)
    else if (sys.mount('tmpfs', target, 'tmpfs', MS_NODEV, 'mode=755') === 0) readonly.push(target)
  }
  // Last, because mount points are created in them.
  for (const path of readonly) checkResult('mount', remountReadonly(path), { path })
}

/**
 * Makes it read-only before it is attached, because the container could move it afterward.
 * @returns the descriptor of a detached mount; null if there is no source
 */
function cloneTree({ isReadonly, source }: ViewMount, points: readonly string[], scratch: string): number | null {
  if (source === null || !existsSync(source)) return null
  const top = realpathSync(source).replace(/\/$/, '')
  const stage = isDirectory(source) ? scratch : source
  checkResult('mount', sys.mount(source, stage, 'none', MS_BIND | MS_REC), { source })
  if (isReadonly) {
    checkResult('mount', remountReadonly(stage), { source })
    // This fails for those that are detached, or hidden by another mount.
    for (const point of points) if (point.startsWith(`${top}/`)) remountReadonly(stage + point.slice(top.length))
  }
  const tree = checkResult('open_tree', sys.openTree(stage, OPEN_TREE_CLONE | AT_RECURSIVE | O_CLOEXEC), { source })
  checkResult('umount2', sys.umount2(stage, MNT_DETACH), { source })
  return tree
}

function attach(tree: number, target: string): void {
  if (fstatSync(tree).isDirectory()) makeDirectory(target, 0o755)
  else if (!existsSync(target)) {
    makeDirectory(dirname(target), 0o755)
    writeFileSync(target, '', { flag: 'a' })
  }
  checkResult('move_mount', sys.moveMount(tree, target, MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_SYMLINKS), { target })
  sys.close(tree)
}

function remountReadonly(path: string): number {
  return sys.mount('none', path, 'none', MS_REMOUNT | MS_BIND | MS_RDONLY | MS_NODEV)
}
