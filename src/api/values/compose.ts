// Schemas for stack file values that have several equivalent forms. Each produces the normal form of `docker stack
// config`.
import { homedir } from 'node:os'
import { resolve } from 'node:path'
import { z } from 'zod'
import { UsageError } from '../../base/errors.ts'
import { isObject } from './paths.ts'
import { memoryOf } from './resources.ts'
import { commandOf, durationMsOf, keyAndValue, timeText } from './words.ts'

/** Also when it is misspelled or misplaced: ignoring it would leave the tasks open. */
const isPolicyKey = (key: string): boolean => /^x-tapmesh[-_.]?(?:network[-_]?)?polic/i.test(key)

/**
 * Among the format's own keys, this prefix marks an extension for other programs. User-chosen names may start with it
 * too.
 */
export const isExtension = (key: string): boolean => key.startsWith('x-') && !isPolicyKey(key)

/** Drops extensions, and sections and lists without a value, such as "deploy:" with all its lines commented out. */
function relevantKeys(value: unknown, shape: z.ZodRawShape): unknown {
  if (!isObject(value)) return value
  const isSection = (key: string): boolean =>
    Object.hasOwn(shape, key) && [{}, []].some(empty => z.safeParse(shape[key]!, empty).success)
  return Object.fromEntries(Object.entries(value)
    .filter(([key, inner]) => !isExtension(key) && (inner !== null || !isSection(key))))
}

/** A transform that reports the UsageError of `parse` as an issue of the value. */
export function parsedBy<I, O>(parse: (value: I) => O): (value: I, context: z.core.$RefinementCtx) => O {
  return (value, context) => {
    try {
      return parse(value)
    } catch (error) {
      if (!(error instanceof UsageError)) throw error
      context.addIssue({ code: 'custom', message: error.message })
      return z.NEVER
    }
  }
}

/**
 * An object with only these keys. Extension keys are accepted and dropped.
 * @param shown the keys that the error for an unknown key lists
 */
export function object<S extends z.ZodRawShape>(shape: S, shown = Object.keys(shape)) {
  return z.preprocess(value => relevantKeys(value, shape), z.strictObject(shape, { error: issue =>
    issue.code === 'unrecognized_keys'
    ? `unknown key ${issue.keys.map(key => `"${key}"`).join(', ')}; ${issue.keys.some(isPolicyKey)
      ? 'policies belong under the top-level key "x-tapmesh-policy"' : `valid keys: ${shown.join(', ')}`}`
    : 'must be a mapping' }))
}

// Variable substitution yields strings where numbers are expected.
export const int = z.union([z.int(), z.string().regex(/^[-+]?\d+$/).transform(Number)], 'must be an integer')
export const number = z.union([z.number(), z.string().regex(/^[-+]?(?:\d+\.?\d*|\.\d+)$/).transform(Number)],
  'must be a number')
export const flag = z.union([z.boolean(), z.string().regex(/^(?:true|false|yes|no|on|off)$/i)
  .transform(word => /^(?:true|yes|on)$/i.test(word))], 'must be a boolean')
export const text = z.union([z.string(), z.number().transform(String)], 'must be a string')
export const list = z.array(text, 'must be a list')
export const textOrList = z.union([text.transform(word => [word]), list], 'must be a string or a list')

/** {A: 1} or ["A=1", "B"]. A missing value is null. */
export const mapping = z.union([
  z.record(z.string(), z.union([text, z.null()], 'must be a string, number or null; quote true and false')),
  list.transform(entries =>
    Object.fromEntries(entries.map(entry => keyAndValue(entry)).map(([key, value = null]) => [key, value]))),
], 'must be a mapping or a list of NAME=VALUE')

/** Labels without a value are empty. */
export const labels = mapping.transform(entries =>
  Object.fromEntries(Object.entries(entries).map(([key, value]) => [key, value ?? ''])))

/** A string is split into words as a shell would do it. */
export const command = z.union([text, list], 'must be a string or a list')
  .transform(parsedBy(words => typeof words === 'string' ? commandOf(words) : words))

/** "120s" -> "2m0s", as Go writes it */
export const duration = z.string('must be a duration such as 1m30s')
  .transform(parsedBy(word => timeText(durationMsOf(word))))

/** "50M" -> "52428800" */
export const memory = text.transform(parsedBy(word => {
  try {
    return String(memoryOf('memory')(word))
  } catch {
    throw new UsageError(`invalid size "${word}"; use a value such as 512m or 2g`)
  }
}))

const longMount = object({
  type: z.enum(['bind', 'volume', 'tmpfs'], 'must be bind, volume or tmpfs'), source: text.optional(), target: text,
  read_only: flag.optional(), consistency: text.optional(),
  bind: object({ propagation: text.optional(), create_host_path: flag.optional() }).optional(),
  volume: object({ nocopy: flag.optional(), subpath: text.optional() }).optional(),
  tmpfs: object({ size: z.union([z.int(), memory.transform(Number)]).optional() }).optional(),
})
export type StackMount = z.output<typeof longMount>

const PROPAGATION = /^r?(?:private|slave|shared)$/

/** The options of a mount in the short form that have no effect, such as "z" and "cached". */
export function ignoredMountModes(entry: unknown): string[] {
  const [, , modes = ''] = typeof entry === 'string' ? entry.split(':') : []
  return modes.split(',').filter(mode => !['', 'ro', 'rw', 'nocopy'].includes(mode) && !PROPAGATION.test(mode))
}

/** @param folder the base directory of relative paths */
export function mount(folder: string) {
  return z.union([text, longMount], 'must be SOURCE:TARGET or a mapping with "type" and "target"')
    .transform(parsedBy((entry): StackMount => {
      const long = typeof entry === 'string' ? shortMount(entry) : entry
      if (long.type !== 'bind' || long.source === undefined) return long
      // An unset variable must not turn into a bind of the stack's directory.
      if (long.source === '') throw new UsageError('bind source must not be empty')
      return { ...long, source: pathIn(folder, long.source) }
    }))
}

function shortMount(entry: string): StackMount {
  const parts = entry.split(':')
  const [source, target, modes = ''] = parts.length === 1 ? [undefined, entry] : parts
  if (!target || source === '' || parts.length > 3) {
    throw new UsageError(`invalid volume specification "${entry}"; use SOURCE:TARGET[:ro]`)
  }
  const options = modes.split(',')
  const propagation = options.find(mode => PROPAGATION.test(mode))
  return { type: /^[/.~]/.test(source ?? '') ? 'bind' : 'volume', ...source && { source }, target,
    ...options.includes('ro') && { read_only: true }, ...propagation && { bind: { propagation } },
    ...options.includes('nocopy') && { volume: { nocopy: true } } }
}

export const pathIn = (folder: string, path: string): string =>
  resolve(folder, path.startsWith('~') ? `${homedir()}${path.slice(1)}` : path)
