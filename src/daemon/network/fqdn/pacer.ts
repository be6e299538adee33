// Leaves gaps between the changes of nftables sets. nft(8) reads the ruleset again whenever it has changed meanwhile, so
// it would never finish while a task keeps resolving new addresses.
import { TokenBucket } from '../../../base/token-bucket.ts'

export const CHANGES_BURST = 100
export const CHANGES_PER_SECOND = 10
/** Further changes of all tasks are made together, at this interval. */
export const CHANGE_INTERVAL_MS = 500

export class Pacer {
  readonly #buckets = new Map<string, TokenBucket>()

  /** How long the task's next change has to wait. */
  delayMs(task: string, nowMs: number): number {
    const elapsedMs = nowMs % CHANGE_INTERVAL_MS
    if (!this.#buckets.has(task)) this.#buckets.set(task, new TokenBucket(CHANGES_PER_SECOND, CHANGES_BURST))
    return this.#buckets.get(task)!.take(nowMs - elapsedMs) ? 0 : CHANGE_INTERVAL_MS - elapsedMs
  }

  end(task: string): void {
    this.#buckets.delete(task)
  }
}
