// A set whose least member is known at once: a binary heap that can also delete any member in logarithmic time.

/** A member whose order changes must be added again, or deleted, before any other call. */
export class PriorityQueue<T> {
  readonly #compare: (a: T, b: T) => number
  readonly #heap: T[] = []
  readonly #indexes = new Map<T, number>()

  constructor(compare: (a: T, b: T) => number) {
    this.#compare = compare
  }

  get size(): number {
    return this.#heap.length
  }

  get first(): T | undefined {
    return this.#heap[0]
  }

  add(member: T): void {
    this.#sift(member, this.#indexes.get(member) ?? this.#heap.push(member) - 1)
  }

  delete(member: T): void {
    const index = this.#indexes.get(member)
    if (index === undefined) return
    this.#indexes.delete(member)
    const last = this.#heap.pop()!
    if (last !== member) this.#sift(last, index)
  }

  /** Moves a member up or down from a vacant index to its place. */
  #sift(member: T, from: number): void {
    const heap = this.#heap
    let index = from
    while (index > 0 && this.#compare(member, heap[(index - 1) >> 1]!) < 0) {
      this.#place(heap[(index - 1) >> 1]!, index)
      index = (index - 1) >> 1
    }
    for (let child = 2 * index + 1; child < heap.length; child = 2 * index + 1) {
      if (child + 1 < heap.length && this.#compare(heap[child + 1]!, heap[child]!) < 0) child += 1
      if (this.#compare(heap[child]!, member) >= 0) break
      this.#place(heap[child]!, index)
      index = child
    }
    this.#place(member, index)
  }

  #place(member: T, index: number): void {
    this.#heap[index] = member
    this.#indexes.set(member, index)
  }
}
