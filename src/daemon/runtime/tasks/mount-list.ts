// The file "mounts" in the directory of a plain command: calls of the functions of task-mounts.sh, which its shim runs
// before the command starts.
import { realpathSync } from 'node:fs'
import { dirname } from 'node:path'
import { DOCKER_SOCKET_NAME } from './docker-socket.ts'
import { isBelow } from './rootfs.ts'
import { hidesEngineSocket, isFile, mirroredFor, mountAbove, type OwnMount } from './own-mounts.ts'

/** Devices and kernel information stay as they are, even if everything else is read-only. */
const LEFT_OPEN = ['/proc', '/dev']

/**
 * @param mounts in mount order; their sources exist
 * @param isReadonly the host's files are read-only for the task too
 * @param ownSysfs see renderFstab()
 */
export function renderMountList(mounts: readonly OwnMount[], isReadonly: boolean, ownSysfs = true): string {
  const open = mounts.filter(mount => !mount.isReadonly).map(({ target }) => target)
  const mirrored = new Set(mounts.flatMap(mount => mirroredFor(mount, mounts) ?? []))
  const omitted = (directory: string): string[] =>
    mounts.some(mount => hidesEngineSocket(mount) && dirname(mount.target) === directory) ? [DOCKER_SOCKET_NAME] : []
  const calls = [
    ['open_host'],
    ...[...mirrored].sort((a, b) => a.length - b.length).map(directory => ['mirror', directory, ...omitted(directory)]),
    ...mounts.flatMap(mount => [...makeCalls(mount, mounts), mountCall(mount)]),
    ['close_host'],
    ...ownSysfs ? [['mount_sysfs']] : [],
    ...mounts.filter(mount => mount.isReadonly && mount.source !== null)
      .map(({ target }) => ['seal', target, ...open.filter(one => isBelow(one, target))]),
    ...isReadonly ? [['seal', '/', ...LEFT_OPEN, ...open]] : [],
  ]
  return `${calls.map(words => words.map(quoted).join(' ')).join('\n')}\n`
}

function mountCall({ isOpaque, options, propagation, source, target }: OwnMount): string[] {
  return source === null ? ['mount_memory', target, options.join(',')]
    : ['mount_bind', isOpaque ? source : realpathSync(source), target, propagation,
      ...options.length === 0 ? [] : [options.join(',')]]
}

/** Mount points are created only in the task's own mounts and mirrors, never on the host. */
function makeCalls(mount: OwnMount, mounts: readonly OwnMount[]): string[][] {
  const { target } = mount
  if (mountAbove(target, mounts)?.takesFolders !== true && mirroredFor(mount, mounts) === null) return []
  return [[isFile(mount) ? 'make_file' : 'make_folder', target]]
}

/** Quotes one word for a shell. */
function quoted(word: string): string {
  return /^[\w/.,=-]+$/.test(word) ? word : `'${word.replaceAll("'", String.raw`'\''`)}'`
}
