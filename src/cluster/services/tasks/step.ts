// What the parts of the orchestrator share: the inputs of a step, and the list of own tasks to process.
import { Agenda } from '../../../base/agenda.ts'
import { WatchedMap } from '../../../base/watched-map.ts'
import type { NodeFact } from '../facts.ts'
import type { Surroundings } from '../orders.ts'
import type { Scene } from '../rollout/rollout.ts'
import type { OwnTask } from './own-task.ts'

export type Step = Scene & Surroundings & Readonly<{ self: NodeFact | undefined }>

/** Its keys are the ids of own tasks. */
export class TaskAgenda extends Agenda {
  /** By task id: what it waits for outside its slot. That is a lease key, or the id of a network, policy or service. */
  readonly awaited = new WatchedMap<string>()
  readonly #waitersOf = this.awaited.index(awaited => awaited)

  markWaiters(awaited: string): void {
    for (const id of this.#waitersOf(awaited).keys()) this.mark(id)
  }

  /** Whether a time is still to come. If so, the task is processed again then. */
  mustWait({ id }: OwnTask, nowMs: number, untilMs: number): boolean {
    if (untilMs > nowMs) this.markAt(id, untilMs)
    return untilMs > nowMs
  }
}
