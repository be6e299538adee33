// Control groups, version 2, as far as a task needs one: a group that a process and all of its
// children are in, wherever else they go, and that can be frozen (Linux 5.2) and killed as a whole
// (Documentation/admin-guide/cgroup-v2.rst).
import {
  accessSync, constants, existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync,
} from 'node:fs'
import { dirname } from 'node:path'
import { NotFoundError } from '../../base/errors.ts'
import { readOrEmpty, unlessMissing } from '../../base/read-file.ts'
import { kernelErrorOf, nodeErrorCode } from '../node-error.ts'
import { signalProcess } from './processes.ts'

/** Of looks at a group that is being emptied, while those in it have children. */
const MOVE_ROUNDS_MAX = 100

/**
 * Where the hierarchy of version 2 is mounted, or null where there is none.
 * @param mountinfo what /proc/self/mountinfo says: proc(5)
 */
export function cgroupMount(mountinfo: string): string | null {
  for (const line of mountinfo.split('\n')) {
    const [place = '', kind = ''] = line.split(' - ')
    if (kind.startsWith('cgroup2 ')) return unescaped(place.split(' ')[4] ?? '')
  }
  return null
}

/** mountinfo has blanks and backslashes as three octal digits. */
export function unescaped(text: string): string {
  return text.replace(/\\([0-7]{3})/g, (_, octal: string) =>
    String.fromCharCode(Number.parseInt(octal, 8)))
}

/**
 * A folder below which groups can be made and killed, or null: no version 2, not ours to write to,
 * or too old a kernel.
 * @param path of the folder below the mount: what stands in its first part is ours
 */
export function openCgroupRoot(path: string): string | null {
  try {
    const mount = cgroupMount(readFileSync('/proc/self/mountinfo', 'utf8'))
    if (mount === null) return null
    const root = `${mount}/${path}`
    makeCgroup(root)
    for (const path of [root, `${root}/cgroup.freeze`]) accessSync(path, constants.W_OK)
    return root
  } catch {
    return null
  }
}

/** Creates a cgroup if possible. @returns whether this process can create cgroups below it */
export function tryMakeCgroup(path: string): boolean {
  try {
    makeCgroup(path)
    accessSync(path, constants.W_OK)
    return true
  } catch {
    return false
  }
}

/**
 * Make a group, and those above that are missing. That it is there already is no error.
 * @throws KernelError
 */
export function makeCgroup(path: string): void {
  try {
    makeWithParents(path)
  } catch (error) {
    throw kernelErrorOf(error)
  }
}

/** Node's recursive mkdir goes round for ever where another file system lies over the mount. */
function makeWithParents(path: string): void {
  if (makeOne(path)) return
  makeWithParents(dirname(path))
  if (!makeOne(path)) throw new NotFoundError(`cannot create ${path}: not on a cgroup file system`)
}

/** @returns false when the folder that it is to stand in is not there */
function makeOne(path: string): boolean {
  try {
    mkdirSync(path)
  } catch (error) {
    const code = nodeErrorCode(error)
    if (code === 'ENOENT' && path !== dirname(path)) return false
    if (code !== 'EEXIST') throw error
  }
  return true
}

/**
 * Bring all that live in one group, and below, into another one; the first is gone then. Whoever is
 * born meanwhile is found in the next round.
 */
export function moveCgroup(from: string, to: string): void {
  if (!existsSync(from)) return
  makeCgroup(to)
  for (const entry of readdirSync(from, { withFileTypes: true })) {
    if (entry.isDirectory()) moveCgroup(`${from}/${entry.name}`, `${to}/${entry.name}`)
  }
  emptyCgroup(from, to)
  removeCgroup(from)
}

