// The control groups of tasks: one for each, below a slice that systemd knows. Limits of a task are those of
// its group; where controllers are in hierarchies of version 1 it has a group of the same path in each.
import { existsSync } from 'node:fs'
import { dirname } from 'node:path'
import { AbsentError } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import type { TaskResources } from '../../../cluster/services/spec/resources.ts'
import {
  isCgroupPopulated, makeCgroup, moveCgroup, moveProcessTree, openCgroupRoot, removeCgroup,
} from '../../../kernel/process/cgroup.ts'
import {
  type Controller, CONTROLLERS, enableControllers, findDevicesHierarchy, findHierarchies, type GroupLimits,
  type Hierarchies, oomKillsIn, repairThreadedCgroup, settingsOf, writeSettings,
} from '../../../kernel/process/cgroup-limits.ts'
import type { TaskRecord } from '../../store/state.ts'
import type { TaskGroup } from './cgroup-view.ts'

/** What holds for all tasks of this host together is said of this slice. */
const TASKS_SLICE = 'tapmesh.slice'
/** A unit that systemd knows holds their groups, so that it ends them in time when the host stops. */
const TASKS_UNIT = 'tapmesh-tasks.service'
const TASKS_PATH = `${TASKS_SLICE}/${TASKS_UNIT}`

type Task = Pick<TaskRecord, 'devices' | 'id' | 'resources'>

export class TaskCgroups {
  readonly #log: Log
  /** null where the kernel or the host has none for us. */
  readonly #root = openCgroupRoot(TASKS_PATH)
  /** Found when the first limit asks for it. */
  #hierarchies: Hierarchies | null = null
  #devicesHierarchy: string[] | undefined

  constructor(log: Log) {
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

  /** Path of the task's control group. Ids are in no two hosts the same, names may be. */
  pathOf(task: Pick<TaskRecord, 'id'>): string | null {
    return this.#root === null ? null : `${this.#root}/${task.id}`
  }

  /** Its groups in hierarchies of version 1, which it has for limits and devices alone. */
  limitingOf({ devices = [], id, resources }: Task): string[] {
    const mounts = controllersFor(resources).flatMap(name => {
      const found = this.#found()[name]
      return typeof found === 'string' || found.version === 2 ? [] : [found.mount]
    })
    if (devices.length > 0) mounts.push(...this.#devicesHierarchy ??= findDevicesHierarchy())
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

  /** Make the groups of a task whose limits have passed check(), and write those down, before anybody is in them. */
  limit({ id, resources }: Task): void {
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
  }

  /** Whether the kernel has ended a process of the task because its memory was full. */
  wasOutOfMemory({ id, resources }: Task): boolean {
    if (resources?.limitMemoryOctets === undefined) return false
    const found = this.#found().memory
    return typeof found !== 'string' && oomKillsIn(`${found.mount}/${TASKS_PATH}/${id}`, found.version) > 0
  }

  /** They are empty. */
  remove(task: Task): void {
    for (const { path } of this.groupsOf(task)) removeCgroup(path)
  }

  /**
   * Moves a task into its cgroup. Earlier releases had no unit for tasks, or ignored a failure to join the cgroup.
   * @param shim null: it has ended
   */
  gather(task: Pick<TaskRecord, 'id'>, shim: number | null): void {
    if (this.#root === null) return
    const group = `${this.#root}/${task.id}`
    try {
      moveCgroup(`${dirname(this.#root)}/${task.id}`, group)
      if (shim !== null && existsSync(group) && !isCgroupPopulated(group)) moveProcessTree(shim, group)
    } catch (error) {
      this.#log.warn({ task: task.id, err: error }, 'failed to move task cgroup into the systemd unit')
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
    nanoCpus: resources?.limitNanoCpus, pids: resources?.limitPids,
  }
}

/** Those that have something to keep. */
function controllersFor(resources: TaskResources | null): Controller[] {
  const limits = groupLimitsOf(resources)
  return CONTROLLERS.filter(name => settingsOf(name, 2, limits).length > 0)
}
