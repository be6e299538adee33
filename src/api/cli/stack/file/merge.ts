// Merges the files of a stack, with later files overriding earlier ones, by the rules of `docker stack deploy`.
import { isObject, type JsonObject } from '../../../values/paths.ts'
import { POLICY_KEY } from './policy-shape.ts'
import type { Stack } from './shape.ts'

/** Entries of a later file replace those with the same key, which also orders the list. Other lists are joined. */
const KEY_OF: Readonly<Record<string, (entry: JsonObject) => string>> = {
  ports: ({ protocol = 'tcp', published, target }) =>
    `${String(published ?? `${String(target)} chosen`).padStart(5)}/${String(protocol)}`,
  volumes: ({ target }) => String(target),
  secrets: ({ source }) => String(source),
  configs: ({ source }) => String(source),
}
/** Lists that a later file replaces entirely. */
const WHOLE = ['command', 'entrypoint', 'test']

export function mergeStacks([first = {}, ...rest]: readonly Stack[]): Stack {
  return rest.reduce((all, next) => mergeValues(all, next) as Stack, first)
}

function mergeValues(before: JsonObject, next: JsonObject): JsonObject {
  const merged = { ...before }
  for (const [key, value] of Object.entries(next)) {
    if (value === undefined || (value === null && merged[key] !== undefined)) continue
    merged[key] = mergeOne(key, merged[key], value)
  }
  return merged
}

function mergeOne(key: string, before: unknown, value: unknown): unknown {
  // The lists of a policy are replaced entirely, so that a later file can remove a permission.
  if (key === POLICY_KEY && isObject(before) && isObject(value)) {
    return { ...before, ...Object.fromEntries(Object.entries(value).map(([name, policy]) => {
      const old = Object.hasOwn(before, name) ? before[name] : undefined
      return [name, isObject(old) && isObject(policy) ? { ...old, ...policy } : policy]
    })) }
  }
  if (Array.isArray(before) && Array.isArray(value)) {
    if (WHOLE.includes(key)) return value
    const keyOf = Object.hasOwn(KEY_OF, key) ? KEY_OF[key] : undefined
    // An extension may use these key names for lists of anything.
    if (keyOf === undefined || ![...before, ...value].every(isObject)) return [...before, ...value]
    const replaced = new Set(value.map(keyOf))
    return [...before.filter(entry => !replaced.has(keyOf(entry))), ...value]
      .toSorted((a, b) => Number(keyOf(a) > keyOf(b)) - Number(keyOf(a) < keyOf(b)))
  }
  return isObject(before) && isObject(value) ? mergeValues(before, value) : value
}
