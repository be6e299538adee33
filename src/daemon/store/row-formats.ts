// A database has the lowest format that all of its rows allow, so that an older release opens it whenever it can.

const FORMAT_MAX = 5

export class RowFormats {
  /** The keys of the rows that need format 2, format 3, and so on. */
  readonly #keys: readonly Set<string>[]

  constructor(from?: RowFormats) {
    this.#keys = Array.from({ length: FORMAT_MAX - 1 }, (_, i) => new Set(from && from.#keys[i]))
  }

  /** @param format 1 for a row that was deleted */
  set(key: string, format: number): void {
    for (const keys of this.#keys) keys.delete(key)
    this.#keys[format - 2]?.add(key)
  }

  highest(): number {
    return this.#keys.findLastIndex(keys => keys.size > 0) + 2
  }
}
