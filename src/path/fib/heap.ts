// The words of the forwarding tables on the main thread. It records which of them change, so that the copies of the
// packet workers can be brought up to date by a patch whose size depends only on the change.

const BLOCK_SHIFT = 4
const BLOCK_WORDS = 1 << BLOCK_SHIFT

export type Patch = Readonly<{
  /** The number of words that the copy must hold. */
  size: number
  /** For each changed block, its offset and then its words. */
  blocks: Int32Array
  /** It replaces all words of the copy, which may be from another heap. */
  isWhole: boolean
}>

export class WordHeap {
  #words = new Int32Array(1024)
  #used = 0
  /** Offsets of released ranges, by size. */
  readonly #free = new Map<number, number[]>()
  readonly #changed = new Set<number>()

  get isChanged(): boolean {
    return this.#changed.size > 0
  }

  get(at: number): number {
    return this.#words[at]!
  }

  set(at: number, value: number): void {
    if (this.#words[at] === (value | 0)) return
    this.#words[at] = value
    this.#changed.add(at >> BLOCK_SHIFT)
  }

  /** Returns the offset of `size` zeros. A released range is reused only for the same size, so use few sizes. */
  allocate(size: number): number {
    const reused = this.#free.get(size)?.pop()
    if (reused !== undefined) {
      for (let n = 0; n < size; n++) this.set(reused + n, 0)
      return reused
    }
    const at = this.#used
    this.#used += Math.ceil(size / BLOCK_WORDS) * BLOCK_WORDS
    if (this.#used > this.#words.length) this.#words = resized(this.#words, 2 * this.#used)
    return at
  }

  release(at: number, size: number): void {
    if (size === 0) return
    if (!this.#free.has(size)) this.#free.set(size, [])
    this.#free.get(size)!.push(at)
  }

  copy(): Int32Array<ArrayBuffer> {
    return this.#words.slice(0, this.#used)
  }

  /** The changes since the last patch. @param isWhole for a copy that has missed earlier patches */
  takePatch(isWhole: boolean): Patch {
    if (isWhole) for (let at = 0; at < this.#used; at += BLOCK_WORDS) this.#changed.add(at >> BLOCK_SHIFT)
    const blocks = new Int32Array(this.#changed.size * (1 + BLOCK_WORDS))
    let to = 0
    for (const block of this.#changed) {
      const at = block << BLOCK_SHIFT
      blocks[to++] = at
      for (let n = 0; n < BLOCK_WORDS; n++) blocks[to++] = this.#words[at + n]!
    }
    this.#changed.clear()
    return { size: this.#words.length, blocks, isWhole }
  }
}

/** Returns `words` with the patch applied in place, or new words if they are too few or all replaced. */
export function applyPatch(words: Int32Array, { blocks, isWhole, size }: Patch): Int32Array {
  const patched = isWhole ? new Int32Array(size) : size > words.length ? resized(words, size) : words
  for (let from = 0; from < blocks.length;) {
    const at = blocks[from++]!
    for (let n = 0; n < BLOCK_WORDS; n++) patched[at + n] = blocks[from++]!
  }
  return patched
}

/** The patch that turns any copy into `words`. */
export function wholePatch(words: Int32Array): Patch {
  const blocks = new Int32Array(Math.ceil(words.length / BLOCK_WORDS) * (1 + BLOCK_WORDS))
  for (let at = 0, to = 0; at < words.length; at += BLOCK_WORDS, to += 1 + BLOCK_WORDS) {
    blocks[to] = at
    blocks.set(words.subarray(at, at + BLOCK_WORDS), to + 1)
  }
  return { size: words.length, blocks, isWhole: true }
}

function resized(words: Int32Array, size: number): Int32Array<ArrayBuffer> {
  const larger = new Int32Array(size)
  larger.set(words)
  return larger
}
