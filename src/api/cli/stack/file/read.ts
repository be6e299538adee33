// Stack files as people write them -> one normal form. What is wrong is told with file and line, and
// nothing is deployed then.
import { readFileSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { type Document, isNode, isScalar, LineCounter, parseDocument, type ScalarTag, visit } from 'yaml'
import type { z } from 'zod'
import { plainText } from '../../../../base/encoding.ts'
import { UsageError } from '../../../../base/errors.ts'
import { errnoName, storageText } from '../../../../base/storage-error.ts'
import { mergeStacks } from './merge.ts'
import { type Stack, stackFile } from './shape.ts'
import { interpolate, type Variables } from './variables.ts'
import { isExtension } from './words.ts'

export type ReadStack = Readonly<{
  stack: Stack
  /** What is said to people, though all can go on. */
  warnings: string[]
}>

type Source = Readonly<{ path: string; text: string }>

const FAULTS_MAX = 8
/** What no version means, and "3". */
const NEWEST_VERSION = '3.13'
/** More would be no stack file. */
const FILE_OCTETS_MAX = 4 << 20
/** As Docker reads modes: 0440 is octal. */
const OCTAL: ScalarTag = { identify: () => false, default: true, tag: 'tag:yaml.org,2002:int', test: /^0[0-7]+$/,
  resolve: digits => Number.parseInt(digits, 8) }

/** @param paths "-" is the standard input */
export function readStack(paths: readonly string[], variables: Variables): ReadStack {
  const warnings: string[] = []
  const folder = dirname(resolve(paths.find(path => path !== '-') ?? 'stdin'))
  const stacks = paths.map(path => parseStack({ path, text: textOf(path) }, folder, variables, warnings))
  const { version = '3', ...stack } = mergeStacks(stacks)
  return { stack: { ...stack, version: version === '3' ? NEWEST_VERSION : version }, warnings }
}

/** @param folder from which relative paths go */
export function parseStack(source: Source, folder: string, variables: Variables, warnings: string[]): Stack {
  const { path, text } = source
  const lines = new LineCounter()
  const document = parseDocument(text, { merge: true, lineCounter: lines, customTags: tags => [OCTAL, ...tags] })
  const lineAt = (offset: number): string => `${path}:${lines.linePos(offset).line}`
  const [error] = document.errors
  if (error !== undefined) {
    throw new UsageError(`${lineAt(error.pos[0])}: ${error.message.split('\n')[0]!.replace(/ at line \d+.*/, '')}`, { file: path })
  }
  fillVariables(document, variables, lineAt, warnings)
  const value: unknown = document.toJS({ maxAliasCount: 1000 }) ?? {}
  const result = stackFile(folder).safeParse(value)
  if (!result.success) throw faultOf(result.error, document, lineAt, path)
  return withEnvironment(withExtensions(result.data, value as Stack), folder, variables)
}

function textOf(path: string): string {
  try {
    const octets = readFileSync(path === '-' ? 0 : path)
    if (octets.length > FILE_OCTETS_MAX) throw new UsageError(`${path} has more than ${FILE_OCTETS_MAX >> 20} MiB, and is no stack file`)
    return plainText(octets, path)
  } catch (error) {
    const errno = errnoName(error)
    if (errno === null) throw error
    throw new UsageError(errno === 'ENOENT' ? `there is no file ${path}` : storageText('cannot read', path, errno), { file: path })
  }
}

function fillVariables(document: Document, variables: Variables, lineAt: (offset: number) => string, warnings: string[]): void {
  visit(document, { Scalar: (key, node) => {
    if (key === 'key' || typeof node.value !== 'string' || !node.value.includes('$')) return
    const at = lineAt(node.range?.[0] ?? 0)
    try {
      node.value = interpolate(node.value, variables, name =>
        void warnings.push(`${at}: the variable ${name} is not set, and counts as empty`))
    } catch (error) {
      if (!(error instanceof UsageError)) throw error
      throw new UsageError(`${at}: ${error.message}`, error.facts)
    }
  } })
}

/** Docker's normal form has those of the file and of its services. */
function withExtensions(stack: Stack, written: Stack): Stack {
  const extensionsOf = (part: object = {}): object => Object.fromEntries(Object.entries(part).filter(([key]) => isExtension(key)))
  const services = stack.services && Object.fromEntries(Object.entries(stack.services)
    .map(([name, service]) => [name, { ...service, ...extensionsOf(written.services?.[name]) }]))
  return { ...stack, ...extensionsOf(written), ...services && { services } }
}

function faultOf(error: z.ZodError, document: Document, lineAt: (offset: number) => string, file: string): UsageError {
  const faults = error.issues.slice(0, FAULTS_MAX).map(issue => {
    const { message, path } = deepest(issue)
    return `${lineAt(offsetOf(document, path))}: ${path.join('.')}: ${message}`
  })
  return new UsageError([...new Set(faults)].join('\n'), { file })
}

type Issue = z.core.$ZodIssue

/** Where a value may have several forms, the one that it comes nearest to says what is wrong. */
function deepest(issue: Issue): Pick<Issue, 'message' | 'path'> {
  if (issue.code === 'unrecognized_keys') return { message: issue.message, path: [...issue.path, issue.keys[0]!] }
  if (issue.code !== 'invalid_union') return issue
  const inner = issue.errors.flat().map(deepest).toSorted((a, b) => b.path.length - a.path.length)
  const [best] = inner
  const isForm = issue.errors.length > 0 && best !== undefined && best.path.length > 0
  return isForm ? { message: best.message, path: [...issue.path, ...best.path] } : issue
}

/** Of the value, or of what is nearest above it: what a merge key has brought stands elsewhere. */
function offsetOf(document: Document, path: readonly PropertyKey[]): number {
  for (let length = path.length; length >= 0; length -= 1) {
    const node: unknown = length === 0 ? document.contents : document.getIn(path.slice(0, length), true)
    if (isNode(node) && node.range != null && !(isScalar(node) && node.value === null)) return node.range[0]
  }
  return 0
}

/** Of env_file first, then of environment; a name without a value has that of the caller. */
function withEnvironment(stack: Stack, folder: string, variables: Variables): Stack {
  if (stack.services === undefined) return stack
  const services = Object.fromEntries(Object.entries(stack.services).map(([name, service]) => {
    const { env_file: files = [], environment } = service
    if (files.length === 0 && environment === undefined) return [name, service]
    const own = Object.fromEntries(Object.entries(environment ?? {}).map(([key, value]) =>
      [key, value ?? variables[key] ?? null]))
    return [name, { ...service, environment: { ...Object.assign({}, ...files.map(file => environmentIn(resolve(folder, file)))), ...own } }]
  }))
  return { ...stack, services }
}

/** Lines NAME=VALUE; "#" begins a comment. */
function environmentIn(path: string): Record<string, string> {
  return Object.fromEntries(textOf(path).split('\n').map(line => line.trimStart())
    .filter(line => line !== '' && !line.startsWith('#'))
    .map(line => {
      const at = line.indexOf('=')
      return at < 0 ? [line, process.env[line] ?? ''] : [line.slice(0, at), line.slice(at + 1)]
    }))
}
