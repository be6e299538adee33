// The service tasks whose node has just gone down. The node may only be stalled or cut off, so the load balancer keeps
// their established connections for a while. They are remembered here instead of being derived from hidden rows,
// because a node that returns from a crash has no rows at all for a moment.
import type { Cancel, Clock } from '../../../base/clock.ts'
import { WatchedMap } from '../../../base/watched-map.ts'

/** Long enough for the watchdog to end a hung daemon, and for the next one to start. */
export const AWAIT_TASK_MS = 60_000
const CHECK_MS = 1000

type Task = Readonly<{ network: string; address: string; node: string; service: string | null }>

export class AwaitedTasks {
  /** By network and address. */
  readonly #tasks = new WatchedMap<Readonly<{ task: Task; untilMs: number }>>()
  readonly #ofService = this.#tasks.index(({ task }) => serviceKey(task))
  readonly #clock: Clock
  readonly #onExpired: (serviceKey: string) => void
  #cancel: Cancel | null = null

  constructor(clock: Clock, onExpired: (serviceKey: string) => void) {
    this.#clock = clock
    this.#onExpired = onExpired
  }

  /** @param key "NETWORK/SERVICE" */
  addressesOf(key: string): string[] {
    return Array.from(this.#ofService(key).values(), ({ task }) => task.address)
  }

  add(task: Task): void {
    this.#tasks.set(addressKey(task), { task, untilMs: this.#clock.nowMs() + AWAIT_TASK_MS })
    this.#cancel ??= this.#clock.every(CHECK_MS, () => this.#expire())
  }

  /**
   * Ends the wait for the address of a task that is present: the awaited one has returned or was replaced.
   * @returns the key of the service that waited, if any
   */
  release(present: Task): string | null {
    const { task } = this.#tasks.get(addressKey(present)) ?? {}
    // The endpoint of a returning task can arrive before the row that names its service.
    if (task === undefined || (present.node === task.node && present.service === null)) return null
    this.#tasks.delete(addressKey(task))
    return serviceKey(task)
  }

  clear(): void {
    this.#tasks.clear()
    this.#cancel?.()
    this.#cancel = null
  }

  #expire(): void {
    for (const [key, { task, untilMs }] of this.#tasks) {
      if (untilMs > this.#clock.nowMs()) continue
      this.#tasks.delete(key)
      this.#onExpired(serviceKey(task))
    }
    if (this.#tasks.size === 0) this.clear()
  }
}

const addressKey = ({ address, network }: Task): string => `${network} ${address}`
const serviceKey = ({ network, service }: Task): string => `${network}/${service}`
