// hot: hashes of table keys and of flows, once or more for every frame

// Odd multipliers. V8 compiles a constant into the code only if the module does not export it.
const HASH_A = 0x9e3779b1
const HASH_B = 0x85ebca77
const HASH_C = 0xc2b2ae3d
const HASH_MIX = 0x2c1b3c6d
const HASH_SHIFT_FIRST = 15
const HASH_SHIFT_LAST = 13

type HashConstants = Readonly<Record<`HASH_${'A' | 'B' | 'C' | 'MIX' | 'SHIFT_FIRST' | 'SHIFT_LAST'}`, number>>

/** For steering.ts, which computes the same hash in the kernel. */
export function makeHashConstants(): HashConstants {
  return { HASH_A, HASH_B, HASH_C, HASH_MIX, HASH_SHIFT_FIRST, HASH_SHIFT_LAST }
}

/** Mix three 32-bit words into one; a `seed` that nobody knows keeps table buckets even. */
export function hash3(seed: number, a: number, b: number, c: number): number {
  let h = Math.imul(a ^ seed, HASH_A) ^ Math.imul(b, HASH_B) ^ Math.imul(c, HASH_C)
  h ^= h >>> HASH_SHIFT_FIRST
  h = Math.imul(h, HASH_MIX)
  h ^= h >>> HASH_SHIFT_LAST
  return h & 0x7fffffff
}
