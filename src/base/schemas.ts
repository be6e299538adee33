// Fields that many requests share.
import { z } from 'zod'

export const LABELS_MAX = 64

export const name = z.string().regex(/^[a-zA-Z0-9][a-zA-Z0-9_.-]{0,62}$/,
  'must be 1 to 63 letters, digits, "_", "." or "-", starting with a letter or digit')
export const text = z.string().max(4096)
export const absolutePath = text.startsWith('/', 'must be an absolute path')
export const labelsOf = (value: z.ZodString, max: number) => z.record(text.min(1), value)
  .refine(all => Object.keys(all).length <= max, `at most ${max} labels are allowed`)
export const labels = labelsOf(text, LABELS_MAX)

export function whole(min: number, max: number) {
  const error = `must be a whole number from ${min} to ${max}`
  return z.int({ error }).min(min, error).max(max, error)
}

/** An enum whose error message lists its values. */
export function oneOf<const T extends readonly [string, string, ...string[]]>(...values: T) {
  const quoted = values.map(value => `"${value}"`)
  return z.enum(values, { error: `must be ${quoted.slice(0, -1).join(', ')} or ${quoted.at(-1)}` })
}
