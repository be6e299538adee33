// A map that reports each change, so that derived data can be updated key by key instead of being recomputed.

/** `after` is undefined for a deleted key, and `before` for a new one. */
export type Watcher<V, K = string> = (key: K, after: V | undefined, before: V | undefined) => void

/** The entries of one group, by their keys in the map. The result is live until the group becomes empty. */
export type Index<V, K = string> = (group: string) => ReadonlyMap<K, V>

/** A WatchedMap for its readers. */
export interface Watched<V> extends ReadonlyMap<string, V> {
  watch(watcher: Watcher<V>): () => void
}

const EMPTY: ReadonlyMap<never, never> = new Map<never, never>()

/** Values must not be modified in place, except by patch(). */
export class WatchedMap<V, K = string> extends Map<K, V> {
  readonly #watchers = new Set<Watcher<V, K>>()

  /**
   * Calls `watcher` for each present entry, and then synchronously after each change. Watchers run in the order in
   * which they were added, and must not change the map.
   * @returns a function that stops watching
   */
  watch(watcher: Watcher<V, K>): () => void {
    for (const [key, value] of this) watcher(key, value, undefined)
    this.#watchers.add(watcher)
    return () => this.#watchers.delete(watcher)
  }

  /** Groups the entries and keeps the groups up to date. An entry whose group is null is left out. */
  index(groupOf: (value: V, key: K) => string | null): Index<V, K> {
    const groups = new Map<string, Map<K, V>>()
    this.watch((key, after, before) => {
      const from = before === undefined ? null : groupOf(before, key)
      const to = after === undefined ? null : groupOf(after, key)
      if (from !== null && from !== to) {
        const group = groups.get(from)!
        group.delete(key)
        if (group.size === 0) groups.delete(from)
      }
      if (to !== null) groups.getOrInsertComputed(to, () => new Map()).set(key, after!)
    })
    return group => groups.get(group) ?? EMPTY
  }

  /** Sets a key, or deletes it if `value` is undefined. */
  put(key: K, value: V | undefined): void {
    if (value === undefined) this.delete(key)
    else this.set(key, value)
  }

  override set(key: K, value: V): this {
    const before = this.get(key)
    super.set(key, value)
    for (const watcher of this.#watchers) watcher(key, value, before)
    return this
  }

  /** Changes the object at `key` in place. Watchers get a shallow copy as `before`. */
  patch(key: K, patch: Partial<V>): void {
    const value = this.get(key)!
    const before = { ...value }
    Object.assign(value, patch)
    for (const watcher of this.#watchers) watcher(key, value, before)
  }

  override getOrInsert(key: K, value: V): V {
    return this.getOrInsertComputed(key, () => value)
  }

  /** The inherited method does not call set(). */
  override getOrInsertComputed(key: K, compute: (key: K) => V): V {
    if (!this.has(key)) this.set(key, compute(key))
    return this.get(key)!
  }

  override delete(key: K): boolean {
    const before = this.get(key)
    if (!super.delete(key)) return false
    for (const watcher of this.#watchers) watcher(key, undefined, before)
    return true
  }

  override clear(): void {
    for (const key of this.keys()) this.delete(key)
  }
}

/** Empties a set of changed keys and returns them. */
export function drain<K>(keys: Set<K>): K[] {
  const all = [...keys]
  keys.clear()
  return all
}
