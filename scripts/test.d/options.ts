// The command line of scripts/test, which has the help text.
import { parseArgs } from 'node:util'
import { UsageError } from '../../src/base/errors.ts'
import { ROOT } from './program.ts'

const SCOPES = ['ci', 'release', 'soak', 'full', 'full-only'] as const
const STAGES = ['types', 'unit', 'native', 'package'] as const
const SWITCHES = [...SCOPES, ...STAGES, 'changed', 'resume', 'list', 'coverage', 'save-costs', 'save-passes'] as const
const VALUED = ['since', 'shard', 'repeat', 'kernel'] as const
const REPEAT_MAX = 10_000
const SHARDS_MAX = 100
const SHARDS_DEFAULT = 8

type Name = typeof SWITCHES[number] | typeof VALUED[number]
export type Stage = typeof STAGES[number]
export type Options = Readonly<{
  scope: typeof SCOPES[number] | 'gate'
  /** Empty: all. */
  stages: readonly Stage[]
  filters: readonly string[]
  /** `number` counts from 1. */
  shard: Readonly<{ number: number; count: number }> | null
  repeat: number
  kernel: string | null
  resumes: boolean
  listsOnly: boolean
  hasCoverage: boolean
  /** About obsolete options, for stderr. */
  notes: readonly string[]
}>

/** Released options that are still accepted. */
const OBSOLETE: Readonly<Partial<Record<Name, string>>> = {
  'changed': 'is now --ci, which runs the same tests for every change',
  'since': 'has no effect: changes do not select tests',
  'save-costs': 'has no effect: the time of each file is in results.json, beside the logs',
  'save-passes': 'has no effect: --resume uses the passes of this checkout',
}
/** The first option of a row needs one of the others. */
const NEEDS: readonly (readonly [Name, ...Name[]])[] = [
  ['shard', 'ci', 'release', 'soak'],
  ['resume', 'release'],
]
/** At most one option of each row. A run in a guest or with coverage is no proof for a release. */
const EXCLUSIVE: readonly (readonly Name[])[] = [
  SCOPES,
  ['kernel', 'coverage', 'release'],
  ['resume', 'repeat'],
  ...STAGES.map(stage => ['release', stage] as const),
  ...(['types', 'unit', 'package'] as const).map(stage => ['kernel', stage] as const),
]

function countOf(option: string, text: string, max: number): number {
  if (/^[1-9]\d*$/.test(text) && Number(text) <= max) return Number(text)
  throw new UsageError(`--${option}: "${text}" is not a number from 1 to ${max}`)
}

function shardOf(text: string): Options['shard'] {
  const [, number = '', total] = /^([^/]*)(?:\/(.*))?$/s.exec(text)!
  const count = total === undefined ? SHARDS_DEFAULT : countOf('shard', total, SHARDS_MAX)
  return { number: countOf('shard', number, count), count }
}

export function optionsOf(args: readonly string[]): Options {
  const { positionals, tokens } = parseArgs({
    args: [...args],
    options: Object.fromEntries(VALUED.map(name => [name, { type: 'string' }])),
    strict: false,
    tokens: true,
  })
  const given = new Map<Name, string>()
  for (const token of tokens) {
    if (token.kind !== 'option') continue
    const name = [...SWITCHES, ...VALUED].find(one => one === token.name)
    if (name === undefined) throw new UsageError(`unknown option "${token.rawName}"`)
    const needsValue = VALUED.some(one => one === name)
    if (!needsValue && token.value !== undefined) throw new UsageError(`--${name} takes no value`)
    if (needsValue && /^(-|$)/.test(token.value ?? '')) throw new UsageError(`--${name} needs a value`)
    if (needsValue && given.has(name)) throw new UsageError(`--${name} is given twice`)
    given.set(name, token.value ?? '')
  }
  if (given.has('changed')) given.set('ci', '')
  for (const [name, ...needed] of NEEDS) {
    if (!given.has(name) || needed.some(one => given.has(one))) continue
    throw new UsageError(`--${name} needs ${needed.map(one => `--${one}`).join(' or ')}`)
  }
  for (const row of EXCLUSIVE) {
    const [one, other] = row.filter(name => given.has(name))
    if (other !== undefined) throw new UsageError(`--${one} and --${other} cannot be combined`)
  }
  const filters = positionals.map(word => word.replace(`${ROOT}/`, '').replace(/^\.\//, ''))
  if (filters.includes('')) throw new UsageError('a FILE is empty, which would match every test')
  if (positionals.length > 0 && given.has('shard'))
    throw new UsageError(`--shard selects the files itself; remove it or "${positionals[0]}"`)
  return {
    scope: SCOPES.find(name => given.has(name)) ?? 'gate',
    stages: STAGES.filter(name => given.has(name)),
    filters,
    shard: given.has('shard') ? shardOf(given.get('shard')!) : null,
    repeat: countOf('repeat', given.get('repeat') ?? '1', REPEAT_MAX),
    kernel: given.get('kernel') ?? null,
    resumes: given.has('resume'),
    listsOnly: given.has('list'),
    hasCoverage: given.has('coverage'),
    notes: [...given.keys()].filter(name => name in OBSOLETE).map(name => `--${name} ${OBSOLETE[name]}`),
  }
}
