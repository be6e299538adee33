// What an OCI runtime is told of a task: config.json of the runtime specification, with Docker's
// defaults where it is silent. The runtime starts in the task's network namespace, and creates the other namespaces.
import type { Ulimit } from '../../../cluster/services/spec/resources.ts'
import type { TaskOptions } from '../../../cluster/services/spec/task-options.ts'
import { hasMountsBelow } from '../../../kernel/namespace/mountpoints.ts'
import type { WindowSize } from '../../../kernel/process/terminal.ts'
import { hostFilter } from '../images/seccomp.ts'
import { containerCapabilities } from './capabilities.ts'
import { CGROUP_MOUNT, cgroupViewIn } from './cgroup-view.ts'
import { canCover, containerFile, TASK_FILES } from './files.ts'
import { CONTAINER_INIT, initProgram } from './init.ts'
import { depthOf, type OwnMount } from './own-mounts.ts'
import { HOST_ROOT, hostProgram, isBelow } from './rootfs.ts'
import { ipcSysctls } from './sysctls.ts'
import type { TaskUser } from './user.ts'

/** Of the specification whose shapes stand here. */
const OCI_VERSION = '1.0.2'

/** RLIM_INFINITY, which is no number of JavaScript. */
const INFINITE = (JSON as unknown as { rawJSON: (text: string) => object }).rawJSON('18446744073709551615')

const MASKED_PATHS = [
  '/proc/asound', '/proc/acpi', '/proc/interrupts', '/proc/kcore', '/proc/keys',
  '/proc/latency_stats', '/proc/timer_list', '/proc/timer_stats', '/proc/sched_debug', '/proc/scsi',
  '/sys/firmware', '/sys/devices/virtual/powercap',
]
const READONLY_PATHS = ['/proc/bus', '/proc/fs', '/proc/irq', '/proc/sys', '/proc/sysrq-trigger']

type Mount = Readonly<{
  destination: string
  type: string
  source: string
  options: readonly string[]
}>

const NO_PROGRAMS = ['nosuid', 'noexec', 'nodev']
const KERNEL_MOUNTS: readonly Mount[] = [
  mount('/proc', 'proc', NO_PROGRAMS),
  mount('/dev', 'tmpfs', ['nosuid', 'strictatime', 'mode=755', 'size=65536k']),
  mount('/dev/pts', 'devpts',
    ['nosuid', 'noexec', 'newinstance', 'ptmxmode=0666', 'mode=0620', 'gid=5']),
  mount('/dev/shm', 'tmpfs', [...NO_PROGRAMS, 'mode=1777', 'size=65536k']),
  mount('/dev/mqueue', 'mqueue', NO_PROGRAMS),
  mount('/sys', 'sysfs', [...NO_PROGRAMS, 'ro']),
  // Those of the host, because a runtime makes its own only with CAP_MKNOD, which the daemon
  // may lack. Read-only is their mode, not what is written to them.
  ...['null', 'zero', 'full', 'tty', 'random', 'urandom'].map(name => ({
    destination: `/dev/${name}`, type: 'bind', source: `/dev/${name}`,
    options: ['bind', 'rprivate', 'ro', 'nosuid', 'noexec'],
  })),
]

export type OciTask = Readonly<{
  /** Its file system, to be looked at. */
  rootfs: string
  /** Where the runtime finds it. */
  root: string
  /** It may make only the system calls that containers usually may. */
  isFiltered: boolean
  noNewPrivileges?: boolean | undefined
  command: readonly string[]
  /** "KEY=VALUE" */
  env: readonly string[]
  workdir: string | null
  user: TaskUser
  hostname: string
  /** Folder of the task, with its files. */
  directory: string
  ulimits: readonly Ulimit[]
  /** In their order. */
  mounts: readonly OwnMount[]
  /** It can write to nothing but its mounts. */
  isReadonly: boolean
  /** The runtime makes it a terminal of its own, and passes on what ours gets. */
  tty: boolean
  /** Of that terminal at its beginning. */
  window: WindowSize | undefined
  options: Pick<TaskOptions, 'capAdd' | 'capDrop' | 'init' | 'sysctls'>
}>