/** Bring all that live in a group itself, and not below, into another one. */
export function emptyCgroup(from: string, to: string): void {
  makeCgroup(to)
  for (let round = 0; round < MOVE_ROUNDS_MAX; round += 1) {
    // 0 is somebody whom our PID namespace does not show; to write it would move ourselves.
    const pids = pidsInCgroup(from)
    if (pids.length === 0) break
    for (const pid of pids) moveProcess(pid, to)
  }
}

/** Those who live in the group itself; none when it is not there. */
export function pidsInCgroup(path: string): number[] {
  const text = unlessMissing(() => readFileSync(`${path}/cgroup.procs`, 'utf8'), kernelErrorOf) ?? ''
  return text.split('\n').map(Number).filter(pid => pid > 0)
}

/** The processes of a cgroup and of its descendants. */
export function pidsBelowCgroup(path: string): number[] {
  const children = unlessMissing(() => readdirSync(path, { withFileTypes: true }), kernelErrorOf) ?? []
  return [...readOrEmpty(`${path}/cgroup.procs`).split('\n').map(Number).filter(pid => pid > 0),
    ...children.filter(entry => entry.isDirectory()).flatMap(({ name }) => pidsBelowCgroup(`${path}/${name}`))]
}

/** The words before a command that runs in these cgroups, or exits with code 125. */
export function joinWords(groups: readonly (string | null)[]): string[] {
  const paths = groups.filter(group => group !== null)
  return paths.length === 0 ? [] : ['/bin/sh', '-c', JOIN, 'sh', ...paths, '']
}

/** It sets no variable, which the command would inherit. */
const JOIN = `while [ -n "$1" ]; do
  { echo $$ >"$1/cgroup.procs"; } 2>/dev/null ||
    { echo "tapmesh: cannot join the cgroup $1; check that it exists and its cgroup.type is domain" >&2; exit 125; }
  shift
done; shift; exec "$@"`

export function moveProcess(pid: number, to: string): void {
  try {
    writeFileSync(`${to}/cgroup.procs`, String(pid), { flag: 'r+' })
  } catch (error) {
    if (nodeErrorCode(error) !== 'ESRCH') throw kernelErrorOf(error, '', `${to}/cgroup.procs`)
  }
}

/** SIGKILL for all that live in the group and below; one that is not there is no error. */
export function killCgroup(path: string): void {
  const file = `${path}/cgroup.kill`
  if (existsSync(file)) return writeControl(file, '1')
  // Before Linux 5.14. Frozen processes cannot fork faster than they are killed.
  writeControl(`${path}/cgroup.freeze`, '1')
  try {
    for (const pid of pidsBelowCgroup(path)) signalProcess(pid, 'SIGKILL')
  } finally {
    writeControl(`${path}/cgroup.freeze`, '0')
  }
}

/** Writes a file of a cgroup, unless the cgroup has been removed. */
export function writeControl(file: string, value: string): void {
  unlessMissing(() => writeFileSync(file, value, { flag: 'r+' }), error => kernelErrorOf(error, '', file))
}

/** Whether anybody lives in the group or below. */
export function isCgroupPopulated(path: string): boolean {
  return readOrEmpty(`${path}/cgroup.events`).includes('populated 1')
}

/** Names of the processes in the group, none below it: comm in proc(5), 15 letters of each. */
export function programsIn(path: string): string[] {
  return readOrEmpty(`${path}/cgroup.procs`).split('\n').filter(Number).flatMap(pid => {
    const name = readOrEmpty(`/proc/${pid}/comm`)
    return name === '' ? [] : [name.trimEnd()] // empty: it has just ended
  })
}

/** Remove the group with those that were made below it; one that is populated stays. */
export function removeCgroup(path: string): void {
  try {
    for (const entry of readdirSync(path, { withFileTypes: true })) {
      if (entry.isDirectory()) removeCgroup(`${path}/${entry.name}`)
    }
    rmdirSync(path)
  } catch (error) {
    if (!['ENOENT', 'EBUSY'].includes(nodeErrorCode(error) ?? '')) throw kernelErrorOf(error)
  }
}
