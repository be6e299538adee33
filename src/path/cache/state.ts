// hot: the size of the flow cache, and its place in a packet worker's state

export const CACHE_ROW_BITS = 8
export const CACHE_ROWS = 1 << CACHE_ROW_BITS
export const CACHE_ROW_WORDS = 16
/** The addresses of an IPv6 row are this many words after it, so that IPv4 rows stay in one CPU cache line. */
export const CACHE_ADDRESSES6 = CACHE_ROWS * CACHE_ROW_WORDS
export const CACHE_WORDS = 2 * CACHE_ADDRESSES6

/** Values of `lastHit`, besides the slots of ports. */
export const NO_HIT = -1
export const TUNNEL_HIT = -2

/** These fields are part of the plane itself, because each further object costs a cache miss. */
export type CacheState = {
  readonly hasCache: boolean
  /** The index of the first row in ring.words. */
  readonly cacheRows: number
  isCacheEmpty: boolean
  /** The current frame is the only one of its batch, and may use the cache. */
  isSingle: boolean
  /** Where the last batch came from, if the cache forwarded it. */
  lastHit: number
}

export function clearCache(state: CacheState, words: Int32Array): void {
  if (state.isCacheEmpty) return
  words.fill(0, state.cacheRows, state.cacheRows + CACHE_ADDRESSES6)
  state.isCacheEmpty = true
}
