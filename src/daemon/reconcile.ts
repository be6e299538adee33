// What is wanted against what the kernel has: at start, and then again and again. Every step is a
// "set", so doing it once more changes nothing when all is well.
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Core } from './core.ts'
import type { WayOut } from './egress/way-out.ts'
import type { EngineEndpoints } from './engines/endpoints.ts'
import type { Exclusive } from './exclusive.ts'
import type { TaskRecord } from './storage/state.ts'
import { configureEndpoint, netnsOf } from './tasks/endpoints.ts'
import type { Tasks } from './tasks/tasks.ts'

/** Most of the time a task waits for answers of the kernel, so others are taken up meanwhile. */
const RECOVERED_AT_ONCE = 8
/** Of more tasks than these, all get their frames and names first, and are reconciled once the daemon answers. */
const THOROUGH_TASKS_MAX = 32
/** Tasks that are well and are looked at in one round; more of them take turns. A look takes milliseconds. */
export const ROUND_TASKS_MAX = 32

/** Take up all that the state knows of: half-made tasks are undone, whole ones attached again. */
export async function recoverTasks(core: Core, tasks: Tasks, engines: EngineEndpoints): Promise<void> {
  const beganMs = performance.now()
  // Of containers that have left, before a device is made for them again.
  await engines.sweep().catch(err => core.log.warn({ err }, 'failed to check container devices; will retry'))
  const waiting = core.state.tasks.slice()
  const count = waiting.length
  const takeTurns = async () => {
    for (let task = waiting.shift(); task !== undefined; task = waiting.shift()) {
      await recoverOne(core, tasks, engines, task, count > THOROUGH_TASKS_MAX)
      core.awaited.delete(task.id)
      await nextTurn() // the mesh is answered meanwhile
    }
  }
  await core.inOneGo(async () => {
    await Promise.all(Array.from({ length: RECOVERED_AT_ONCE }, takeTurns))
  })
  tasks.areRecovered()
  if (count === 0) return
  core.log.info({ tasks: count, tookMs: Math.round(performance.now() - beganMs) },
    'tasks restored')
}

async function recoverOne(core: Core, tasks: Tasks, engines: EngineEndpoints, task: TaskRecord,
  isHurried: boolean): Promise<void> {
  try {
    if (!task.complete) {
      core.log.warn({ task: task.name }, 'removing a partially created task')
      await tasks.discard(task)
    } else if (task.state === 'exited' || task.state === 'failed') await tasks.tidy(task)
    else if (!await engines.look(task)) await tasks.recover(task, isHurried)
  } catch (error) {
    task.error = String(error instanceof Error ? error.message : error)
    core.log.error({ task: task.name, err: error }, 'failed to restore a task')
  }
}

/** Which tasks are looked at in a round. */
export class Rota {
  /** Those that are well; the first has waited longest. */
  #waiting = new Set<TaskRecord>()

  /** All that have a fault or depend on a container of others, and of the rest those whose turn it is. */
  take(tasks: readonly TaskRecord[]): TaskRecord[] {
    const { always = [], well = [] } = Object.groupBy(tasks.filter(livesOn), ({ error, givenNetns, handedOver }) =>
      error !== null || givenNetns !== null || handedOver !== undefined ? 'always' : 'well')
    const here = new Set(well)
    const line = [...new Set([...this.#waiting, ...well])].filter(task => here.has(task))
    const due = line.splice(0, ROUND_TASKS_MAX)
    this.#waiting = new Set([...line, ...due])
    return [...always, ...due]
  }
}

function livesOn({ complete, state }: TaskRecord): boolean {
  return complete && state !== 'exited' && state !== 'failed'
}

export class Reconciler {
  readonly #core: Core
  readonly #tasks: Tasks
  readonly #wayOut: WayOut
  readonly #engines: EngineEndpoints
  readonly #changes: Exclusive
  readonly #rota = new Rota()
  #timer: NodeJS.Timeout | undefined
  #pending = false
  #isAllWanted = false
  #isLooking = false
  #isStopped = false

  constructor(core: Core, tasks: Tasks, wayOut: WayOut, engines: EngineEndpoints, changes: Exclusive) {
    this.#core = core
    this.#tasks = tasks
    this.#wayOut = wayOut
    this.#engines = engines
    this.#changes = changes
  }

  start(): void {
    this.#timer = setInterval(() => this.#ask(), this.#core.config.timers.reconcileSeconds * 1000)
    if (this.#core.state.tasks.length > THOROUGH_TASKS_MAX) this.soon()
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#isStopped = true
  }

  /** Look at everything as soon as no other change is under way, and once more if asked meanwhile. */
  soon(): void {
    this.#isAllWanted = true
    this.#ask()
  }

  #ask(): void {
    this.#pending = true
    if (!this.#isLooking) void this.#lookAround()
  }

  /** Each task has a turn of its own: with a thousand of them others would wait for long. */
  async #lookAround(): Promise<void> {
    this.#isLooking = true
    try {
      while (this.#pending && !this.#isStopped) {
        this.#pending = false
        await this.#changes.runSurely(() => this.#wayOut.look())
        await this.#changes.runSurely(() => this.#engines.sweep())
        const { tasks } = this.#core.state
        const due = this.#isAllWanted ? tasks.slice() : this.#rota.take(tasks)
        this.#isAllWanted = false
        for (const task of due) {
          if (this.#isStopped) return
          await this.#changes.runSurely(() => this.#look(task))
        }
      }
    } catch (error) {
      if (!this.#isStopped) this.#core.log.error({ err: error }, 'reconciliation failed')
    } finally {
      this.#isLooking = false
    }
  }

  async #look(task: TaskRecord): Promise<void> {
    if (!this.#core.state.tasks.includes(task)) return // removed since
    if (!livesOn(task)) return
    try {
      if (await this.#engines.look(task) || await this.#tasks.endAbandoned(task)) return
      await this.#tasks.attach(task)
      this.#core.queueDrops.look(netnsOf(task), task.endpoints)
      for (const endpoint of task.endpoints) {
        const network = this.#core.networksInUse().find(one => one.id === endpoint.network)
        if (network !== undefined) await configureEndpoint(netnsOf(task), endpoint, network)
      }
      task.error = null
    } catch (error) {
      const text = error instanceof Error ? error.message : String(error)
      if (task.error !== text) {
        this.#core.log.warn({ task: task.name, err: error }, 'failed to repair a task; will retry')
      }
      task.error = text
    }
  }
}
