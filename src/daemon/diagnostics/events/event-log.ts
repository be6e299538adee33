// Recent changes of tasks and cluster objects, and the subscribers that wait for more.
import type { Clock } from '../../../base/clock.ts'
import type { TaskRecord } from '../../store/state.ts'

/** Older events are forgotten. */
export const EVENT_HISTORY_MAX = 1024

type Attributes = Readonly<Record<string, string>>

/** Types, actions and attributes have Docker's names. No event contains environment values, arguments or output. */
export type Change = Readonly<{
  type: 'container' | 'image' | 'volume' | 'network' | 'service' | 'node' | 'secret' | 'config' | 'policy'
  action: string
  id: string
  /** "swarm": every node of the cluster sees the change. */
  scope: 'local' | 'swarm'
  attributes: Attributes
  /** Of a container. Events share them with its record. */
  labels?: Attributes
}>

/** `timeMicros` counts from 1970, and is unique, so that a client can resume after an event. */
export type NodeEvent = Change & Readonly<{ timeMicros: number }>

export class EventLog {
  readonly #clock: Clock
  readonly #history: NodeEvent[] = []
  readonly #subscribers = new Set<(event: NodeEvent) => void>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  add(change: Change): void {
    const nowMicros = Math.floor(this.#clock.wallMs() * 1000)
    const lastMicros = this.#history.at(-1)?.timeMicros ?? 0
    // After the clock was set back by more than a second, times follow it.
    const timeMicros = nowMicros <= lastMicros && lastMicros - nowMicros < 1e6 ? lastMicros + 1 : nowMicros
    const event = { ...change, timeMicros }
    if (this.#history.push(event) > EVENT_HISTORY_MAX) this.#history.shift()
    for (const subscriber of this.#subscribers) subscriber(event)
  }

  addContainer(task: TaskRecord, action: string, attributes: Attributes = {}): void {
    this.add({ type: 'container', action, id: task.id, scope: 'local', labels: task.labels,
      attributes: { ...attributes, image: task.image?.name ?? task.command[0] ?? '', name: task.name } })
  }

  /** Oldest first. */
  history(): readonly NodeEvent[] {
    return this.#history
  }

  /**
   * @param subscriber is called during the change, so it must not throw or change anything
   * @returns a function that unsubscribes
   */
  subscribe(subscriber: (event: NodeEvent) => void): () => void {
    this.#subscribers.add(subscriber)
    return () => void this.#subscribers.delete(subscriber)
  }
}
