// The keys that an incremental computation has to process: those whose inputs changed, and those with a deadline.

export class Agenda {
  #marked = new Set<string>()
  readonly #deadlines = new Map<string, number>()
  /** The latest first. An entry whose deadline was moved forward stays until its time. */
  readonly #queue: Readonly<{ key: string; atMs: number }>[] = []
  #takenMs = -Infinity

  /** When the first deadline passes; Infinity if there is none. */
  get nextMs(): number {
    return this.#queue.at(-1)?.atMs ?? Infinity
  }

  mark(key: string): void {
    this.#marked.add(key)
  }

  /**
   * Marks a key at a time, unless it has an earlier deadline: the code that processes it then sets the later one again.
   */
  markAt(key: string, atMs: number): void {
    if (atMs >= (this.#deadlines.get(key) ?? Infinity)) return
    this.#deadlines.set(key, atMs)
    let [low, high] = [0, this.#queue.length]
    while (low < high) {
      const middle = (low + high) >> 1
      if (this.#queue[middle]!.atMs >= atMs) low = middle + 1
      else high = middle
    }
    this.#queue.splice(low, 0, { key, atMs })
  }

  /** Returns the keys that are marked or due, and unmarks them. If the clock has stepped back, all are due. */
  take(nowMs: number): Set<string> {
    const keys = this.#marked
    this.#marked = new Set()
    const dueMs = nowMs < this.#takenMs ? Number.MAX_VALUE : nowMs
    this.#takenMs = nowMs
    while (this.nextMs <= dueMs) {
      const { atMs, key } = this.#queue.pop()!
      if (this.#deadlines.get(key) !== atMs) continue
      this.#deadlines.delete(key)
      keys.add(key)
    }
    return keys
  }
}
