// Bounds maps that are filled from external input. It relies on a Map keeping its entries in insertion order.

/** Makes space for one entry: evicts the oldest if the map has `max`. Returns whether it evicted one. */
export function forgetOldest<K>(map: Map<K, unknown>, max: number): boolean {
  if (map.size < max) return false
  for (const oldest of map.keys()) {
    map.delete(oldest)
    return true
  }
  return false
}

/**
 * Inserts an entry, or moves it to the end on use, so that the least recently used one is evicted first. Returns
 * whether another entry was evicted because the map had `max`.
 */
export function putLast<K, V>(map: Map<K, V>, key: K, value: V, max: number): boolean {
  map.delete(key)
  const isFull = forgetOldest(map, max)
  map.set(key, value)
  return isFull
}
