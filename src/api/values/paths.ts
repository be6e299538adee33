// Fields of nested objects by their path, such as "restart.delayMs".

export type JsonObject = Record<string, unknown>

export const isObject = (value: unknown): value is JsonObject =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

/** Listing services takes hundreds of paths for each. They come from the source, so there are few different ones. */
const splitPaths = new Map<string, readonly string[]>()

function keysOf(path: string): readonly string[] {
  if (!splitPaths.has(path)) splitPaths.set(path, path.split('.'))
  return splitPaths.get(path)!
}

export function valueAt(root: unknown, path: string): unknown {
  return keysOf(path).reduce((value, key) => isObject(value) ? value[key] : undefined, root)
}

/** Creates the objects on the path, unless `value` is undefined. */
export function setAt(root: JsonObject, path: string, value: unknown): void {
  if (value === undefined) return
  const keys = keysOf(path)
  keys.slice(0, -1).reduce((parent, key) => (parent[key] ??= {}) as JsonObject, root)[keys.at(-1)!] = value
}

/** Like setAt(), but a list is appended to the one that is there. */
export function addAt(root: JsonObject, path: string, value: unknown): void {
  const before = valueAt(root, path)
  setAt(root, path, Array.isArray(before) ? before.concat(value ?? []) : value)
}
