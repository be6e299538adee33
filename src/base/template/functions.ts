// The values of templates, and the predefined functions of Go's text/template that people use.
import { UsageError } from '../errors.ts'

export type TemplateFunction = (...values: unknown[]) => unknown
export type TemplateFunctions = Readonly<Record<string, TemplateFunction>>

/** A key that a map does not have; Go prints it so. */
export const NO_VALUE = Symbol('no value')

/** The longest text that pad() and printf widths may make. */
export const WIDTH_MAX = 1024

/** As Go prints a value: "[a b]" for a list, "map[k:v]" for a map. */
export function goText(value: unknown): string {
  if (value === NO_VALUE || value === undefined) return '<no value>'
  if (value === null) return '<nil>'
  if (Array.isArray(value)) return `[${value.map(goText).join(' ')}]`
  if (typeof value === 'object') {
    const entries = Object.entries(value).sort(([a], [b]) => a < b ? -1 : 1)
    return `map[${entries.map(([key, inner]) => `${key}:${goText(inner)}`).join(' ')}]`
  }
  return String(value)
}

/** False, 0, "", null and what has no members. */
export function isEmpty(value: unknown): boolean {
  if (value === NO_VALUE || value === null || value === undefined) return true
  if (Array.isArray(value)) return value.length === 0
  if (typeof value === 'object') return Object.keys(value).length === 0
  return value === false || value === 0 || value === ''
}

export const GO_FUNCTIONS: TemplateFunctions = {
  print: (...values) => printed(values),
  println: (...values) => `${values.map(goText).join(' ')}\n`,
  printf: (format, ...values) => formatted(goText(format), values),
  len: value => typeof value === 'object' && value !== null
    ? Object.keys(value).length : goText(value).length,
  index: (value, ...keys) => keys.reduce(member, value),
  slice: (value, ...bounds) => sliced(value, bounds.map(numberOf)),
  urlquery: (...values) => new URLSearchParams({ q: printed(values) }).toString().slice('q='.length)
    .replaceAll('*', '%2A').replaceAll('%7E', '~'),
  not: value => isEmpty(value),
  // The renderer stops at the argument that decides these two.
  and: (...values) => values.at(-1),
  or: (...values) => values.at(-1),
  eq: (first, ...others) => others.some(other => other === first),
  ne: (a, b) => a !== b,
  lt: (a, b) => order('lt', a, b) < 0,
  le: (a, b) => order('le', a, b) <= 0,
  gt: (a, b) => order('gt', a, b) > 0,
  ge: (a, b) => order('ge', a, b) >= 0,
}

function member(value: unknown, key: unknown): unknown {
  if (typeof value !== 'object' || value === null) {
    throw new UsageError(`index requires a list or a map, not ${goText(value)}`)
  }
  if (!Array.isArray(value)) {
    return Object.hasOwn(value, goText(key)) ? value[goText(key) as keyof typeof value] : ''
  }
  const at = numberOf(key)
  if (at in value) return value[at]
  throw new UsageError(`index out of range: ${goText(key)} (list length ${value.length})`)
}

function sliced(value: unknown, bounds: readonly number[]): unknown {
  if (typeof value !== 'string' && !Array.isArray(value)) {
    throw new UsageError(`slice requires a string or a list, not ${goText(value)}`)
  }
  const [start = 0, end = value.length] = bounds
  if (start >= 0 && start <= end && end <= value.length) return value.slice(start, end)
  throw new UsageError(`slice bounds out of range: ${start}:${end} (length ${value.length})`)
}

function order(name: string, a: unknown, b: unknown): number {
  if (typeof a === 'number' && typeof b === 'number') return a - b
  if (typeof a === 'string' && typeof b === 'string') return a < b ? -1 : a > b ? 1 : 0
  throw new UsageError(`incompatible types for comparison: ${name} requires two numbers or two strings, `
    + `not ${goText(a)} and ${goText(b)}`)
}

export function numberOf(value: unknown): number {
  return typeof value === 'number' ? value : Number(goText(value))
}

/** Go's Sprint: a space between two values when neither is a text. */
function printed(values: readonly unknown[]): string {
  return values.reduce<string>((text, value, at) => {
    const isApart = at > 0 && typeof value !== 'string' && typeof values[at - 1] !== 'string'
    return text + (isApart ? ' ' : '') + goText(value)
  }, '')
}

function formatted(format: string, values: readonly unknown[]): string {
  let next = 0
  return format.replaceAll(/%(-?)(\d{0,4})([a-z%])/g, (verb, left, width, letter) => {
    if (letter === '%') return '%'
    if (next >= values.length) return `%!${letter}(MISSING)`
    const value = values[next++]
    const text = letter === 'q' ? JSON.stringify(goText(value))
      : 'svd'.includes(letter) ? goText(value) : undefined
    if (text === undefined) throw new UsageError(`unsupported printf verb ${verb}; use %s, %v, %d or %q`)
    const length = Math.min(WIDTH_MAX, Number(width))
    return left === '-' ? text.padEnd(length) : text.padStart(length)
  })
}
