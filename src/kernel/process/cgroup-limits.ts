// The limits that a cgroup enforces: the files that set them in version 2 and version 1, and where on this host they
// work. See cgroup-v2.rst, cgroup-v1/memory.rst and cgroup-v1/pids.rst in the kernel's Documentation/admin-guide, and
// scheduler/sched-bwc.rst.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { AbsentError, messageOf } from '../../base/errors.ts'
import { readOrEmpty } from '../../base/read-file.ts'
import { kernelErrorOf, nodeErrorCode } from '../node-error.ts'
import { cgroupMount, emptyCgroup, unescaped } from './cgroup.ts'

export const CONTROLLERS = ['cpu', 'memory', 'pids'] as const
export type Controller = typeof CONTROLLERS[number]

export type GroupLimits = Readonly<{
  memoryOctets?: number | undefined
  /** Up to this amount, memory is reclaimed from other cgroups before this one. */
  memoryReservedOctets?: number | undefined
  /** 1e9 is one CPU. */
  nanoCpus?: number | undefined
  pids?: number | undefined
}>

/** Where a controller works. Version 2 has one mount for all of them. */
export type Hierarchy = Readonly<{ version: 1 | 2; mount: string }>
/** A string is the reason why the controller cannot be used. */
export type Hierarchies = Readonly<Record<Controller, Hierarchy | string>>

/** Docker's period. */
const PERIOD_US = 100_000
const NANO_CPUS = 1e9

/** `mayLack`: a kernel without swap, or without swap accounting, has no such file. */
type Setting = Readonly<{ file: string; value: string; mayLack?: true }>

/** What is written for a controller, in order. As in Docker, memory and swap together are twice the memory limit. */
export function settingsOf(controller: Controller, version: 1 | 2, limits: GroupLimits): Setting[] {
  const { memoryOctets, memoryReservedOctets, nanoCpus, pids } = limits
  const settings: Setting[] = []
  const set = (file: string, value: number | string, more: { mayLack?: true } = {}) =>
    void settings.push({ file, value: String(value), ...more })
  if (controller === 'pids' && pids !== undefined) set('pids.max', pids)
  if (controller === 'cpu' && nanoCpus !== undefined) {
    const quotaUs = Math.round(nanoCpus / NANO_CPUS * PERIOD_US)
    if (version === 2) set('cpu.max', `${quotaUs} ${PERIOD_US}`)
    else {
      set('cpu.cfs_period_us', PERIOD_US)
      set('cpu.cfs_quota_us', quotaUs)
    }
  }
  if (controller !== 'memory') return settings
  if (memoryOctets !== undefined) {
    if (version === 2) {
      // An OOM kill ends the whole task, which would be broken without one of its processes.
      set('memory.oom.group', 1)
      set('memory.max', memoryOctets)
      set('memory.swap.max', memoryOctets, { mayLack: true })
    } else {
      // The kernel refuses a memory limit above the present one for memory and swap.
      set('memory.memsw.limit_in_bytes', -1, { mayLack: true })
      set('memory.limit_in_bytes', memoryOctets)
      set('memory.memsw.limit_in_bytes', 2 * memoryOctets, { mayLack: true })
    }
  }
  if (memoryReservedOctets !== undefined) {
    set(version === 2 ? 'memory.low' : 'memory.soft_limit_in_bytes', memoryReservedOctets)
  }
  return settings
}

/** @throws KernelError if the kernel rejects a setting */
export function writeSettings(group: string, settings: readonly Setting[]): void {
  for (const { file, value, mayLack } of settings) {
    try {
      writeFileSync(`${group}/${file}`, value, { flag: 'r+' })
    } catch (error) {
      if (mayLack === true && nodeErrorCode(error) === 'ENOENT') continue
      throw kernelErrorOf(error, `cannot set the limit to ${value}`, `${group}/${file}`)
    }
  }
}

/** How often the OOM killer has killed a process of the cgroup. */
export function oomKillsIn(group: string, version: 1 | 2): number {
  const text = readOrEmpty(`${group}/${version === 2 ? 'memory.events' : 'memory.oom_control'}`)
  return Number(/^oom_kill (\d+)$/m.exec(text)?.[1] ?? 0)
}

/** Where each controller works on this host. */
export function findHierarchies(): Hierarchies {
  const mountinfo = readFileSync('/proc/self/mountinfo', 'utf8')
  const mount = cgroupMount(mountinfo)
  const { cpu, memory, pids } = hierarchiesOf(mountinfo, readFileSync('/proc/self/cgroup', 'utf8'),
    mount === null ? '' : readOrEmpty(`${mount}/cgroup.controllers`)) // another mount may cover it
  return { cpu: visible(cpu), memory: visible(memory), pids: visible(pids) }
}

