// Builds the command line of `exec`: nsenter(1) and unshare(1), or crun(1) for a task with its own root file system.
import { readFileSync } from 'node:fs'
import { parseKeepingNumbers } from '../../../base/exact-json.ts'
import { isExecutable } from '../../../base/read-file.ts'
import { launchOf } from '../../../kernel/process/launch.ts'
import { setprivArguments } from '../../../kernel/process/setpriv.ts'
import type { WindowSize } from '../../../kernel/process/terminal.ts'
import type { ExecPlaceView, TaskView } from './views.ts'

const NETNS_FOLDER = '/run/netns'
/**
 * A task without a process has a named network namespace, but no host name or mounts to enter. They are recreated from
 * the files that the daemon has written for the task.
 */
const MAKE_HOST = 'echo "$1" >/proc/sys/kernel/hostname && mount -a -T "$2/fstab" '
  + '&& shift 2 && exec "$@"'

export const netnsPathOf = ({ netns }: Pick<TaskView, 'netns'>): string => `${NETNS_FOLDER}/${netns}`

/** A program with its arguments, and its whole environment, which appears on no command line. */
export type ExecWords = Readonly<{ argv: string[]; env: Readonly<Record<string, string>> }>

export type ExecHow = Readonly<{
  place: ExecPlaceView
  /** "KEY=VALUE" entries, in addition to the task's. */
  env: readonly string[]
  isTerminal: boolean
  /** The size of that terminal. */
  window: WindowSize | null
  /** Where crun also writes its errors: exec-log.ts. */
  logPath?: string | undefined
}>

/** @param path the search path for programs that are not in the task's own PATH */
export function execWords(task: TaskView, command: readonly string[], how: ExecHow, path: string): ExecWords {
  if (task.pid !== null && task.runtime === 'crun') {
    const text = JSON.stringify(processOf(ownProcess(task.directory), command, how))
    return { argv: inGroups(task, enterRootfs(task, how.logPath)), env: { PATH: path, [PROCESS_VARIABLE]: text } }
  }
  const env = environmentIn([...how.place.env, ...how.env])
  const program = programOf(command[0]!, env['PATH'] ?? '', path)
  const { capabilities = null, user, workdir } = how.place
  const isPlain = [user.uid, user.gid, ...user.groups].every(id => id === 0) && capabilities === null
  const launch = launchOf({ command: [program, ...command.slice(1)], env, workdir, uid: user.uid, isExec: true,
    dropPrivileges: isPlain ? [] : ['/usr/bin/setpriv', ...setprivArguments(user, capabilities)] })
  return { argv: inGroups(task, enter(task, launch.argv)), env: launch.env }
}

/**
 * If the host allows it, the command joins the task's cgroups, so it counts toward its limits and ends with it. It
 * drops the daemon's OOM protection.
 */
const JOIN = 'echo 0 2>/dev/null >/proc/self/oom_score_adj; '
  + 'while [ -n "$1" ]; do { echo $$ >"$1/cgroup.procs"; } 2>/dev/null; shift; done; shift; exec "$@"'

/** The command line that runs `argv` in the cgroups of `task`. An older daemon does not report them. */
export function inGroups({ cgroups = [] }: Partial<Pick<TaskView, 'cgroups'>>, argv: string[]): string[] {
  return cgroups.length === 0 ? argv : ['/bin/sh', '-c', JOIN, 'sh', ...cgroups, '', ...argv]
}

/** In the namespaces of a task that sees the files of the host. */
export function enter({ pid, netns, hostname, directory }: TaskView, words: readonly string[]): string[] {
  if (pid !== null) return ['nsenter', '-t', String(pid), '-n', '-u', '-m', '--', ...words]
  return [
    'nsenter', `--net=${netnsPathOf({ netns })}`, '--', '/usr/bin/unshare', '--uts', '--mount', '--',
    '/bin/sh', '-c', MAKE_HOST, 'sh', hostname, directory, ...words,
  ]
}

/**
 * crun must see the cgroups as it did when it started, so it runs in that mount namespace. The process spec is passed
 * in an environment variable, and not on the command line, which every user can read.
 */
function enterRootfs({ directory, id, pid }: TaskView, logPath: string | undefined): string[] {
  return [
    '/bin/sh', '-c', WITH_PROCESS, 'sh', 'nsenter', '-t', String(pid), '-m', '--',
    'crun', '--root', `${directory}/crun`, '--cgroup-manager=disabled',
    ...logPath === undefined ? [] : [`--log=${logPath}`, '--log-format=json'], 'exec', '--process=/proc/self/fd/4', id,
  ]
}

const PROCESS_VARIABLE = 'TAPMESH_PROCESS'
const WITH_PROCESS = `exec "$@" 4<<END\n$${PROCESS_VARIABLE}\nEND\n`

type Process = { capabilities: Record<string, string[]> }
type TaskProcess = Process & {
  cwd: string
  env: string[]
  user: { uid: number; gid: number; additionalGids?: number[] }
}

/** The command as an OCI process spec, with the task's limits and its user's capabilities. */
export function processOf(own: Process, command: readonly string[], how: ExecHow): Record<string, unknown> {
  const { env, isTerminal, place, window } = how
  const { uid, gid, groups } = place.user
  const { bounding = [] } = own.capabilities
  const allowed = uid === 0 ? bounding : []
  return {
    ...own,
    terminal: isTerminal,
    consoleSize: window === null ? undefined : { width: window.columns, height: window.rows },
    user: { uid, gid, additionalGids: groups },
    args: command,
    cwd: place.workdir,
    env: Object.entries(environmentIn([...place.env, ...env])).map(([name, value]) => `${name}=${value}`),
    capabilities: { ...own.capabilities, effective: allowed, permitted: allowed },
  }
}

function ownProcess(directory: string): TaskProcess {
  return (parseKeepingNumbers(readFileSync(`${directory}/config.json`, 'utf8')) as { process: TaskProcess }).process
}

/** For an older daemon that does not report these settings: the behavior of the CLI of its release. */
export function earlierPlaceOf({ directory, pid, runtime }: TaskView): ExecPlaceView {
  if (pid === null || runtime !== 'crun') {
    const env = Object.entries(process.env).map(([name, value]) => `${name}=${value}`)
    return { env, workdir: '/', user: { uid: 0, gid: 0, groups: [0] } }
  }
  const { cwd, env, user: { additionalGids = [], gid, uid } } = ownProcess(directory)
  return { env, workdir: cwd, user: { uid, gid, groups: additionalGids } }
}

/** The last of two with the same name counts. */
function environmentIn(entries: readonly string[]): Record<string, string> {
  return Object.fromEntries(entries.map(entry => {
    const at = entry.indexOf('=')
    return [entry.slice(0, at), entry.slice(at + 1)]
  }))
}

/** Keeps the name if the task's PATH has the program; otherwise resolves it in the caller's PATH. */
function programOf(program: string, taskPath: string, ownPath: string): string {
  if (program.includes('/') || absolute(program, taskPath) !== null) return program
  return absolute(program, ownPath) ?? program
}

function absolute(program: string, path: string): string | null {
  if (program.includes('/')) return program
  return path.split(':').filter(folder => folder.startsWith('/')).map(folder => `${folder}/${program}`)
    .find(isExecutable) ?? null
}
