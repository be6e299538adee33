// What is wanted against what the kernel has: at start, and then again and again. Every step is a
// "set", so doing it once more changes nothing when all is well.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { messageOf } from '../base/errors.ts'
import type { Loop } from '../base/loop.ts'
import type { Egress } from './network/egress/egress.ts'
import type { HostReconciler } from './network/host/reconciler.ts'
import type { Needs } from './network/parts.ts'
import type { EngineEndpoints } from './runtime/engines/endpoints.ts'
import type { TaskRecord } from './store/state.ts'
import { attachmentOf } from './network/attachment/kinds.ts'
import type { Tasks } from './runtime/tasks/tasks.ts'
import { isAttached, phaseOf } from './store/task-phase.ts'

type Parts = Needs<'config' | 'log' | 'clock' | 'state'>

/** Most of the time a task waits for answers of the kernel, so others are taken up meanwhile. */
const RECOVERED_AT_ONCE = 8
/** Of more tasks than these, all get their frames and names first, and are reconciled once the daemon answers. */
const THOROUGH_TASKS_MAX = 32
/** Tasks that are well and are looked at in one round; more of them take turns. A look takes milliseconds. */
export const ROUND_TASKS_MAX = 8

/** Take up all that the state knows of: half-made tasks are undone, whole ones attached again. */
export async function recoverTasks(parts: Parts, tasks: Tasks, engines: EngineEndpoints): Promise<void> {
  const beganMs = parts.clock.nowMs()
  // Of containers that have left, before a device is made for them again.
  await engines.sweep().catch(err => parts.log.warn({ err }, 'failed to check container devices; will retry'))
  const waiting = parts.state.tasks.list()
  const count = waiting.length
  const takeTurns = async () => {
    for (let task = waiting.shift(); task !== undefined; task = waiting.shift()) {
      await recoverOne(parts, tasks, engines, task, count > THOROUGH_TASKS_MAX)
      parts.state.awaited.delete(task.id)
      await nextTurn() // the mesh is answered meanwhile
    }
  }
  await Promise.all(Array.from({ length: RECOVERED_AT_ONCE }, takeTurns))
  tasks.areRecovered()
  if (count === 0) return
  parts.log.info({ tasks: count, tookMs: Math.round(parts.clock.nowMs() - beganMs) },
    'tasks restored')
}

async function recoverOne(parts: Parts, tasks: Tasks, engines: EngineEndpoints, task: TaskRecord,
  isHurried: boolean): Promise<void> {
  try {
    switch (phaseOf(task)) {
      case 'creating':
      case 'removing':
        parts.log.warn({ task: task.name }, 'removing a task whose creation or removal was interrupted')
        return await tasks.discard(task, task.container?.autoRemove ?? true)
      case 'starting':
        parts.log.warn({ task: task.name },
          task.container === undefined ? 'removing a partially created task' : 'undoing the interrupted setup of a container')
        return await tasks.undoStart(task, 'the daemon stopped while the container was starting')
      case 'idle':
      case 'exited':
      case 'restarting':
        return await tasks.tidy(task)
      case 'running':
      case 'paused':
      case 'stopping':
        if (!await engines.look(task)) await tasks.recover(task, isHurried)
    }
  } catch (error) {
    parts.state.tasks.update(task, { error: messageOf(error) })
    parts.log.error({ task: task.name, err: error }, 'failed to restore a task')
  }
}

/** Which tasks are looked at in a round. */
export class Rota {
  /** Those that are well; the first has waited longest. */
  #waiting = new Set<TaskRecord>()

  /** All that have an error or are volatile, and of the rest those whose turn it is. */
  take(tasks: readonly TaskRecord[]): TaskRecord[] {
    const { always = [], well = [] } = Object.groupBy(tasks.filter(isAttached),
      task => task.error !== null || attachmentOf(task).isVolatile ? 'always' : 'well')
    const here = new Set(well)
    const line = [...new Set([...this.#waiting, ...well])].filter(task => here.has(task))
    const due = line.splice(0, ROUND_TASKS_MAX)
    this.#waiting = new Set([...line, ...due])
    return [...always, ...due]
  }
}

type ReconcilerParts = Parts & Needs<'changes' | 'loops'> & Readonly<{
  tasks: Tasks
  egress: Egress
  engines: EngineEndpoints
  reconciler: Pick<HostReconciler, 'watchHostSide'>
}>

export class Reconciler {
  readonly #parts: ReconcilerParts
  readonly #rota = new Rota()
  readonly #loop: Loop
  #isAllWanted = false

  constructor(parts: ReconcilerParts) {
    this.#parts = parts
    this.#loop = parts.loops.add(
      { what: 'check and repair the devices of tasks', everyMs: parts.config.timers.reconcileSeconds * 1000 },
      signal => this.#lookAround(signal))
  }

  start(): void {
    this.#loop.start()
    const { endpoints, taps, tasks } = this.#parts.state
    // A TAP that goes while its endpoint stays has to be created again.
    taps.watch((portId, tap) => { if (tap === undefined && endpoints.has(portId)) this.#soon() })
    this.#parts.reconciler.watchHostSide(() => this.#soon())
    if (tasks.size > THOROUGH_TASKS_MAX) this.#soon()
  }

  stop(): void {
    this.#loop.stop()
  }

  /** Look at everything as soon as no other change is under way, and once more if asked meanwhile. */
  #soon(): void {
    this.#isAllWanted = true
    this.#loop.run()
  }

  /** Each task has a turn of its own: with a thousand of them others would wait for long. */
  async #lookAround(signal: AbortSignal): Promise<void> {
    const { changes, egress, engines, state } = this.#parts
    egress.forgetTaskFaults()
    await changes.runInPass(this.#loop, () => engines.sweep())
    await this.#retryUndos(signal)
    const tasks = state.tasks.list()
    const due = new Set(this.#isAllWanted ? tasks : this.#rota.take(tasks))
    this.#isAllWanted = false
    for (const task of new Set([...due, ...tasks.filter(({ routed }) => routed)])) {
      if (signal.aborted) return
      await changes.runInPass(this.#loop, () => this.#look(task, due.has(task)))
    }
  }

  async #retryUndos(signal: AbortSignal): Promise<void> {
    const { changes, state, tasks } = this.#parts
    for (const task of state.tasks.list().filter(one => tasks.needsUndo(one))) {
      if (signal.aborted) return
      await changes.runInPass(this.#loop, () => tasks.retryUndo(task)).catch(error => this.#loop.fail(error))
    }
  }

  /** @param isDue false: only checks that its container still exists */
  async #look(task: TaskRecord, isDue: boolean): Promise<void> {
    const { engines, log, state, tasks } = this.#parts
    if (!state.tasks.has(task)) return // removed since
    if (!isAttached(task)) return
    try {
      if (await engines.look(task) || await tasks.endAbandoned(task) || !isDue) return
      await tasks.repair(task)
      state.tasks.update(task, { error: null })
    } catch (error) {
      const text = messageOf(error)
      if (task.error !== text) {
        log.warn({ task: task.name, err: error }, 'failed to repair a task; will retry')
      }
      state.tasks.update(task, { error: text })
    }
  }
}
