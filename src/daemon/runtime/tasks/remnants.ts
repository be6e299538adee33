// Processes that outlive the record of their task: the record was lost or damaged, or SIGKILL did not end them.
// Those of service tasks are stopped, and occupy their slot until they are gone. Those of standalone tasks are left.
import { writeFileSync } from 'node:fs'
import { constants } from 'node:os'
import { z } from 'zod'
import { type Clock, sleep } from '../../../base/clock.ts'
import type { Log } from '../../../base/log.ts'
import { listOrEmpty, readOrEmpty } from '../../../base/read-file.ts'
import { groupOf, processStart, signalProcess } from '../../../kernel/process/processes.ts'
import type { TaskRecord } from '../../store/state.ts'
import { KILL_TIMEOUT_MS, signalTask } from './processes.ts'
import { makeTaskFinder } from './task-finder.ts'

/** For a task whose own grace period is unknown. A database may need long to shut down. */
export const UNKNOWN_GRACE_MS = 120_000
const POLL_MS = 250
const OWNER_FILE = 'owner.json'

const ownerShape = z.object({
  service: z.string(),
  slot: z.string(),
  stopSignal: z.int().default(constants.signals.SIGTERM),
  stopGraceMs: z.number().default(UNKNOWN_GRACE_MS),
  tty: z.boolean().default(false),
})
/** The slot of a task, and how to stop the task. */
type Owner = z.output<typeof ownerShape>
type Slot = Pick<Owner, 'service' | 'slot'>
type Task = Pick<TaskRecord, 'id' | 'service' | 'stopGraceMs' | 'stopSignal' | 'tty'>

type Remnant = Slot & {
  pids: readonly number[]
  /** Settles when no process is left. */
  readonly gone: Promise<void>
}

type TaskProcesses = Readonly<{
  /** By task ID. */
  list(): ReadonlyMap<string, readonly number[]>
  requestStop(id: string, pids: readonly number[], owner: Owner, directory: string): void
  kill(pid: number): void
}>

type Parts = Readonly<{ clock: Clock; log: Log; directoryOf: (id: string) => string }>

/** It needs neither cgroups nor a network namespace. */
export function pidsByTask(): Map<string, number[]> {
  const taskOf = makeTaskFinder()
  const pids = listOrEmpty('/proc').map(Number).filter(pid => pid > 1 && pid !== process.pid)
  const found = Map.groupBy(pids, pid => taskOf(pid) ?? '')
  found.delete('')
  return new Map([...found]
    .map(([id, all]): [string, number[]] => [id, all.filter(isAlive)])
    .filter(([, alive]) => alive.length > 0))
}

/** A process whose first thread is a zombie may still have other threads. */
function isAlive(pid: number): boolean {
  return processStart(pid) !== null || listOrEmpty(`/proc/${pid}/task`).length > 1
}

const HOST_PROCESSES: TaskProcesses = {
  list: pidsByTask,
  requestStop(id, pids, { stopSignal: signal, tty }, directory) {
    // The shim is the oldest, and leads the process group.
    const pid = pids.toSorted((a, b) => Number(processStart(a)) - Number(processStart(b)) || a - b)[0]!
    if (groupOf(pid) === pid) signalTask({ id, pid, pidStart: processStart(pid), tty }, directory, signal)
    else for (const one of pids) signalProcess(one, signal)
  },
  kill: pid => signalProcess(pid, 'SIGKILL'),
}

export class Remnants {
  readonly #parts: Parts
  readonly #processes: TaskProcesses
  /** By task ID. */
  readonly #remnants = new Map<string, Remnant>()
  /** Each settles when its processes are gone, or have survived SIGKILL. */
  readonly #stops = new Set<Promise<void>>()
  #listed: Readonly<{ atMs: number; pids: ReturnType<TaskProcesses['list']> }> | undefined

  constructor(parts: Parts, processes = HOST_PROCESSES) {
    this.#parts = parts
    this.#processes = processes
  }

  get all(): ReadonlyMap<string, Readonly<Remnant>> {
    return this.#remnants
  }