/** The value of config.json. */
export function ociConfig(task: OciTask): Record<string, unknown> {
  const { uid, gid, groups } = task.user
  const capabilities = containerCapabilities(task.options)
  const filter = task.isFiltered ? hostFilter(capabilities) : null
  return {
    ociVersion: OCI_VERSION,
    process: {
      terminal: task.tty,
      ...task.window === undefined ? {} : { consoleSize: { width: task.window.columns, height: task.window.rows } },
      user: { uid, gid, additionalGids: groups },
      args: [...task.options.init === true ? [CONTAINER_INIT, '--'] : [], ...task.command],
      env: task.env,
      cwd: task.workdir ?? HOST_ROOT,
      capabilities: {
        bounding: capabilities,
        effective: uid === 0 ? capabilities : [],
        permitted: uid === 0 ? capabilities : [],
        inheritable: [],
        ambient: [],
      },
      noNewPrivileges: task.noNewPrivileges ?? false,
      rlimits: task.ulimits.map(rlimitOf),
    },
    ...rootOf(task),
    hostname: task.hostname,
    mounts: mountsOf(task),
    linux: {
      namespaces: [
        { type: 'network', path: '/proc/self/ns/net' },
        ...['pid', 'ipc', 'uts', 'mount', 'cgroup'].map(type => ({ type })),
      ],
      sysctl: ipcSysctls(task.options),
      maskedPaths: MASKED_PATHS,
      readonlyPaths: READONLY_PATHS,
      ...filter === null ? {} : { seccomp: filter },
    },
  }
}

/**
 * The device files of an image must not work, because no control group refuses devices. crun clears "nodev" whenever
 * it remounts the root, so a hook sets the flags after crun has made all mounts.
 */
function rootOf({ isReadonly, root, rootfs }: OciTask): Record<string, unknown> {
  const isImage = root !== rootfs
  if (!isImage) return { root: { path: root, readonly: isReadonly } }
  // crun writes the container's state to the hook's stdin, and fails the start if the hook has exited by then.
  const args = ['sh', '-c', 'while read -r _; do :; done; exec "$@"', 'sh',
    hostProgram('mount'), '-n', '-o', `remount,bind,nodev,${isReadonly ? 'ro' : 'rw'}`, '--', root]
  return { root: { path: root, readonly: false }, hooks: { createContainer: [{ path: '/bin/sh', args }] } }
}

function rlimitOf({ name, soft, hard }: Ulimit) {
  const [from, to] = [soft, hard].map(value => value === -1 ? INFINITE : value)
  return { type: `RLIMIT_${name.toUpperCase()}`, soft: from, hard: to }
}

/** Whatever lies in another one is mounted after it, and what the task was given in place of what all have. */
function mountsOf(task: OciTask): Mount[] {
  const own = task.mounts.map(one => ownMount(one, task.directory))
  const all = KERNEL_MOUNTS.filter(({ destination }) => !own.some(one => one.destination === destination))
  const cgroups = own.some(({ destination }) => isBelow(CGROUP_MOUNT, destination)) ? [] : [{
    destination: CGROUP_MOUNT, type: 'bind', source: cgroupViewIn(task.directory),
    options: ['rbind', 'rprivate', 'ro', ...NO_PROGRAMS],
  }]
  const init = task.options.init !== true ? []
    : [{ destination: CONTAINER_INIT, type: 'bind', source: initProgram(), options: ['bind', 'rprivate', 'ro'] }]
  return [...all, ...cgroups, ...[...fileMounts(task), ...init, ...own]
    .sort((a, b) => depthOf(a.destination) - depthOf(b.destination))]
}

/** Where the root file system has none of these, the runtime makes empty ones to mount upon. */
function fileMounts({ directory, isReadonly, mounts, rootfs }: OciTask): Mount[] {
  return Object.entries(TASK_FILES)
    .filter(([, destination]) => canCover(rootfs, destination, mounts))
    .map(([name, destination]) => ({ destination, type: 'bind', source: containerFile(directory, name),
      options: ['rbind', 'rprivate', ...isReadonly ? ['ro'] : []] }))
}

function ownMount({ isReadonly, options, propagation, source, target }: OwnMount, directory: string): Mount {
  if (source === null) return { destination: target, type: 'tmpfs', source: 'tmpfs', options }
  // "ro" alone leaves what is mounted below as it is. crun before 1.4 silently ignores "rro", so both are needed.
  // Secrets, in the task's directory, have only read-only mounts below them, and the mount table is long with many tasks.
  const access = !isReadonly ? [] : !isBelow(source, directory) && hasMountsBelow(source) ? ['ro', 'rro'] : ['ro']
  return { destination: target, type: 'bind', source, options: ['rbind', propagation, ...options, ...access] }
}

function mount(destination: string, type: string, options: readonly string[]): Mount {
  return { destination, type, source: type, options }
}
