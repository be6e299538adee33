// The kernel's limits that all namespaces of a host share: raises those whose defaults suit a few dozen tasks, and
// reads how much of each is in use.
import { existsSync, writeFileSync } from 'node:fs'
import { messageOf } from '../base/errors.ts'
import { listOrEmpty, readOrEmpty } from '../base/read-file.ts'

/** An entry takes about 512 bytes, so a full table takes about 3% of the memory. */
const MEMORY_BYTES_PER_NEIGHBOR = 16_384
/** The value of Docker's overlay driver. */
const NEIGHBORS_MIN = 65_536
/** Twice what the 1,024 endpoints of a node need to talk to each other. */
const NEIGHBORS_MAX = 2 ** 21

export type RaisedLimit = Readonly<{ sysctl: string; from: number; to: number; error?: string }>
export type LimitUsage = Readonly<{ what: string; sysctl: string; used: number; max: number }>

function minimumsFor(memoryBytes: number): (readonly [sysctl: string, value: number])[] {
  const affordable = 2 ** Math.round(Math.log2(memoryBytes / MEMORY_BYTES_PER_NEIGHBOR))
  const neighbors = Math.min(Math.max(affordable, NEIGHBORS_MIN), NEIGHBORS_MAX)
  return [
    ...['ipv4', 'ipv6'].flatMap(family =>
      [
        [`net.${family}.neigh.default.gc_thresh3`, neighbors],
        [`net.${family}.neigh.default.gc_thresh2`, neighbors * 3 / 4],
        [`net.${family}.neigh.default.gc_thresh1`, 8192],
      ] as const
    ),
    // These apply to each user, and most containers run as root.
    ['fs.inotify.max_user_instances', 8192],
    ['fs.inotify.max_user_watches', 65_536],
  ]
}

/**
 * Never lowers a limit. Changes nothing outside the initial network namespace, as in a container or the lab, although
 * the kernel would accept some of the writes there.
 * @param proc the mount point of procfs
 */
export function raiseHostLimits(memoryBytes: number, proc = '/proc'): RaisedLimit[] {
  // Only the initial network namespace has this file: neigh_sysctl_register() in net/core/neighbour.c.
  if (!existsSync(fileOf(proc, 'net.ipv4.neigh.default.gc_thresh3'))) return []
  return minimumsFor(memoryBytes).flatMap(([sysctl, to]): RaisedLimit[] => {
    const from = readNumber(proc, sysctl)
    if (Number.isNaN(from) || from >= to) return []
    try {
      writeFileSync(fileOf(proc, sysctl), String(to), { flag: 'r+' })
      return [{ sysctl, from, to }]
    } catch (error) {
      return [{ sysctl, from, to, error: messageOf(error) }]
    }
  })
}

/** Omits the limits that this namespace does not show. */
export function readHostUsage(proc = '/proc'): LimitUsage[] {
  const usage = (what: string, used: number, sysctl: string): LimitUsage => {
    return { what, sysctl, used, max: readNumber(proc, sysctl) }
  }
  const neighbors = (table: string): number =>
    Number.parseInt(readOrEmpty(`${proc}/net/stat/${table}`).split('\n')[1] ?? '', 16)
  const threads = Number(/\/(\d+)/.exec(readOrEmpty(`${proc}/loadavg`))?.[1])
  // Documentation/security/keys/core.rst. Each container has a session keyring.
  const keyUsers = [...readOrEmpty(`${proc}/key-users`).matchAll(/^ *(\d+): +\S+ \S+ (\d+)\/(\d+)/gm)]
  return [
    usage('entries of the IPv4 neighbor table', neighbors('arp_cache'), 'net.ipv4.neigh.default.gc_thresh3'),
    usage('entries of the IPv6 neighbor table', neighbors('ndisc_cache'), 'net.ipv6.neigh.default.gc_thresh3'),
    usage('conntrack entries', readNumber(proc, 'net.netfilter.nf_conntrack_count'), 'net.netfilter.nf_conntrack_max'),
    usage('threads', threads, 'kernel.threads-max'),
    usage('process IDs', threads, 'kernel.pid_max'),
    usage('open files', readNumber(proc, 'fs.file-nr'), 'fs.file-max'),
    usage('asynchronous I/O requests', readNumber(proc, 'fs.aio-nr'), 'fs.aio-max-nr'),
    usage('pseudoterminals', readNumber(proc, 'kernel.pty.nr'), 'kernel.pty.max'),
    ...keyUsers.map(([, uid, used, max]) => {
      // Root of a user namespace has the quota of an ordinary user.
      const isRoot = uid === '0' && Number(max) === readNumber(proc, 'kernel.keys.root_maxkeys')
      return usage(`kernel keys of user ${uid}`, Number(used), `kernel.keys.${isRoot ? 'root_' : ''}maxkeys`)
    }),
  ].filter(({ max, used }) => used >= 0 && max > 0)
}

/** The file descriptors of this process. `max` is NaN if it is unknown. */
export function readDescriptorUsage(): Pick<LimitUsage, 'max' | 'used'> {
  const max = Number(/^Max open files +(\d+)/m.exec(readOrEmpty('/proc/self/limits'))?.[1])
  return { used: listOrEmpty('/proc/self/fd').length, max }
}

/** The threads of a cgroup. `max` is NaN if it has no limit. */
export function readThreadUsage(group: string): Pick<LimitUsage, 'max' | 'used'> {
  const read = (file: string): number => Number.parseInt(readOrEmpty(`${group}/${file}`), 10)
  return { used: read('pids.current'), max: read('pids.max') }
}

/**
 * The number of threads that the host allows, as systemd computes it for a percentage in TasksMax=.
 * @param hierarchy the mount point of the pids controller, which has a limit only in a container
 */
export function hostThreadsMax(hierarchy: string): number {
  const sysctls = ['kernel.threads-max', 'kernel.pid_max'].map(sysctl => readNumber('/proc', sysctl))
  return Math.min(...[...sysctls, readThreadUsage(hierarchy).max].filter(limit => limit > 0))
}

function fileOf(proc: string, sysctl: string): string {
  return `${proc}/sys/${sysctl.replaceAll('.', '/')}`
}

/** The first number of a sysctl; NaN if it is missing. */
function readNumber(proc: string, sysctl: string): number {
  return Number.parseInt(readOrEmpty(fileOf(proc, sysctl)), 10)
}
