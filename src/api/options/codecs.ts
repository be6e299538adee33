// The codecs of simple values.
import { UsageError } from '../../base/errors.ts'
import { memoryOf, nanoCpusOf } from '../values/resources.ts'
import { commandOf, duration, durationMsOf, labelsOf, wholeNumber } from '../values/words.ts'
import { DURATION_MS_MAX } from '../limits.ts'
import type { Codec } from './option.ts'

export const NS_PER_MS = 1_000_000

export const TEXT: Codec<string | null> = {
  shape: yaml => yaml.text,
  // An unset variable leaves an empty text, which means the default.
  fromStack: text => text || undefined,
  fromDocker: (parent, name) => parent.text(name),
  toDocker: text => text === null ? '' : text,
}

export const BOOLEAN: Codec<boolean> = { shape: yaml => yaml.flag, fromDocker: (parent, name) => parent.flag(name) }
export const LIST: Codec<string[]> = {
  list: words => words,
  shape: yaml => yaml.list,
  fromDocker: (parent, name) => parent.texts(name),
}
export const TEXT_OR_LIST: Codec<string[]> = { ...LIST, shape: yaml => yaml.textOrList }
export const COMMAND: Codec<string[]> = { parse: () => commandOf, shape: yaml => yaml.command,
  fromDocker: LIST.fromDocker }
export const MAPPING: Codec<Record<string, string>> = {
  list: labelsOf,
  shape: yaml => yaml.labels,
  fromDocker: (parent, name) => parent.mapping(name),
}

export function choice(...words: string[]): Codec<string | null> {
  return { ...TEXT, shape: ({ z }) => z.enum(words, `must be ${words.slice(0, -1).join(', ')} or ${words.at(-1)}`) }
}

/** To Docker, 0 means that it is not set. */
export function count(min = 0, max = 2 ** 31 - 1): Codec<number | null> {
  return {
    parse: option => wholeNumber(option, min, max),
    shape: yaml => yaml.int,
    fromDocker: (parent, name) => parent.count(name) || undefined,
  }
}

export const MEMORY: Codec<number> = {
  ...count(),
  parse: memoryOf,
  shape: yaml => yaml.memory,
  fromStack: (bytes?: string) => bytes && Number(bytes),
}

export const CPUS: Codec<number> = {
  ...count(),
  parse: nanoCpusOf,
  shape: yaml => yaml.text,
  fromStack: (cpus?: string) => cpus === undefined ? undefined : nanoCpusOf('cpus')(cpus),
}

/** Milliseconds in requests, and nanoseconds in Docker. @param convert is applied to Docker's value, in milliseconds */
export function time(convert = (ms: number): number | undefined => ms, maxMs = DURATION_MS_MAX): Codec<number> {
  return {
    parse: option => duration(option, maxMs),
    shape: yaml => yaml.duration,
    fromStack: (text?: string) => text && durationMsOf(text),
    fromDocker(parent, name) {
      const ns = parent.number(name)
      return ns === undefined ? undefined : convert(ns / NS_PER_MS)
    },
    toDocker: ms => ms && Math.round(ms * NS_PER_MS),
  }
}

/** Whole milliseconds, of which 0 means that it is not set. */
export const OPTIONAL_TIME = time(ms => Math.ceil(ms) || undefined)

export const RATIO: Codec<number> = {
  parse: option => text => {
    if (/^(?:0?\.\d{1,9}|0|1(?:\.0{1,9})?)$/.test(text)) return Number(text)
    throw new UsageError(`${option} "${text}" is not a number from 0 to 1, such as 0.25`)
  },
  shape: yaml => yaml.number,
  // Go's clients hold it in 32 bits.
  fromDocker: (parent, name) => Number(parent.fraction(name)?.toPrecision(6)) || undefined,
  toDocker: (ratio = 0) => ratio,
}

/** The `list` of a flag, each of whose values gives one or more entries. */
export const each = (parse: (word: string) => unknown) => (words: string[]) => words.flatMap(word => parse(word))

/** Whether Go's `omitempty` would omit it, or it is an object without fields. Numbers are kept. */
export function isEmpty(value: unknown): boolean {
  return typeof value === 'object' ? Object.keys(value ?? {}).length === 0 : !value && value !== 0
}

export function withoutEmpty<T extends object>(fields: T): Partial<T> {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => !isEmpty(value))) as Partial<T>
}
