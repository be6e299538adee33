/**
 * `make`, done once for each object, which must not change. The same object gives the same result again, so who compares
 * that need not look into it.
 */
export function oncePer<K extends object, T>(make: (key: K) => T): (key: K) => T {
  const known = new WeakMap<K, T>()
  return key => {
    const last = known.get(key)
    if (last !== undefined) return last
    const made = make(key)
    known.set(key, made)
    return made
  }
}
