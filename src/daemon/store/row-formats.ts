// A database has the lowest format that all of its rows allow, so that an older release opens it whenever it can.

export class RowFormats {
  /** The keys of the rows that need format 2, and format 3. */
  readonly #keys: readonly [Set<string>, Set<string>]

  constructor(from?: RowFormats) {
    this.#keys = [new Set(from && from.#keys[0]), new Set(from && from.#keys[1])]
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
