// Whose process a task is: names and numbers, as /etc/passwd and /etc/group of the file system say
// that the task sees.
import { UsageError } from '../../../base/errors.ts'
import type { TaskOptions } from '../../../cluster/services/spec/task-options.ts'
import { HOST_ROOT, linesOf } from './rootfs.ts'

/** Numbers of users and groups have 32 bits, and the last one means "none". */
const ID_MAX = 0xffff_fffe

export type TaskUser = Readonly<{
  uid: number
  gid: number
  /** All that it is in, `gid` among them: else a file could be kept from just that group. */
  groups: readonly number[]
  home: string
}>

const ROOT_USER: TaskUser = { uid: 0, gid: 0, groups: [0], home: '/root' }

type Task = Pick<TaskOptions, 'groups'>
  & Readonly<{ user?: string | null | undefined; rootfs?: string | null | undefined }>

/** The task's user, by default root, with the groups that --group adds. @throws UsageError */
export function userOf({ groups = [], rootfs = null, user = null }: Task): TaskUser {
  const root = rootfs ?? HOST_ROOT
  const home = rootfs === null ? process.env['HOME'] ?? ROOT_USER.home : ROOT_USER.home
  const found = user === null ? { ...ROOT_USER, home } : resolveUser(user, root)
  const own = user === null && rootfs !== null ? [found.gid, ...resolveUser('0', root).groups] : found.groups
  const known = groups.length === 0 ? [] : groupsIn(root)
  return { ...found, groups: [...new Set([...own, ...groups.map(group => gidOf(group, known, root))])] }
}

/**
 * A number that no file names is taken as it is, with group 0; a named group stands for all others.
 * @param user "name", "uid", each perhaps with ":group" or ":gid"
 * @param root of the task's file system
 * @throws UsageError when there is no such user or group
 */
export function resolveUser(user: string, root: string): TaskUser {
  const [who = '', group] = user.split(':')
  const known = linesOf(root, '/etc/passwd').map(line => line.split(':'))
    .find(([name, , uid]) => name === who || uid === who)
  const uid = numberOf(known?.[2] ?? who)
  if (uid === null) throw nobody('user', who, root, 'passwd')
  const groups = groupsIn(root)
  const home = known?.[5] || '/'
  if (group !== undefined) {
    const gid = gidOf(group, groups, root)
    return { uid, gid, groups: [gid], home }
  }
  const gid = numberOf(known?.[3] ?? '0') ?? 0
  const memberOf = groups.filter(([, , , members]) => known !== undefined
    && (members ?? '').split(',').includes(known[0]!))
  const others = memberOf.map(([, , id]) => numberOf(id ?? '')).filter(id => id !== null)
  return { uid, gid, groups: [...new Set([gid, ...others])], home }
}

const groupsIn = (root: string): string[][] => linesOf(root, '/etc/group').map(line => line.split(':'))

function gidOf(group: string, known: readonly string[][], root: string): number {
  const gid = numberOf(known.find(([name, , id]) => name === group || id === group)?.[2] ?? group)
  if (gid === null) throw nobody('group', group, root, 'group')
  return gid
}

function numberOf(text: string): number | null {
  return /^\d{1,10}$/.test(text) && Number(text) <= ID_MAX ? Number(text) : null
}

function nobody(kind: string, name: string, root: string, file: string): UsageError {
  const path = `${root === HOST_ROOT ? '' : root}/etc/${file}`
  return new UsageError(`unable to find ${kind} "${name}": no matching entries in ${path}`, { [kind]: name })
}