/** The mount of a version 1 controller, if tasks can use it. */
export function findV1Hierarchy(name: string): [mount: string] | [] {
  const found = visible(singleHierarchy(name, readOrEmpty('/proc/self/mountinfo'), readOrEmpty('/proc/self/cgroup')))
  return typeof found === 'string' ? [] : [found.mount]
}

function visible(found: Hierarchy | string): Hierarchy | string {
  if (typeof found === 'string' || existsSync(`${found.mount}/cgroup.procs`)) return found
  return `another file system is mounted over ${found.mount}`
}

/**
 * @param mountinfo /proc/self/mountinfo
 * @param own       /proc/self/cgroup: cgroups(7)
 * @param unified   cgroup.controllers of version 2
 */
export function hierarchiesOf(mountinfo: string, own: string, unified: string): Hierarchies {
  const mount = cgroupMount(mountinfo)
  const has = unified.trim().split(/\s+/)
  const of = (name: Controller): Hierarchy | string => mount !== null && has.includes(name)
    ? { version: 2, mount } : singleHierarchy(name, mountinfo, own)
  return { cpu: of('cpu'), memory: of('memory'), pids: of('pids') }
}

/**
 * A version 1 hierarchy. If the daemon is in a cgroup there other than that of its systemd unit, another manager uses
 * it to account for or limit the daemon, and tasks must not leave it.
 */
function singleHierarchy(name: string, mountinfo: string, own: string): Hierarchy | string {
  const line = mountinfo.split('\n').findLast(one => {
    const [type, , options = ''] = (one.split(' - ')[1] ?? '').split(' ')
    return type === 'cgroup' && options.split(',').includes(name)
  })
  if (line === undefined) {
    return `the cgroup controller "${name}" is not available; check cgroup_disable= on the kernel command line`
  }
  const [, , , root = '', mount = ''] = line.split(' ')
  const groupIn = (hierarchy: string): string | undefined => own.split('\n').map(one => one.split(':'))
    .find(([, names = '']) => names.split(',').includes(hierarchy))?.slice(2).join(':')
  const group = groupIn(name) ?? '/'
  const unit = groupIn('name=systemd') ?? groupIn('') ?? '/'
  const isKnown = group === '/' || `${unit}/`.startsWith(`${group}/`)
  if (isKnown && !root.startsWith('/..')) return { version: 1, mount: unescaped(mount) }
  return `tapmesh runs in the ${name} cgroup ${group}, which systemd does not manage and tasks must not leave; `
    + 'run tapmesh as a systemd unit'
}

/**
 * Enables controllers for the cgroups below `path`, and so in every cgroup from the mount down to it. The processes of
 * `path` itself first move into its child "unit".
 * @throws AbsentError
 */
export function enableControllers(mount: string, path: string, names: readonly string[]): void {
  const parts = path.split('/')
  for (let depth = 0; depth <= parts.length; depth += 1) {
    const group = [mount, ...parts.slice(0, depth)].join('/')
    const enabled = enabledIn(group)
    const words = names.filter(name => !enabled.includes(name)).map(name => `+${name}`).join(' ')
    if (words === '') continue
    const refusal = (reason: string, cause?: unknown): AbsentError => new AbsentError(
      `cannot enforce resource limits on this host: cannot enable ${words} in ${group}${reason}`, { group }, cause)
    try {
      if (depth === parts.length && hasOwnProcesses(group)) emptyCgroup(group, `${group}/unit`)
      if (!hasOwnProcesses(group)) {
        writeFileSync(`${group}/cgroup.subtree_control`, words, { flag: 'r+' })
        continue
      }
    } catch (error) {
      throw refusal(` (${nodeErrorCode(error) ?? messageOf(error)}); set Delegate=yes in the systemd unit`, error)
    }
    throw refusal(', which contains processes; move them into a child cgroup')
  }
}

/**
 * The kernel refuses "memory" in a cgroup with processes, but accepts the threaded controllers "cpu" and "pids". That
 * makes it "domain threaded", and no process can join its children (cgroup-v2.rst, "Threads"). The root cgroup, which
 * has no cgroup.type, is exempt.
 */
function hasOwnProcesses(group: string): boolean {
  return existsSync(`${group}/cgroup.type`) && readOrEmpty(`${group}/cgroup.procs`) !== ''
}

/**
 * Makes a "domain threaded" cgroup an ordinary one again. No limit is lost, because its children have no processes.
 * @returns whether it was one
 * @throws KernelError
 */
export function repairThreadedCgroup(group: string): boolean {
  if (readOrEmpty(`${group}/cgroup.type`).trim() !== 'domain threaded') return false
  const file = `${group}/cgroup.subtree_control`
  try {
    writeFileSync(file, enabledIn(group).map(name => `-${name}`).join(' '), { flag: 'r+' })
  } catch (error) {
    throw kernelErrorOf(error, 'cannot disable the threaded controllers', file)
  }
  return true
}

function enabledIn(group: string): string[] {
  return readFileSync(`${group}/cgroup.subtree_control`, 'utf8').match(/\S+/g) ?? []
}
