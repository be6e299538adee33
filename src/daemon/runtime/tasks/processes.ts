// Starting the process of a task, watching it end, and ending it. The process is a child of a small
// shim (task-shim.sh) that keeps its exit code in a file, so tasks outlive the daemon.
import { existsSync, readFileSync, realpathSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { overwriteFile } from '../../../base/atomic-files.ts'
import type { Clock } from '../../../base/clock.ts'
import { parseKeepingNumbers } from '../../../base/exact-json.ts'
import { readOrEmpty } from '../../../base/read-file.ts'
import { until } from '../../../base/until.ts'
import type { FilledFile } from '../../../cluster/secrets/rows.ts'
import { closeDescriptor, openMemory } from '../../../kernel/descriptor.ts'
import { NETNS_DIRECTORY } from '../../../kernel/namespace/netns-directory.ts'
import {
  isCgroupPopulated, joinWords, killCgroup, makeCgroup, pidsInCgroup, removeCgroup,
} from '../../../kernel/process/cgroup.ts'
import { HELPER_PATH, type Launch, launchOf } from '../../../kernel/process/launch.ts'
import {
  childrenOf, groupOf, isProcess, namespaceOf, pidsInNetns, processStart, signalProcess,
} from '../../../kernel/process/processes.ts'
import { setprivArguments } from '../../../kernel/process/setpriv.ts'
import { type Ran, runProgram, spawnProgram, type Streams } from '../../../kernel/process/spawn.ts'
import type { WindowSize } from '../../../kernel/process/terminal.ts'
import { CompiledFilters } from '../images/compiled-filters.ts'
import { rootIn } from '../images/layers.ts'
import type { TaskRecord } from '../../store/state.ts'
import { hostCapabilities, mayLowerNice } from './capabilities.ts'
import { applyDevices } from './devices.ts'
import { openDockerSocket } from './docker-socket.ts'
import { mountedAmong } from './files.ts'
import { inNetns, pidsOfTask } from './host-network.ts'
import { requireHostPrograms } from './host-programs.ts'
import { hostInitWords } from './init.ts'
import { renderMountList } from './mount-list.ts'
import { ociConfig } from './oci-config.ts'
import { mirroredFor, type OwnMount } from './own-mounts.ts'
import { DEFAULT_PATH, HOST_ROOT, hostPath, hostProgram, isBelow } from './rootfs.ts'
import { ordinarySchedule } from '../../../kernel/process/schedule.ts'
import { layOut } from './secret-files.ts'
import { userOf } from './user.ts'
import { hostnameOf } from './view.ts'

const SHIM = fileURLToPath(new URL('./task-shim.sh', import.meta.url))
/** How long a killed process may take to be gone; the kernel decides, not the process. */
export const KILL_TIMEOUT_MS = 5000

const KILL_POLL_MS = 10

const filters = new CompiledFilters()

export type Started = Readonly<{
  pid: number
  pidStart: string
  /** True once the task has its files, mounts and host name and can be entered; false if it ended before that. */
  setUp: Promise<boolean>
  /** The exit code of the shim; null: it is not known. */
  ended: Promise<number | null>
}>

/**
 * Where a task lives: its namespace's name, its folder, and its control group if it has one.
 * `limiting`: its groups in hierarchies of version 1, for its limits.
 */
export type Home = Readonly<{
  id: string
  /** null: it is on the host network. */
  netns: string | null
  /** Other tasks may have processes in that namespace. */
  isNetnsShared?: boolean
  directory: string
  /** What it writes upon its image: layers.ts. */
  layer: string | null
  cgroup: string | null
  limiting: readonly string[]
}>

export const cgroupsOf = ({ cgroup, limiting }: Home): (string | null)[] => [cgroup, ...limiting]

const statusPath = (directory: string): string => `${directory}/status`

/** Where a task looks for programs: what it was given, else what its file system is used to. */
export function searchPathOf({ env, rootfs }: Pick<TaskRecord, 'env' | 'rootfs'>): string {
  const own = env.findLast(entry => entry.startsWith('PATH='))?.slice('PATH='.length)
  return own ?? (rootfs === null ? hostPath() : DEFAULT_PATH)
}

/** What a task is started with besides its record. */
type StartParts = Readonly<{
  /** In their order. */
  mounts: readonly OwnMount[]
  /** Secrets and configs that it sees. */
  contents: readonly FilledFile[]
  stdio: Streams
  /** Of its terminal, where it has one. */
  window?: WindowSize | undefined
}>

type TaskLaunch = Launch & Readonly<{ onSetUp?: () => void }>

/** Start the command in its namespaces. */
export function startProcess(task: TaskRecord, home: Home, parts: StartParts): Started {
  const { contents, mounts, stdio } = parts
  const { directory, cgroup, limiting } = home
  const hostname = hostnameOf(task)
  // Room for the exit code, so that it is kept when the disk is full.
  overwriteFile(statusPath(directory), '    \n', 0o600)
  for (const group of [cgroup, ...limiting]) if (group !== null) makeCgroup(group)
  const handed = contents.length === 0 ? undefined : openMemory(layOut(directory, contents))
  let listener: number | undefined
  try {
    listener = openDockerSocket(task, directory)
    const { argv, env, onSetUp }: TaskLaunch = task.rootfs === null
      ? mountedCommand(task, directory, mounts) : rootfsCommand(task, home, parts)
    const { pid, ended, notified } = inNetns(home.netns, () => spawnProgram({
      argv: [
        ...joinWords([cgroup, ...limiting]),
        hostProgram('unshare'), '--uts', '--mount', '--propagation', 'slave', '--',
        ...ordinarySchedule(), '/bin/sh', SHIM, hostname, directory, '',
        mounts.some(showsNetnsNames) ? '' : NETNS_DIRECTORY, HELPER_PATH, ...argv,
      ],
      ...stdio,
      handed, listener, cwd: '/', env,
    }))
    const setUp = notified.then(isSetUp => {
      if (isSetUp) onSetUp?.()
      return isSetUp
    })
    return { pid, pidStart: processStart(pid) ?? '', setUp, ended }
  } finally {
    if (listener !== undefined) closeDescriptor(listener)
    if (handed !== undefined) closeDescriptor(handed)
  }
}

function showsNetnsNames({ source, takesFolders }: OwnMount): boolean {
  if (source === null || takesFolders) return false
  const path = realpathSync(source)
  return path === HOST_ROOT || isBelow(NETNS_DIRECTORY, path) || isBelow(path, NETNS_DIRECTORY)
}

/** Of what a command beside a task writes: as much as Docker keeps. */
export const BESIDE_OUTPUT_OCTETS_MAX = 4096

/**
 * Run a command beside a task that runs, as its user, in its place and with its environment. All that
 * it starts ends with it.
 * @returns its exit code, null when it was ended because it took too long; and what it wrote
 * @throws KernelError it could not be started
 */
export async function runBeside(task: TaskRecord, { directory, cgroup, limiting }: Home, words: readonly string[],
  timeoutMs: number): Promise<Ran> {
  const inside = ['nsenter', '-t', String(task.pid), '-m', ...task.rootfs === null ? ['-n', '-u'] : [], '--']
  const { argv, env } = task.rootfs === null ? hostCommand(task, words)
    : crunCommand(directory, 'exec', '--process=/proc/self/fd/5', task.id)
  const own = cgroup === null ? null : `${cgroup}/beside-${besides += 1}`
  const handed = task.rootfs === null ? undefined : openMemory(besideProcess(directory, words))
  try {
    if (own !== null) makeCgroup(own)
    return await runProgram({
      argv: [...joinWords([...limiting, own]), '/bin/sh', '-c', BESIDE, 'sh', ...ordinarySchedule(),
        ...inside, ...argv],
      cwd: '/', env, handed,
    }, timeoutMs, BESIDE_OUTPUT_OCTETS_MAX, pid => {
      signalProcess(-pid, 'SIGKILL') // it may not have joined its cgroup yet
      if (own !== null) killCgroup(own)
    })
  } finally {
    if (handed !== undefined) closeDescriptor(handed)
    if (own !== null) removeCgroup(own)
  }
}

let besides = 0
/** As the shim does, this shell drops the daemon's OOM protection, and alone holds the descriptor that reports its end. */
const BESIDE = 'echo 0 2>/dev/null >/proc/self/oom_score_adj; "$@" 3>&-; exit $?'

/** The task's own process with another command. Without it crun uses "/" and drops the supplementary groups. */
function besideProcess(directory: string, words: readonly string[]): Buffer {
  const config = parseKeepingNumbers(readFileSync(`${directory}/config.json`, 'utf8')) as { process: object }
  return Buffer.from(JSON.stringify({ ...config.process, args: words, terminal: false, consoleSize: undefined }))
}

/** The command of a host program. Also writes the list of its mounts for the shim, if it has any. */
function mountedCommand(task: TaskRecord, directory: string, mounts: readonly OwnMount[]): Launch {
  const launch = hostCommand(task, [...task.init === true ? hostInitWords() : [], ...task.command])
  if (mounts.length === 0 && !task.readOnly) return launch
  const mounted = mountedAmong(mounts, directory, task.readOnly)
  if (mounted.some(mount => mirroredFor(mount, mounted) === HOST_ROOT)) requireHostPrograms('pivot_root')
  const list = renderMountList(mounted, task.readOnly, task.hostNetwork !== true)
  writeFileSync(`${directory}/mounts`, list, { mode: 0o600 })
  return launch
}

/** A command as the host runs it, with the task's limits, user and capabilities. */
function hostCommand(task: TaskRecord, command: readonly string[]): Launch {
  const user = userOf(task)
  const capabilities = hostCapabilities(task, user.uid)
  const ulimits = (task.resources?.ulimits ?? []).map(({ name, soft, hard }) =>
    `--${name}=${[soft, hard].map(value => value === -1 ? 'unlimited' : value).join(':')}`)
  const setsNice = ulimits.some(option => option.startsWith('--nice='))
  if (user.uid === 0 && !setsNice && mayLowerNice(task)) ulimits.push('--nice=40')
  const limited = ulimits.length === 0 ? [] : [hostProgram('prlimit'), ...ulimits, '--']
  const isPlain = task.user === null && user.groups.length === 1 && capabilities === null
  const lowered = isPlain ? [] : [hostProgram('setpriv'), ...setprivArguments(user, capabilities)]
  // Raising a limit needs a capability, but a process limit that is set first can make the change of user fail.
  const dropPrivileges = (task.capDrop ?? []).length === 0 ? [...lowered, ...limited] : [...limited, ...lowered]
  const env = { ...environmentOf(task, user.home), PATH: searchPathOf(task) }
  return launchOf({ command, env, workdir: task.workdir ?? '/', uid: user.uid, dropPrivileges })
}

/** crun(1), told by a config.json what to run; it passes the exit code back. The shim adds the last words. */
function rootfsCommand(task: TaskRecord, home: Home, parts: StartParts): TaskLaunch {
  const { directory, layer } = home
  const mounts = [...parts.mounts, ...applyDevices(task, home, parts.mounts)]
  const rootfs = task.rootfs!
  const user = userOf(task)
  const env = { ...environmentOf(task, user.home), PATH: searchPathOf(task) }
  const { config, keep } = filters.apply(ociConfig({
    rootfs, root: layer === null ? rootfs : rootIn(layer), isFiltered: layer !== null,
    directory, user, mounts, command: task.command, workdir: task.workdir, isReadonly: task.readOnly,
    env: Object.entries(env).map(([name, value]) => `${name}=${value}`),
    hostname: hostnameOf(task), ulimits: task.resources?.ulimits ?? [],
    tty: task.tty, window: parts.window, options: task, noNewPrivileges: task.container?.noNewPrivileges,
  }), hostProgram('crun'))
  writeFileSync(`${directory}/config.json`, JSON.stringify(config, null, 1), { mode: 0o600 })
  const onSetUp = () => keep?.(`${directory}/crun/${task.id}`)
  return { ...crunCommand(directory, 'run', '--bundle', directory), onSetUp }
}

function crunCommand(directory: string, ...words: string[]): Launch {
  return { argv: [...crunWords(directory), ...words], env: { PATH: HELPER_PATH } }
}

/** The beginning of every crun command for the task of this folder. */
export function crunWords(directory: string): string[] {
  return [hostProgram('crun'), '--root', `${directory}/crun`, '--cgroup-manager=disabled']
}

/** Exit code that the shim left: 0 to 255, or null when it was killed before it could. */
export function exitCodeOf(directory: string): number | null {
  const code = Number.parseInt(readOrEmpty(statusPath(directory)), 10)
  return code >= 0 && code <= 255 ? code : null
}

/**
 * Signal a container's first process, because crun does not pass every signal on. Otherwise, and for SIGKILL, signal
 * the task's process group: the shim is in it and lets the signal pass. At a terminal a shell leads a group of its
 * own, and is signalled besides.
 */
export function signalTask({ id, pid, pidStart, tty }: Pick<TaskRecord, 'id' | 'pid' | 'pidStart' | 'tty'>,
  directory: string, signal: NodeJS.Signals | number): void {
  if (pid === null || pidStart === null || !isProcess(pid, pidStart)) return
  const first = signal === 'SIGKILL' ? null : firstProcessOf(directory, id)
  if (first !== null) return signalProcess(first, signal)
  const apart = tty ? childrenOf(pid).filter(child => groupOf(child) !== pid) : []
  signalProcess(-pid, signal)
  for (const child of apart) signalProcess(child, signal)
}

/** null: the task is no container, or crun has not created it yet, or it has ended. */
function firstProcessOf(directory: string, id: string): number | null {
  try {
    const status = JSON.parse(readFileSync(`${directory}/crun/${id}/status`, 'utf8')) as
      { 'pid': number; 'process-start-time': number }
    return isProcess(status.pid, String(status['process-start-time'])) ? status.pid : null
  } catch {
    return null
  }
}

/**
 * Kill all that is left of a task: the processes of its cgroups. If it has no cgroup, those in its network namespace
 * too, except host processes that only entered it (`ip netns exec`), which still have our UTS namespace.
 * The host's network namespace is never searched, nor is a shared one.
 * @param everyone all in its network namespace, where a shim may be that has not joined the cgroup yet
 * @returns whether all are gone
 */
export async function killRest({ id, netns, isNetnsShared, cgroup, limiting }: Home, everyone: boolean,
  clock: Clock): Promise<boolean> {
  const isContained = !everyone && cgroup !== null && existsSync(cgroup)
  const ours = namespaceOf(process.pid, 'uts')
  const killRest = (): boolean => {
    const inside = isContained ? [] : netns === null || isNetnsShared === true ? pidsOfTask({ id, cgroup })
      : pidsInNetns(`${NETNS_DIRECTORY}/${netns}`).filter(pid => everyone || namespaceOf(pid, 'uts') !== ours)
    const left = [...new Set([...inside, ...limiting.flatMap(pidsInCgroup)])].filter(pid => processStart(pid) !== null)
    const isPopulated = cgroup !== null && isCgroupPopulated(cgroup)
    if (left.length === 0 && !isPopulated) return true
    if (isPopulated) killCgroup(cgroup)
    for (const pid of left) signalProcess(pid, 'SIGKILL')
    return false
  }
  return await until(clock, killRest, { pollMs: KILL_POLL_MS, timeoutMs: KILL_TIMEOUT_MS }) ?? false
}

export function environmentOf(task: TaskRecord, home: string): Record<string, string> {
  const own = task.env.map(entry => {
    const at = entry.indexOf('=')
    return [entry.slice(0, at), entry.slice(at + 1)] as const
  })
  // What Docker says of its terminals.
  const terminal: Record<string, string> = task.tty ? { TERM: 'xterm' } : {}
  return { HOME: home, HOSTNAME: hostnameOf(task), ...terminal, ...Object.fromEntries(own) }
}
