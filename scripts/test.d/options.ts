// The command line of scripts/test, which has the help text.
import { parseArgs } from 'node:util'
import { UsageError } from '../../src/base/errors.ts'
import { ROOT } from './program.ts'

const TIERS = ['changed', 'release', 'full', 'full-only'] as const
const STAGES = ['types', 'unit', 'native', 'package'] as const
const SWITCHES = [...TIERS, ...STAGES, 'resume', 'list', 'coverage', 'save-costs', 'save-passes'] as const
const VALUED = ['since', 'shard', 'repeat', 'kernel'] as const
const REPEAT_MAX = 10_000
const SHARDS_MAX = 100

type Name = typeof SWITCHES[number] | typeof VALUED[number]
export type Stage = typeof STAGES[number]
export type Options = Readonly<{
  tier: typeof TIERS[number] | 'gate'
  /** Empty: all. */
  stages: readonly Stage[]
  filters: readonly string[]
  since: string | null
  /** `number` counts from 1. Without `count`, there are as few shards as the budget allows. */
  shard: Readonly<{ number: number; count: number | null }> | null
  repeat: number
  kernel: string | null
  resumes: boolean
  listsOnly: boolean
  hasCoverage: boolean
  savesCosts: boolean
  savesPasses: boolean
}>

/** The first option of a row needs one of the others. */
const NEEDS: readonly (readonly [Name, ...Name[]])[] = [
  ['since', 'changed', 'resume'],
  ['shard', 'release'],
  ['resume', 'release'],
  ['save-passes', 'release'],
]
/** At most one option of each row. Guests and coverage would distort costs, and are no proof for a release. */
const EXCLUSIVE: readonly (readonly Name[])[] = [
  TIERS,
  ['kernel', 'coverage', 'save-costs'],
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
  const count = total === undefined ? null : countOf('shard', total, SHARDS_MAX)
  return { number: countOf('shard', number, count ?? SHARDS_MAX), count }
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
  for (const [name, ...needed] of NEEDS) {
    if (!given.has(name) || needed.some(one => given.has(one))) continue
    throw new UsageError(`--${name} needs ${needed.map(one => `--${one}`).join(' or ')}`)
  }
  for (const row of EXCLUSIVE) {
    const [one, other] = row.filter(name => given.has(name))
    if (other !== undefined) throw new UsageError(`--${one} and --${other} cannot be combined`)
  }
  if (positionals.includes('')) throw new UsageError('a FILE is empty, which would match every test')
  const tier = TIERS.find(name => given.has(name)) ?? 'gate'
  if (positionals.length > 0 && (tier === 'changed' || given.has('shard'))) {
    throw new UsageError(
      `--${given.has('shard') ? 'shard' : tier} selects the files itself; remove it or "${positionals[0]}"`,
    )
  }
  return {
    tier,
    stages: STAGES.filter(name => given.has(name)),
    filters: positionals.map(word => word.replace(`${ROOT}/`, '').replace(/^\.\//, '')),
    since: given.get('since') ?? null,
    shard: given.has('shard') ? shardOf(given.get('shard')!) : null,
    repeat: countOf('repeat', given.get('repeat') ?? '1', REPEAT_MAX),
    kernel: given.get('kernel') ?? null,
    resumes: given.has('resume'),
    listsOnly: given.has('list'),
    hasCoverage: given.has('coverage'),
    savesCosts: given.has('save-costs'),
    savesPasses: given.has('save-passes'),
  }
}
