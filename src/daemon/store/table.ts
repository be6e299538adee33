// A table of local records. Every change is stored and reported to the watchers.
import { isDeepStrictEqual } from 'node:util'
import { findNamed } from '../../base/ids.ts'
import { type Index, WatchedMap, type Watcher } from '../../base/watched-map.ts'
import type { TABLES } from './state.ts'

export type RowKind = keyof typeof TABLES | 'settings'

export interface StateWriter {
  /**
   * Stores a request. It survives a power failure only after Disk.saved(), which must precede any lasting effect.
   * @throws StorageError, ConfigError or LimitError
   */
  commit(kind: RowKind, key: string, value: unknown): void
  /**
   * Stores a fact, or deletes the row if `value` is undefined. The facts of one synchronous run are written in one
   * transaction before its next `await` returns. While the disk refuses them, they are kept and retried, and
   * the request that has caused them ends with an UnsavedChangeError.
   * @param isLasting it must survive a power failure. By default, all do but the changes of an existing task.
   */
  note(kind: RowKind, key: string, value: unknown, isLasting?: boolean): void
}

/**
 * A record keeps its identity, so code that holds one across an `await` sees later changes. Nested values are replaced,
 * never modified, and a watcher's `before` is a shallow copy.
 */
export class Table<T extends object> {
  readonly #records = new WatchedMap<T>()
  readonly #kind: RowKind
  readonly #keyOf: (record: T) => string
  readonly #writer: StateWriter

  constructor(kind: RowKind, keyOf: (record: T) => string, writer: StateWriter, stored: readonly T[]) {
    this.#kind = kind
    this.#keyOf = keyOf
    this.#writer = writer
    for (const record of stored) this.#records.set(keyOf(record), record)
  }

  get size(): number {
    return this.#records.size
  }

  get(key: string): T | undefined {
    return this.#records.get(key)
  }

  has(record: T): boolean {
    return this.get(this.#keyOf(record)) === record
  }

  /** In the order of creation. */
  list(): T[] {
    return [...this.#records.values()]
  }

  watch(watcher: Watcher<T>): () => void {
    return this.#records.watch(watcher)
  }

  index(groupOf: (record: T) => string | null): Index<T> {
    return this.#records.index(groupOf)
  }

  /** Adds or replaces a record on request. @throws if it cannot be stored; nothing has changed then */
  add(record: T): void {
    this.#writer.commit(this.#kind, this.#keyOf(record), record)
    this.#records.set(this.#keyOf(record), record)
  }

  /** Changes a record on request. @throws if it cannot be stored; nothing has changed then */
  commit(record: T, patch: Partial<T>): void {
    if (this.has(record)) this.#writer.commit(this.#kind, this.#keyOf(record), { ...record, ...patch })
    this.#apply(record, patch)
  }

  /** Adds a record that describes something that exists already. */
  adopt(record: T): void {
    this.#writer.note(this.#kind, this.#keyOf(record), record)
    this.#records.set(this.#keyOf(record), record)
  }

  /**
   * Records what has happened. A record that is not in the table is changed only for those who hold it.
   * @param isLasting see StateWriter.note()
   */
  update(record: T, patch: Partial<T>, isLasting?: true): void {
    if (Object.entries(patch).every(([name, value]) => isDeepStrictEqual(record[name as keyof T], value))) return
    if (this.has(record)) this.#writer.note(this.#kind, this.#keyOf(record), { ...record, ...patch }, isLasting)
    this.#apply(record, patch)
  }

  /** Never refused: removals are how a full disk is freed. */
  delete(record: T): void {
    if (!this.has(record)) return
    this.#writer.note(this.#kind, this.#keyOf(record), undefined)
    this.#records.delete(this.#keyOf(record))
  }

  #apply(record: T, patch: Partial<T>): void {
    if (this.has(record)) this.#records.patch(this.#keyOf(record), patch)
    else Object.assign(record, patch)
  }
}

export class NamedTable<T extends Readonly<{ id: string; name: string }>> extends Table<T> {
  readonly #byName = this.index(({ name }) => name)
  readonly #noun: string

  constructor(noun: 'network' | 'task', writer: StateWriter, stored: readonly T[]) {
    super(`${noun}s`, ({ id }) => id, writer, stored)
    this.#noun = noun
  }

  named(name: string): T | undefined {
    return this.#byName(name).values().next().value
  }

  /** By name, ID or unique ID prefix. @throws NotFoundError or ConflictError */
  find(which: string): T {
    return this.named(which) ?? this.get(which) ?? findNamed(this.#noun, this.list(), which)
  }
}
