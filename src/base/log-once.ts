// Deduplicates log messages about conditions that are checked repeatedly: each is logged only when it is new.
import { putLast } from './lru.ts'

/** For how many subjects the last message is remembered. */
export const LOG_ONCE_MAX = 1024

export class LogOnce {
  readonly #said = new Map<string, string>()

  /** Whether to log this text, because it differs from the last one about this subject. */
  isNew(about: string, text = ''): boolean {
    if (this.#said.get(about) === text) return false
    putLast(this.#said, about, text, LOG_ONCE_MAX)
    return true
  }

  /** Ends the condition, so that it is logged if it recurs. Returns whether anything had been logged about it. */
  forget(about: string): boolean {
    return this.#said.delete(about)
  }

  clear(): void {
    this.#said.clear()
  }
}
