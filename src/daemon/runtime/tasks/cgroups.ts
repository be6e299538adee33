// The cgroups of tasks: one for each, below a slice that systemd knows. A task's limits are those of its cgroup. If
// controllers are in version 1 hierarchies, it has a cgroup of the same path in each.
import { dirname } from 'node:path'
import { AbsentError } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { LogOnce } from '../../../base/log-once.ts'
import { readOrEmpty } from '../../../base/read-file.ts'
import { PIDS_UNLIMITED } from '../../../cluster/services/spec/limits.ts'
import { pidLimitOf, type TaskResources } from '../../../cluster/services/spec/resources.ts'
import { hostThreadsMax, type LimitUsage, readThreadUsage } from '../../../kernel/host-limits.ts'
import {
  makeCgroup, moveCgroup, moveProcess, openCgroupRoot, pidsInCgroup, removeCgroup, tryMakeCgroup,
} from '../../../kernel/process/cgroup.ts'
import {
  type Controller, CONTROLLERS, enableControllers, findHierarchies, findV1Hierarchy, type GroupLimits,
  type Hierarchies, oomKillsIn, repairThreadedCgroup, settingsOf, writeSettings,
} from '../../../kernel/process/cgroup-limits.ts'
import { processTree } from '../../../kernel/process/processes.ts'
import type { TaskRecord } from '../../store/state.ts'
import { mayCreateDevices } from './capabilities.ts'
import type { TaskGroup } from './cgroup-view.ts'

/** Limits for all tasks of this host together are set on this slice. */
const TASKS_SLICE = 'tapmesh.slice'
/** A systemd unit holds their cgroups, so that systemd stops them in time when the host shuts down. */
const TASKS_UNIT = 'tapmesh-tasks.service'
const TASKS_PATH = `${TASKS_SLICE}/${TASKS_UNIT}`

/** Controllers that count the usage of every task. Version 2 counts CPU time and freezes without a controller. */
const ACCOUNTING = { v2: ['memory', 'pids', 'io'], v1: ['memory', 'pids', 'blkio'], withoutV2: ['cpuacct', 'freezer'] }

type Task = Pick<TaskRecord, 'capAdd' | 'container' | 'devices' | 'id' | 'resources'>

export class TaskCgroups {
  readonly #log: Log
  readonly #threadsPercent: number
  readonly #once = new LogOnce()
  /** null if the kernel or the host provides no usable cgroup. */
  readonly #root = openCgroupRoot(TASKS_PATH)
  /** Discovered when the first limit needs them. */
  #hierarchies: Hierarchies | null = null
  #devicesHierarchy: string[] | undefined
  #accountingHierarchies: string[] | undefined

