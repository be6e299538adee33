// The connections that this node could not record, by the tasks and the time that they concern.
import type { ConnectionsQuery, LossView } from './views.ts'

/** Older entries are merged into one that concerns every task. */
export const LOSSES_MAX = 256

export type Loss = Readonly<Omit<LossView, 'lastSeen'>>
type Entry = Loss & Readonly<{ lastMs: number }>

export const ANY_TASK = { direction: null, target: null, policies: null } as const

export class LossLog {
  /** The least recently added to first. */
  readonly #entries = new Map<string, Entry>()

  add({ count, direction, policies, target }: Loss, atMs: number): void {
    if (count === 0) return
    const key = JSON.stringify([direction, target, policies])
    const before = this.#entries.get(key)
    this.#entries.delete(key)
    this.#entries.set(key, {
      direction,
      target,
      policies,
      count: count + (before?.count ?? 0),
      lastMs: Math.max(atMs, before?.lastMs ?? 0),
    })
    if (this.#entries.size <= LOSSES_MAX) return
    const [oldestKey, oldest] = this.#entries.entries().next().value!
    this.#entries.delete(oldestKey)
    this.add({ ...oldest, ...ANY_TASK }, oldest.lastMs)
  }

  list({ policy, withinMs = Infinity }: ConnectionsQuery, nowMs: number): Entry[] {
    return [...this.#entries.values()].filter(({ lastMs, policies }) =>
      nowMs - lastMs <= withinMs && (policy === undefined || policies === null || policies.includes(policy))
    )
  }
}
