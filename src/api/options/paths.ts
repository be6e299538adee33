// Fields of nested objects by their path, such as "restart.delayMs".

export type JsonObject = Record<string, unknown>

export const isObject = (value: unknown): value is JsonObject =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

export function valueAt(root: unknown, path: string): unknown {
  return path.split('.').reduce((value, key) => isObject(value) ? value[key] : undefined, root)
}

/** Creates the objects on the path, unless `value` is undefined. */
export function setAt(root: JsonObject, path: string, value: unknown): void {
  if (value === undefined) return
  const keys = path.split('.')
  const last = keys.pop()!
  keys.reduce((parent, key) => (parent[key] ??= {}) as JsonObject, root)[last] = value
}

/** Like setAt(), but a list is appended to the one that is there. */
export function addAt(root: JsonObject, path: string, value: unknown): void {
  const before = valueAt(root, path)
  setAt(root, path, Array.isArray(before) ? before.concat(value ?? []) : value)
}