  /** @param threadsPercent the share of the host's threads for a task without a PID limit */
  constructor(log: Log, threadsPercent = 100) {
    this.#threadsPercent = threadsPercent
    this.#log = log
    // Up to 77db80c0, a CPU or PID limit on the first task left the cgroup in that state.
    try {
      if (this.#root !== null && repairThreadedCgroup(this.#root)) {
        log.warn({ path: this.#root }, 'repaired a cgroup that was "domain threaded"')
      }
    } catch (err) {
      log.error({ err }, 'failed to repair the cgroup of tasks; run `systemctl restart tapmesh-tasks`')
    }
  }

  /** The path of the task's cgroup. It uses the ID, which unlike the name is unique across hosts. */
  pathOf(task: Pick<TaskRecord, 'id'>): string | null {
    return this.#root === null ? null : `${this.#root}/${task.id}`
  }

  /** Its groups in hierarchies of version 1: for accounting, the freezer, limits and devices. */
  limitingOf(task: Task): string[] {
    const { devices = [], id, resources } = task
    const mounts = controllersFor(resources).flatMap(name => {
      const found = this.#found()[name]
      return typeof found === 'string' || found.version === 2 ? [] : [found.mount]
    })
    if (devices.length > 0 || mayCreateDevices(task)) mounts.push(...this.#devicesHierarchy ??= findV1Hierarchy('devices'))
    mounts.push(...this.#accountingHierarchies ??= [...ACCOUNTING.v1, ...this.#root === null ? ACCOUNTING.withoutV2 : []]
      .flatMap(name => findV1Hierarchy(name)).filter(mount => tryMakeCgroup(`${mount}/${TASKS_PATH}`)))
    return [...new Set(mounts)].map(mount => `${mount}/${TASKS_PATH}/${id}`)
  }

  /** All groups of a task. */
  groupsOf(task: Task): TaskGroup[] {
    const own = this.pathOf(task)
    return [...own === null ? [] : [own], ...this.limitingOf(task)]
      .map(path => ({ path, hierarchy: path.slice(0, -`/${TASKS_PATH}/${task.id}`.length) }))
  }

  /** @throws AbsentError if this host cannot enforce one of the limits */
  check(resources: TaskResources | null): void {
    for (const name of controllersFor(resources)) {
      const found = this.#found()[name]
      // A reservation matters only for placement.
      if (typeof found !== 'string' || (name === 'memory' && resources?.limitMemoryOctets === undefined)) continue
      throw new AbsentError(`cannot set a ${NOUNS[name]} limit on this host: ${found}; or omit the limit`,
        { controller: name })
    }
  }

  /** Creates the cgroups of a task whose limits have passed check(), and writes the limits before any process joins. */
  limit(task: Task): void {
    const { id, resources } = task
    this.#enableAccounting()
    const limits = groupLimitsOf(resources)
    for (const name of controllersFor(resources)) {
      const found = this.#found()[name]
      if (typeof found === 'string') continue
      const { mount, version } = found
      const group = `${mount}/${TASKS_PATH}/${id}`
      makeCgroup(dirname(group))
      if (version === 2) enableControllers(mount, TASKS_PATH, [name])
      makeCgroup(group)
      writeSettings(group, settingsOf(name, version, limits))
    }
    this.#limitThreads(task)
  }

  /** @param task null: all tasks together. What is unknown or unlimited is NaN. */
  threadsOf(task: Pick<Task, 'id'> | null): Pick<LimitUsage, 'max' | 'used'> {
    const found = this.#found().pids
    if (typeof found === 'string') return { used: Number.NaN, max: Number.NaN }
    return readThreadUsage(`${found.mount}/${TASKS_PATH}/${task?.id ?? ''}`)
  }

  /** Whether the kernel's OOM killer has killed a process of the task because of its memory limit. */
  wasOutOfMemory({ id, resources }: Task): boolean {
    if (resources?.limitMemoryOctets === undefined) return false
    const found = this.#found().memory
    return typeof found !== 'string' && oomKillsIn(`${found.mount}/${TASKS_PATH}/${id}`, found.version) > 0
  }

  /** The cgroups must be empty. */
  remove(task: Task): void {
    for (const { path } of this.groupsOf(task)) removeCgroup(path)
  }

  /**
   * Moves a task into its cgroups. Earlier releases had no unit for tasks, ignored a failure to join the cgroup, used
   * none before Linux 5.14, and used version 1 only for limits.
   * @param shim null: it has ended
   */
  gather(task: Task, shim: number | null): void {
    try {
      if (this.#root !== null) moveCgroup(`${dirname(this.#root)}/${task.id}`, `${this.#root}/${task.id}`)
      if (shim === null) return
      const groups = this.groupsOf(task).map(({ path }) => path)
      const empty = groups.filter(group => pidsInCgroup(group).length === 0)
      // All of them first, because a health check fails if one is missing.
      for (const group of empty) makeCgroup(group)
      for (const group of empty) {
        for (const pid of processTree(shim)) moveProcess(pid, group)
        for (const pid of pidsInCgroup(groups[0]!)) moveProcess(pid, group)
      }
      this.#limitThreads(task)
    } catch (error) {
      this.#log.warn({ task: task.id, err: error }, 'failed to move task cgroup into the systemd unit')
    }
  }

  /**
   * Applies the default PID limit where the host can enforce one, or removes the limit of a task that asks for none.
   * Otherwise a running task keeps the limit that it has, and gets none if it already exceeds the default.
   */
  #limitThreads({ container, id, resources }: Task): void {
    // Up to f05bce78, -1 was stored only in the container's submitted settings.
    const asked = resources?.limitPids ?? (Number(container?.hostConfig['PidsLimit']) < 0 ? PIDS_UNLIMITED : undefined)
    const isUnlimited = asked === PIDS_UNLIMITED
    if (!isUnlimited && (asked !== undefined || this.#threadsPercent === 100)) return
    const found = this.#found().pids
    if (typeof found === 'string' || (found.version === 2 && this.#root === null)) return
    const group = `${found.mount}/${TASKS_PATH}/${id}`
    const pids = Math.ceil(hostThreadsMax(found.mount) * this.#threadsPercent / 100)
    try {
      makeCgroup(group)
      if (isUnlimited) return writeSettings(group, [{ file: 'pids.max', value: 'max', mayLack: true }])
      const { max, used } = readThreadUsage(group)
      if (Number.isNaN(max) && used < pids) writeSettings(group, settingsOf('pids', found.version, { pids }))
    } catch (err) {
      if (this.#once.isNew('threads')) this.#log.warn({ err }, 'failed to set the default PID limit of a task')
    }
  }

  /** Repeated for each task, because systemd resets the controllers when it starts the unit. */
  #enableAccounting(): void {
    if (this.#root === null) return
    const mount = this.#root.slice(0, -`/${TASKS_PATH}`.length)
    const names = readOrEmpty(`${mount}/cgroup.controllers`).split(/\s/).filter(name => ACCOUNTING.v2.includes(name))
    if (names.length === 0) return
    try {
      makeCgroup(this.#root)
      enableControllers(mount, TASKS_PATH, names)
    } catch (err) {
      if (this.#once.isNew('accounting')) this.#log.warn({ err }, 'cgroup accounting is unavailable; task stats are estimated')
    }
  }

  #found(): Hierarchies {
    return this.#hierarchies ??= findHierarchies()
  }
}

const NOUNS: Readonly<Record<Controller, string>> = { cpu: 'CPU', memory: 'memory', pids: 'PID' }

function groupLimitsOf(resources: TaskResources | null): GroupLimits {
  return {
    memoryOctets: resources?.limitMemoryOctets, memoryReservedOctets: resources?.reserveMemoryOctets,
    nanoCpus: resources?.limitNanoCpus, pids: pidLimitOf(resources),
  }
}

/** The controllers that have a limit to enforce. */
function controllersFor(resources: TaskResources | null): Controller[] {
  const limits = groupLimitsOf(resources)
  return CONTROLLERS.filter(name => settingsOf(name, 2, limits).length > 0)
}