  /** Saves in the directory of a service task what is needed to stop it without its record. */
  saveOwner(task: Task): void {
    if (task.service === null || this.#savedOwner(task.id) !== undefined) return
    try {
      // Not synced: the processes do not survive a power failure either.
      writeFileSync(`${this.#parts.directoryOf(task.id)}/${OWNER_FILE}`, JSON.stringify(ownerOf(task)), { mode: 0o600 })
    } catch (err) {
      this.#parts.log.warn({ task: task.id, err }, 'failed to save the stop signal in the task directory')
    }
  }

  /**
   * Starts to stop the service tasks that have processes but no record.
   * @param slots by task ID, from the cluster's rows. They identify the tasks that an older release started.
   */
  stopUnrecorded(isRecorded: (id: string) => boolean, slots: ReadonlyMap<string, Slot>): void {
    const ids = [...new Set([...listOrEmpty(this.#parts.directoryOf('')), ...slots.keys()])]
      .filter(id => !isRecorded(id) && !this.#remnants.has(id))
    if (ids.length === 0) return
    const running = this.#list(true)
    for (const id of ids.filter(one => running.has(one))) {
      const owner = this.#savedOwner(id) ?? ownerShape.safeParse(slots.get(id)).data
      if (owner === undefined) continue
      this.#parts.log.warn({ task: id, pids: running.get(id) }, 'stopping a service task whose record was lost')
      this.#add(id, owner, true)
    }
  }

  /** Call this when processes of a task have survived SIGKILL. */
  addSurvivor(task: Task): void {
    if (task.service === null || this.#remnants.has(task.id)) return
    if (this.#list(true).has(task.id)) this.#add(task.id, ownerOf(task), false)
  }

  /** Settles when every process is gone or has survived SIGKILL. */
  async stopped(): Promise<void> {
    await Promise.all(this.#stops)
  }

  #savedOwner(id: string): Owner | undefined {
    try {
      return ownerShape.parse(JSON.parse(readOrEmpty(`${this.#parts.directoryOf(id)}/${OWNER_FILE}`)))
    } catch {
      return undefined
    }
  }

  #add(id: string, owner: Owner, isGraceful: boolean): void {
    const { promise: gone, resolve } = Promise.withResolvers<void>()
    const remnant = { service: owner.service, slot: owner.slot, pids: this.#list().get(id) ?? [], gone }
    this.#remnants.set(id, remnant)
    const stop = isGraceful ? this.#stop(id, remnant, owner) : Promise.resolve()
    this.#stops.add(stop)
    void stop.then(async () => {
      this.#stops.delete(stop)
      if (remnant.pids.length > 0) {
        this.#parts.log.error({ task: id, pids: remnant.pids }, 'processes survived SIGKILL; their slot waits for them')
      }
      await this.#wait(id, remnant, Infinity, true)
      this.#remnants.delete(id)
      resolve()
    })
  }

  async #stop(id: string, remnant: Remnant, owner: Owner): Promise<void> {
    this.#try(id, () => this.#processes.requestStop(id, remnant.pids, owner, this.#parts.directoryOf(id)))
    await this.#wait(id, remnant, owner.stopGraceMs, false)
    await this.#wait(id, remnant, KILL_TIMEOUT_MS, true)
  }

  /** Waits until no process is left, or for `ms`. */
  async #wait(id: string, remnant: Remnant, ms: number, kills: boolean): Promise<void> {
    const { clock } = this.#parts
    const untilMs = clock.nowMs() + ms
    while (remnant.pids.length > 0 && clock.nowMs() < untilMs) {
      if (kills) { for (const pid of remnant.pids) this.#try(id, () => this.#processes.kill(pid)) }
      await sleep(clock, ms === Infinity ? KILL_TIMEOUT_MS : POLL_MS)
      remnant.pids = this.#list().get(id) ?? []
    }
  }

  #try(id: string, signal: () => void): void {
    try {
      signal()
    } catch (err) {
      this.#parts.log.warn({ task: id, err }, 'failed to signal a process of a task')
    }
  }

  /** All remnants share one pass over the processes. */
  #list(isFresh = false): ReturnType<TaskProcesses['list']> {
    const { clock } = this.#parts
    if (isFresh || this.#listed === undefined || clock.nowMs() - this.#listed.atMs >= POLL_MS / 2) {
      this.#listed = { pids: this.#processes.list(), atMs: clock.nowMs() }
    }
    return this.#listed.pids
  }
}

function ownerOf({ service, stopGraceMs, stopSignal, tty }: Task): Owner {
  return { service: service!.service, slot: service!.slot, stopGraceMs, stopSignal, tty }
}
