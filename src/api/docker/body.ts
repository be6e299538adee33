// Validates request bodies as leniently as Go's encoding/json, on which Docker's clients rely.
import { z } from 'zod'
import { check } from '../http/http.ts'

/**
 * `body` as `schema` gives it. Field names match in any case, and a field that is null is absent. The keys of a
 * z.record are data, and stay as they are. Unknown fields are left to the schema: z.looseObject keeps them.
 * @throws UsageError that names each invalid field
 */
export function decode<S extends z.ZodType>(schema: S, body: unknown): z.output<S> {
  return check(schema, normalize(schema, body ?? {}))
}

function normalize(schema: z.core.$ZodType, value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value
  if (schema instanceof z.ZodPipe) return normalize(schema.in instanceof z.ZodTransform ? schema.out : schema.in, value)
  const { def } = schema._zod
  if ('innerType' in def) return normalize(def.innerType as z.core.$ZodType, value)
  if (Array.isArray(value)) {
    return schema instanceof z.ZodArray ? value.map(item => normalize(schema.element, item)) : value
  }
  if (schema instanceof z.ZodRecord) {
    return Object.fromEntries(Object.entries(value).map(([key, item]) =>
      [key, item === null && schema.valueType instanceof z.ZodString ? '' : normalize(schema.valueType, item)]))
  }
  if (!(schema instanceof z.ZodObject)) return value
  const names = new Map(Object.keys(schema.shape).map(name => [name.toLowerCase(), name]))
  return Object.fromEntries(Object.entries(value).filter(([, item]) => item !== null).map(([key, item]) => {
    const name = names.get(key.toLowerCase())
    return name === undefined ? [key, item] : [name, normalize(schema.shape[name], item)]
  }))
}
