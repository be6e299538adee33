// Parses the values that flags, stack files and the Docker API share: numbers, times, labels and commands.
import { UsageError } from '../../base/errors.ts'
import type { ContentFile } from '../client.ts'
import { DURATION_MS_MAX } from '../limits.ts'
import { variableOf } from './env-file.ts'

/** A parser for a whole number of option `option`, from `min` to `max`. */
export function wholeNumber(option: string, min: number, max: number): (text: string) => number {
  return text => {
    const value = /^\d{1,10}$/.test(text) ? Number(text) : -1
    if (value < min || value > max) {
      throw new UsageError(`${option} "${text}" is not a whole number from ${min} to ${max}`)
    }
    return value
  }
}

const UNITS_MS: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000 }

/** A parser for option `option`: "500ms", "10s", "1m30s" -> milliseconds, `maxMs` at most. */
export function duration(option: string, maxMs: number): (text: string) => number {
  return text => {
    const isOne = /^(?:\d{1,9}(?:\.\d{1,3})?(?:ms|[smh]))+$/.test(text) || text === '0'
    const parts = [...text.matchAll(/([\d.]+)(ms|[smh])/g)]
    const ms = parts.reduce((sum, [, n, unit]) => sum + Number(n) * UNITS_MS[unit!]!, 0)
    if (isOne && ms <= maxMs) return Math.round(ms)
    throw new UsageError(`${option} "${text}" is not a duration of at most ${maxMs / 3_600_000} hours, such as 500ms, `
      + '10s or 1m30s')
  }
}

/** 90000 -> "1m30s", 500 -> "500ms", as Go writes a duration. */
export function timeText(ms: number): string {
  if (ms < 1000) return ms === 0 ? '0s' : `${ms}ms`
  const [hours, minutes] = [Math.floor(ms / 3_600_000), Math.floor(ms / 60_000) % 60]
  const seconds = `${Number((ms % 60_000 / 1000).toFixed(3))}s`
  return ms < 60_000 ? seconds : `${hours > 0 ? `${hours}h` : ''}${minutes}m${seconds}`
}

/** The farthest back that "until=24h" goes: ten years. */
const AGE_MS_MAX = 10 * 365 * 24 * 3_600_000

/**
 * "24h" (that long ago), "2026-01-02T03:04:05Z" or Unix seconds -> milliseconds since 1970. Without a
 * zone it is the time here, also for a day alone, which JavaScript would take for one in Greenwich.
 * As in Docker, "0" is the epoch and not a duration.
 */
export function momentMs(text: string, nowMs: number): number {
  const [, seconds, decimals = ''] = /^(\d{1,11})(?:\.(\d+))?$/.exec(text) ?? []
  if (seconds !== undefined) return Number(seconds + decimals.slice(0, 3).padEnd(3, '0'))
  const moment = /^\d{4}-\d\d-\d\d$/.test(text) ? `${text}T00:00` : text
  const [date, day] = /^\d{4}-\d\d-(\d\d)/.exec(text) ?? []
  // Date.parse() takes February 30 for a day in March.
  const ms = date !== undefined && new Date(date).getUTCDate() === Number(day) ? Date.parse(moment) : NaN
  return Number.isNaN(ms) ? nowMs - duration('until', AGE_MS_MAX)(text) : ms
}

/** "a=b=c" -> ["a", "b=c"], "a" -> ["a", undefined] */
export function keyAndValue(word: string, separator = '='): [key: string, value: string | undefined] {
  const at = word.indexOf(separator)
  return at < 0 ? [word, undefined] : [word.slice(0, at), word.slice(at + 1)]
}

/** The fields of "KEY=VALUE,KEY=VALUE". @throws UsageError if a key is not one of `keys` */
export function pairsOf(option: string, words: string, keys: string[]): [string, string][] {
  return words.split(',').map(word => {
    const [key, value] = keyAndValue(word)
    if (keys.includes(key) && value !== undefined) return [key, value]
    throw new UsageError(`${option} "${words}": invalid field "${word}"; expected ${keys.join('=, ')}=`)
  })
}

const CONTENT_KEYS = ['source', 'src', 'target', 'uid', 'gid', 'mode']

/** "key" or "source=key,target=app/key,uid=33,gid=33,mode=0400" */
export function contentOf(option: string, words: string): ContentFile {
  if (!words.includes('=')) return { name: words }
  const given = new Map(pairsOf(option, words, CONTENT_KEYS)
    .map(([key, value]) => [key === 'src' ? 'source' : key, value]))
  const [name, target] = [given.get('source'), given.get('target')]
  if (name === undefined) throw new UsageError(`${option} "${words}" has no source; add source=NAME`)
  const number = (key: string, digits: RegExp, base: number, what: string): object => {
    const text = given.get(key)
    if (text === undefined) return {}
    if (digits.test(text)) return { [key]: Number.parseInt(text, base) }
    throw new UsageError(`${option} "${words}": ${key} must be ${what}`)
  }
  return { name, ...target === undefined ? {} : { target },
    ...number('uid', /^\d{1,10}$/, 10, 'a number'), ...number('gid', /^\d{1,10}$/, 10, 'a number'),
    ...number('mode', /^0?[0-7]{3}$/, 8, 'three octal digits, such as 0400') }
}

/** ["a=b", "c"] -> { a: "b", c: "" } */
export function labelsOf(words: string[], option = '--label'): Record<string, string> {
  return Object.fromEntries(words.map(word => {
    const [key, value = ''] = keyAndValue(word)
    if (word.startsWith('=')) throw new UsageError(`${option} "${word}" has no key; expected KEY=VALUE`)
    return [key, value]
  }))
}

/** "KEY=VALUE" as it is; "KEY" takes the value that this process has, or is left out. */
export function environmentOf(words: string[]): string[] {
  return words.flatMap(word => {
    if (word.includes('=')) return [word]
    const value = variableOf(process.env, word)
    return value === undefined ? [] : [`${word}=${value}`]
  })
}

/**
 * Splits a command as a shell does: quotation marks and backslashes, nothing else.
 * @throws UsageError if a quote is not closed, or the text ends with a backslash
 */
export function commandOf(text: string): string[] {
  const words: string[] = []
  let word: string | null = null
  let quote: string | null = null
  for (let at = 0; at < text.length; at++) {
    const character = text[at]!
    if (character === quote) quote = null
    else if (character === '\\' && quote !== '\'') {
      if (++at === text.length) throw new UsageError('the command ends with a backslash; use \\\\ for a literal one')
      word = (word ?? '') + text[at]!
    } else if (quote === null && (character === '"' || character === '\'')) {
      quote = character
      word ??= ''
    } else if (quote !== null || !/\s/.test(character)) word = (word ?? '') + character
    else if (word !== null) {
      words.push(word)
      word = null
    }
  }
  if (quote !== null) {
    throw new UsageError(`the command has an unterminated ${quote} quote; close it, or escape it as \\${quote}`)
  }
  return word === null ? words : [...words, word]
}

/** "1m30s" -> 90_000 @throws UsageError */
export function durationMsOf(word: string): number {
  let ms: number
  try {
    ms = duration('time', Infinity)(word)
  } catch {
    throw new UsageError(`invalid duration "${word}"; use a value such as 500ms, 10s or 1m30s`)
  }
  if (ms <= DURATION_MS_MAX) return ms
  throw new UsageError(`"${word}" is longer than the limit of ${DURATION_MS_MAX / 86_400_000} days`)
}
