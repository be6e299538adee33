// The names and addresses that each task has resolved, in memory.
import { putLast } from '../../../base/lru.ts'

/** Connections are reported shortly after they start, when a brief task may have ended. */
const ENDED_TASKS_MAX = 32

/** `untilMs`: the end of the time for new connections; 0 stands for a removal. */
export type Lookup = Readonly<{ task: string; address: string; name: string; untilMs: number }>

/** The most recent lookup of an address comes last. */
type OfTask = { size: number; readonly byAddress: Map<string, readonly Lookup[]> }

export class LookupTable {
  readonly #tasks = new Map<string, OfTask>()
  readonly #ended = new Map<string, OfTask>()
  #size = 0

  get size(): number {
    return this.#size
  }

  sizeOf(task: string): number {
    return this.#tasks.get(task)?.size ?? 0
  }

  tasks(): string[] {
    return [...this.#tasks.keys()]
  }

  of(task: string): Lookup[] {
    return [...this.#tasks.get(task)?.byAddress.values() ?? []].flat()
  }

  at(task: string, address: string): readonly Lookup[] {
    return this.#tasks.get(task)?.byAddress.get(address) ?? []
  }

  find({ address, name, task }: Omit<Lookup, 'untilMs'>): Lookup | undefined {
    return this.at(task, address).find(one => one.name === name)
  }

  /** Also of a task that has just ended. */
  latest(task: string, address: string): Lookup | undefined {
    return (this.#tasks.get(task) ?? this.#ended.get(task))?.byAddress.get(address)?.at(-1)
  }

  put(lookup: Lookup): void {
    const { address, name, task, untilMs } = lookup
    const own = this.#tasks.get(task) ?? { size: 0, byAddress: new Map() }
    const before = this.at(task, address)
    const after = before.filter(one => one.name !== name).concat(untilMs === 0 ? [] : lookup)
    if (after.length === 0) own.byAddress.delete(address)
    else own.byAddress.set(address, after)
    own.size += after.length - before.length
    this.#size += after.length - before.length
    this.#tasks.set(task, own)
  }

  end(task: string): void {
    const own = this.#tasks.get(task)
    if (own === undefined) return
    this.#tasks.delete(task)
    this.#size -= own.size
    putLast(this.#ended, task, own, ENDED_TASKS_MAX)
  }
}
