// Paths as a task sees them: below the root of its file system, which is that of the host or an
// unpacked one. Links of an unpacked one are followed inside it, never to the host's files.
import { existsSync, lstatSync, readlinkSync } from 'node:fs'
import { posix } from 'node:path'
import { UsageError } from '../../../base/errors.ts'
import { isExecutable } from '../../../base/read-file.ts'
import { missingProgram } from '../../../base/requirements.ts'
import { isSurelyImage } from '../../../cluster/services/spec/image-names.ts'
import { quotingHint } from '../../../cluster/services/spec/program-hint.ts'
import { isDirectory } from '../../../kernel/directory.ts'
import { readUntrusted } from './untrusted-files.ts'

export const HOST_ROOT = '/'
export const DEFAULT_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'
/** As many links as the kernel follows: MAXSYMLINKS of linux/namei.h. */
export const LINKS_MAX = 40
export const FILE_OCTETS_MAX = 4 << 20
/** An image chooses its links and its PATH, and they are resolved on the main thread. */
export const PATH_COMPONENTS_MAX = 256
export const SEARCHED_DIRECTORIES_MAX = 256

/** `source`, a path of the host, lies upon `target`; null: something that the host does not see. */
export type Covering = Readonly<{
  source: string | null
  target: string
  /** A directory that the daemon must not access, because its file system may not respond. */
  isOpaque?: true
}>

/**
 * The path of the host under which a task with this root finds `path`; null when a link leads
 * nowhere, or the host does not see it. Nothing need be there.
 * @param path   absolute
 * @param mounts what the task has in other places; the deeper a target, the later it stands
 */
export function inRoot(root: string, path: string, mounts: readonly Covering[] = []): string | null {
  if (root === HOST_ROOT && mounts.length === 0) return path
  const direct = withoutLinks(root, path, mounts)
  return direct === null ? null : hostPathOf(root, direct, mounts)
}

function hostPathOf(root: string, path: string, mounts: readonly Covering[]): string | null {
  const mount = mounts.findLast(({ target }) => isBelow(path, target))
  if (mount !== undefined) {
    return mount.source === null || mount.isOpaque ? null : mount.source + path.slice(mount.target.length)
  }
  return root === HOST_ROOT ? path || HOST_ROOT : root + path
}

/** Whether `path` is `folder` or lies in it; neither ends in "/". */
export function isBelow(path: string, folder: string): boolean {
  return path === folder || path.startsWith(`${folder}/`)
}

/** `path` as a task with this root finds it without a link; "" is the root. null: it loops, or is too long. */
export function withoutLinks(root: string, path: string, mounts: readonly Covering[] = []): string | null {
  let missing = path.split('/')
  let at: string[] = []
  for (let links = 0, components = 0; missing.length > 0; components += 1) {
    if (components === PATH_COMPONENTS_MAX) return null
    const [name = '', ...rest] = missing
    missing = rest
    if (name === '' || name === '.') continue
    if (name === '..') {
      at = at.slice(0, -1)
      continue
    }
    const target = linkAt(hostPathOf(root, pathOf([...at, name]), mounts))
    if (target === null) {
      at = [...at, name]
      continue
    }
    links += 1
    if (links > LINKS_MAX) return null
    if (target.startsWith('/')) at = []
    missing = [...target.split('/'), ...missing]
  }
  return pathOf(at)
}

const pathOf = (names: readonly string[]): string => names.map(name => `/${name}`).join('')

function linkAt(path: string | null): string | null {
  try {
    return path !== null && lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() ? readlinkSync(path) : null
  } catch {
    return null
  }
}

/** The lines of a file of the task; none unless it is a readable regular file. */
export function linesOf(root: string, path: string): string[] {
  const file = inRoot(root, path)
  return (file === null ? null : readUntrusted(file, FILE_OCTETS_MAX))?.match(/.+/g) ?? []
}

type Place = Readonly<{
  root: string
  /** Absolute, as the task sees it. */
  workdir: string
  /** Where programs are looked for, as in the variable PATH. */
  path: string
  mounts?: readonly Covering[]
  /** Secrets and configs. They exist only inside the task. */
  files?: readonly Readonly<{ target: string; mode: number }>[]
  /** A working directory that is missing is made when the task begins. */
  makesWorkdir?: boolean
}>

/**
 * @returns the path of the program that `program` names, as the task sees it
 * @throws UsageError when PATH has no such program, the file cannot be executed, or there is no
 *                    such working directory
 */
export function resolveProgram(program: string,
  { root, workdir, path, mounts = [], files = [], makesWorkdir = false }: Place): string {
  const inside = root === HOST_ROOT ? '' : ` in ${root}`
  // What is missing there is reported when the task starts.
  const isOpaque = (place: string): boolean => mounts.some(mount => mount.isOpaque)
    && mounts.findLast(({ target }) => isBelow(withoutLinks(root, place, mounts) ?? place, target))?.isOpaque === true
  // A tmpfs, or a volume that is not created yet.
  const isMounted = isOpaque(workdir)
    || mounts.some(({ source, target }) => target === workdir && (source === null || !existsSync(source)))
  const isMade = isMounted || files.some(({ target }) => isBelow(target, workdir))
    || (makesWorkdir && !existsSync(inRoot(root, workdir, mounts) ?? HOST_ROOT))
  if (!isMade && !isDirectory(inRoot(root, workdir, mounts))) {
    throw new UsageError(`cannot run "${program}" in ${workdir}: `
      + `no such directory${inside}`, { workdir })
  }
  const folders = program.includes('/') ? [''] : path.split(':', SEARCHED_DIRECTORIES_MAX)
  const modes = new Map(files.map(({ mode, target }) => [withoutLinks(root, target, mounts) ?? target, mode]))
  for (const folder of folders) {
    const place = posix.resolve(workdir, folder, program)
    const mode = modes.size === 0 ? undefined : modes.get(withoutLinks(root, place, mounts) ?? place)
    const isThere = mode === undefined ? isOpaque(place) || isExecutable(inRoot(root, place, mounts))
      : isExecutableMode(mode)
    if (isThere) return place
    if (mode !== undefined && program.includes('/')) {
      throw new UsageError(`cannot run "${program}": the secret or config is not executable; add mode=0555`,
        { program })
    }
  }
  const where = program.includes('/') ? 'no such executable file' : 'executable file not found in $PATH'
  const hint = isSurelyImage(program) ? `; ${IMAGE_HINT}` : quotingHint(program)
  throw new UsageError(`cannot run "${program}": ${where}${inside}${hint}`, { program })
}

export const hostPath = (): string => process.env['PATH'] ?? DEFAULT_PATH

/** Path of a program of the host that is run for a task. @throws AbsentError that names the package */
export function hostProgram(name: string): string {
  try {
    return resolveProgram(name, { root: HOST_ROOT, workdir: '/', path: hostPath() })
  } catch {
    throw missingProgram(name)
  }
}

export const IMAGE_HINT = 'to run an image, omit the "--" before its name or specify --image'

export const isExecutableMode = (mode: number): boolean => (mode & 0o111) !== 0
