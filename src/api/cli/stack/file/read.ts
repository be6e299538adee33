// Reads stack files into one normal form. Every mistake is reported with file and line.
import { existsSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import type { z } from 'zod'
import { plainText } from '../../../../base/encoding.ts'
import { TapmeshError, UsageError } from '../../../../base/errors.ts'
import { readEnvFile, variableOf, type Variables } from '../../../values/env-file.ts'
import { readInput } from '../../../values/input-file.ts'
import { keyAndValue } from '../../../values/words.ts'
import { mergeStacks } from './merge.ts'
import { at, attempt, inFileOrder, type Locate, mistake, mistakeLine, type Path, type Refuse, stop } from './mistake.ts'
import { type Stack, stackFile } from './shape.ts'
import { parseSyntax, type Remarks } from './syntax.ts'
import { type Values, valuesOf } from './values.ts'
import { interpolate } from './variables.ts'
import { ignoredMountModes, isExtension } from '../../../values/compose.ts'

export type ReadStack = Readonly<{
  stack: Stack
  locate: Locate
  warnings: string[]
}>

export type Source = Readonly<{ path: string; bytes: Uint8Array }>

export const FAULTS_MAX = 8
/** Finding the line of each fault in a huge file would take long. */
const FAULTS_SORTED_MAX = 256
/** The version assumed when a file has none, or has "3". */
const NEWEST_VERSION = '3.13'
/** In a dry run, this replaces a value whose variables were refused. Most keys accept it. */
const UNKNOWN_VALUE = '1'
/** More than the nesting depth of the file format. */
const REMOVAL_ROUNDS_MAX = 10
export const STACK_FILE_BYTES_MAX = 4 << 20

/** @param paths "-" is the standard input */
export function readStack(paths: readonly string[], variables: Variables, refuse = stop): ReadStack {
  const sources = paths.map(path => {
    try {
      return { path, bytes: readInput(path, STACK_FILE_BYTES_MAX, path === '-' ? 0 : undefined) }
    } catch (error) {
      throw error instanceof TapmeshError ? new UsageError(error.message, error.facts) : error
    }
  })
  return parseStack(sources, dirname(resolve(paths.find(path => path !== '-') ?? 'stdin')), variables, refuse)
}

/** @param folder the base directory of relative paths */
export function parseStack(sources: readonly Source[], folder: string, variables: Variables, refuse = stop): ReadStack {
  const files = sources.map(source => parseFile(source, folder, variables, refuse))
  const { version = '3', ...stack } = mergeStacks(files.map(file => file.stack))
  return { stack: { ...stack, version: version === '3' ? NEWEST_VERSION : version },
    locate: locator(files.map(file => file.values)), warnings: files.flatMap(file => file.warnings) }
}

/** Locates a key path in the last of the files that contain its longest prefix. */
function locator(files: readonly Values[]): Locate {
  return path => {
    const { place } = files.map(file => file.find(path)).reduce((best, one) => one.length >= best.length ? one : best)
    return path.length === 0 ? place : `${place}: ${path.join('.')}`
  }
}

let shape: Readonly<{ folder: string; schema: ReturnType<typeof stackFile> }> | undefined

function parseFile({ bytes, path }: Source, folder: string, variables: Variables, refuse: Refuse) {
  const remarks: Remarks = { warnings: [] }
  const { warnings } = remarks
  try {
    const values = valuesOf(parseSyntax(plainText(bytes, path), path, remarks), (text, place) =>
      attempt(refuse, () => at(place, () =>
        interpolate(text, variables, message => void warnings.push(`${place}: ${message}`)))) ?? UNKNOWN_VALUE)
    const locate = locator([values])
    if (shape?.folder !== folder) shape = { folder, schema: stackFile(folder) }
    const valid = validPart(shape.schema, values.value, locate, refuse)
    const written = values.value as Stack
    for (const [name, { volumes }] of Object.entries(written.services ?? {})) {
      warnings.push(...(volumes ?? []).flatMap((mount, n) => ignoredMountModes(mount)
        .map(mode => mistakeLine(locate(['services', name, 'volumes', n]), `ignored: the mount option "${mode}"`))))
    }
    const stack = withEnvironment(withExtensions(valid, written), folder, variables, { locate, refuse })
    return { stack, values,
      warnings: [...remarks.unusualSpace === undefined ? [] : [remarks.unusualSpace], ...warnings] }
  } catch (error) {
    throw error instanceof UsageError && remarks.unusualSpace !== undefined ? new UsageError(remarks.unusualSpace)
      : error
  }
}

/** Docker's normal form keeps the extension keys at the top level and in services. */
function withExtensions(stack: Stack, written: Stack): Stack {
  const extensionsOf = (part: object = {}): object => Object.fromEntries(Object.entries(part).filter(([key]) => isExtension(key)))
  const services = stack.services && Object.fromEntries(Object.entries(stack.services)
    .map(([name, service]) => [name, { ...service, ...extensionsOf(written.services?.[name]) }]))
  return { ...stack, ...extensionsOf(written), ...services && { services } }
}

function faultOf(error: z.ZodError, locate: Locate): UsageError {
  const faults = error.issues.slice(0, FAULTS_SORTED_MAX).map(deepest)
    .map(({ message, path }) => mistakeLine(locate(path), message))
  return new UsageError(inFileOrder(faults).slice(0, FAULTS_MAX).join('\n'))
}

/** Refuses each invalid key, and removes it from `value` so that a dry run can check the rest. */
function validPart(schema: ReturnType<typeof stackFile>, value: unknown, locate: Locate, refuse: Refuse): Stack {
  for (let round = 0; ; round++) {
    const { data, error } = schema.safeParse(value)
    if (error === undefined) return data
    const faults = error.issues.flatMap<Issue>(issue => issue.code !== 'unrecognized_keys' ? [issue]
      : issue.keys.map(key => ({ ...issue, keys: [key] }))).map(deepest)
    if (refuse === stop || round === REMOVAL_ROUNDS_MAX || faults.some(({ path }) => path.length === 0)) {
      throw faultOf(error, locate)
    }
    // What is wrong in a later round is a consequence, such as a mapping that now lacks a required key.
    if (round === 0) for (const { message, path } of faults) refuse(mistake(locate(path), message))
    for (const { path } of faults.toReversed()) remove(value, path)
  }
}

/** Removes the value at the longest prefix of `path` that exists. */
function remove(value: unknown, [key, ...rest]: Path): boolean {
  if (key === undefined || typeof value !== 'object' || value === null || !Object.hasOwn(value, key)) return false
  if (remove(Reflect.get(value, key), rest)) return true
  if (Array.isArray(value)) value.splice(Number(key), 1)
  else Reflect.deleteProperty(value, key)
  return true
}

type Issue = z.core.$ZodIssue

/** If a value may have several forms, reports the error of the form that it matches best. */
function deepest(issue: Issue): Readonly<{ message: string; path: Path; isSpecific?: boolean }> {
  const { code, message, path } = issue
  if (code === 'unrecognized_keys') return { message, path: [...path, issue.keys[0]!] }
  if (code !== 'invalid_union') return { message, path, isSpecific: code === 'custom' }
  const [best] = issue.errors.flat().map(deepest).filter(one => one.path.length > 0 || one.isSpecific === true)
    .toSorted((a, b) => b.path.length - a.path.length)
  return best === undefined ? { message, path } : { ...best, path: [...path, ...best.path] }
}

/** Variables come from env_file first, then from environment. A name without a value takes the caller's value. */
function withEnvironment(stack: Stack, folder: string, variables: Variables,
  { locate, refuse }: Readonly<{ locate: Locate; refuse: Refuse }>): Stack {
  if (stack.services === undefined) return stack
  const services = Object.fromEntries(Object.entries(stack.services).map(([name, service]) => {
    const { env_file: files = [], environment } = service
    if (files.length === 0 && environment === undefined) return [name, service]
    const inFiles = files.map(file => typeof file === 'string' ? { path: file, required: true } : file)
      .filter(({ path, required = true }) => required || existsSync(resolve(folder, path)))
      .flatMap(({ path }) => attempt(refuse, () =>
        at(locate(['services', name, 'env_file']), () => readEnvFile(resolve(folder, path), variables))) ?? [])
      .map(entry => keyAndValue(entry))
    const own = Object.entries(environment ?? {}).map(([key, value]) =>
      [key, value ?? variableOf(variables, key) ?? null])
    return [name, { ...service, environment: Object.fromEntries([...inFiles, ...own]) }]
  }))
  return { ...stack, services }
}
