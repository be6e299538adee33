// Words of a stack file that mean the same in several forms, each with its one normal form: that of
// `docker stack config`.
import { homedir } from 'node:os'
import { resolve } from 'node:path'
import { z } from 'zod'
import { DURATION_MS_MAX } from '../../../limits.ts'
import { memoryOf } from '../../resource-words.ts'
import { portsOf } from '../../service/options.ts'
import { commandOf, duration as durationOf } from '../../words.ts'

/** Among the keys of the format, such a one is for other programs. Names that people give may begin so, too. */
export const isExtension = (key: string): boolean => key.startsWith('x-')

function withoutExtensions(value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value
  return Object.fromEntries(Object.entries(value).filter(([key]) => !isExtension(key)))
}

/**
 * An object with these keys alone, and extensions, which are left out.
 * @param shown those that are named to who writes another one
 */
export function object<S extends z.ZodRawShape>(shape: S, shown = Object.keys(shape)) {
  return z.preprocess(withoutExtensions, z.strictObject(shape, { error: issue => issue.code === 'unrecognized_keys'
    ? `there is no key ${issue.keys.map(key => `"${key}"`).join(', ')}; there are: ${shown.join(', ')}`
    : 'it is a mapping of keys and values' }))
}

// Variables leave texts where numbers are meant.
export const int = z.union([z.int(), z.string().regex(/^[-+]?\d+$/).transform(Number)], 'it is a whole number')
export const number = z.union([z.number(), z.string().regex(/^[-+]?(?:\d+\.?\d*|\.\d+)$/).transform(Number)], 'it is a number')
export const flag = z.union([z.boolean(), z.string().regex(/^(?:true|false|yes|no|on|off)$/i)
  .transform(word => /^(?:true|yes|on)$/i.test(word))], 'it is true or false')
export const text = z.union([z.string(), z.number().transform(String)], 'it is a text')
export const list = z.array(text, 'it is a list')
export const textOrList = z.union([text.transform(word => [word]), list], 'it is a text or a list')

/** {A: 1} or ["A=1", "B"]: a value that is not there is null. */
export function mapping(separator: '=' | ':' = '=') {
  const value = z.union([text, z.null()], 'it is a text, a number or nothing')
  return z.union([z.record(z.string(), value), list.transform(entries => Object.fromEntries(entries.map(entry => {
    const at = entry.indexOf(separator)
    return at < 0 ? [entry, null] : [entry.slice(0, at), entry.slice(at + 1).trim()]
  })))], `it is a mapping, or a list of NAME${separator}VALUE`)
}

/** Labels without a value are empty. */
export const labels = mapping().transform(entries =>
  Object.fromEntries(Object.entries(entries).map(([key, value]) => [key, value ?? ''])))

/** As a shell takes it apart. */
export const command = z.union([text.transform(commandOf), list], 'it is a text or a list')

/** "1m30s" -> 90_000 @throws UsageError */
export const durationMsOf = durationOf('time', DURATION_MS_MAX)

/** "120s" -> "2m0s", as Go writes it */
export const duration = z.string('it is a time such as 1m30s').transform((word, context) => {
  try {
    return goDuration(durationMsOf(word))
  } catch {
    context.addIssue({ code: 'custom', message: `"${word}" is not a time such as 500ms, 10s or 1m30s` })
    return z.NEVER
  }
})

function goDuration(ms: number): string {
  if (ms < 1000) return ms === 0 ? '0s' : `${ms}ms`
  const [hours, minutes] = [Math.floor(ms / 3_600_000), Math.floor(ms / 60_000) % 60]
  const seconds = `${Number((ms % 60_000 / 1000).toFixed(3))}s`
  return ms < 60_000 ? seconds : `${hours > 0 ? `${hours}h` : ''}${minutes}m${seconds}`
}

/** "50M" -> "52428800" */
export const memory = text.transform((word, context) => {
  try {
    return String(memoryOf('memory')(word))
  } catch {
    context.addIssue({ code: 'custom', message: `"${word}" is no amount of memory such as 512m or 2g` })
    return z.NEVER
  }
})

/** Ports of one entry: a range is several. */
export const ports = z.union([text, object({ target: int, published: int.optional(), protocol: z.string().optional(),
  mode: z.string().optional(), host_ip: z.string().optional(), name: z.string().optional(), app_protocol: z.string().optional() })])
  .transform((entry, context) => {
    if (typeof entry !== 'string') return [entry]
    try {
      return portsOf(entry.replace(/^(?:\d+\.\d+\.\d+\.\d+|\[[^\]]*\]):/, '')).map(({ mode, protocol, published, target }) =>
        ({ mode, target, ...published === undefined ? {} : { published }, protocol }))
    } catch (error) {
      context.addIssue({ code: 'custom', message: (error as Error).message.replace('--publish ', '') })
      return z.NEVER
    }
  })

const longMount = object({
  type: z.enum(['bind', 'volume', 'tmpfs'], 'it is bind, volume or tmpfs'), source: text.optional(), target: text,
  read_only: flag.optional(), consistency: text.optional(),
  bind: object({ propagation: text.optional(), create_host_path: flag.optional() }).optional(),
  volume: object({ nocopy: flag.optional() }).optional(),
  tmpfs: object({ size: z.union([z.int(), memory.transform(Number)]).optional() }).optional(),
})
export type StackMount = z.output<typeof longMount>

/** @param folder from which relative paths go */
export function mount(folder: string) {
  return z.union([text, longMount]).transform((entry, context): StackMount => {
    if (typeof entry !== 'string') {
      return entry.type === 'bind' && entry.source !== undefined ? { ...entry, source: pathIn(folder, entry.source) } : entry
    }
    const parts = entry.split(':')
    const [source, target, modes = ''] = parts.length === 1 ? [undefined, entry] : parts
    if (target === undefined || target === '' || source === '' || parts.length > 3) {
      context.addIssue({ code: 'custom', message: `"${entry}" is not SOURCE:TARGET[:ro]` })
      return z.NEVER
    }
    const said = modes.split(',')
    const propagation = said.find(mode => /^r?(?:private|slave|shared)$/.test(mode))
    const more = { ...said.includes('ro') ? { read_only: true } : {},
      ...propagation === undefined ? {} : { bind: { propagation } },
      ...said.includes('nocopy') ? { volume: { nocopy: true } } : {} }
    return source !== undefined && /^[/.~]/.test(source)
      ? { type: 'bind', source: pathIn(folder, source), target, ...more }
      : { type: 'volume', ...source === undefined ? {} : { source }, target, ...more }
  })
}

export const pathIn = (folder: string, path: string): string =>
  resolve(folder, path.startsWith('~') ? `${homedir()}${path.slice(1)}` : path)
