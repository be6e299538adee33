/** A set of values for each key. A single value is stored without a Set, because most keys have only one. */
export class MultiMap<K, V extends string | number | object> {
  readonly #values = new Map<K, V | Set<V>>()

  /** A copy, in the order of insertion. */
  get(key: K): V[] {
    const values = this.#values.get(key)
    return values === undefined ? [] : values instanceof Set ? [...values] : [values]
  }

  has(key: K): boolean {
    return this.#values.has(key)
  }

  some(key: K, holds: (value: V) => boolean): boolean {
    const values = this.#values.get(key)
    return values !== undefined && (values instanceof Set ? [...values].some(holds) : holds(values))
  }

  keys(): K[] {
    return [...this.#values.keys()]
  }

  /** Adds `value` to the set of `key`, or removes it. */
  toggle(key: K, value: V, isPresent: boolean): void {
    const values = this.#values.get(key)
    if (values instanceof Set) {
      if (isPresent) values.add(value)
      else if (values.delete(value) && values.size === 0) this.#values.delete(key)
    } else if (values === value) {
      if (!isPresent) this.#values.delete(key)
    } else if (isPresent) this.#values.set(key, values === undefined ? value : new Set([values, value]))
  }
}
