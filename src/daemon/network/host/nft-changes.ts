// The part of a transaction that differs from the previous one. The cost of nft grows faster than the number of rules,
// so a large table cannot be rewritten for every change. Pure.
import type { NftCommand } from '../../../kernel/firewall/nft.ts'
import type { NftTable } from './nft-rules.ts'

/** The commands as JSON, by partOf(). */
export type ChainTexts = ReadonlyMap<string, string>

type Subject = Partial<Record<'chain' | 'set' | 'element', { name: string }> & { rule: { chain: string } }>

const TABLE = '@'

/** The name of a chain, "@" and the name of a set, or TABLE. */
function partOf({ add, flush }: NftCommand): string {
  const { chain, element, rule, set } = (add ?? flush ?? {}) as Subject
  return rule?.chain ?? chain?.name ?? `@${(set ?? element)?.name ?? ''}`
}

const texts = new WeakMap<readonly NftCommand[], ChainTexts>()

export function chainTexts(commands: readonly NftCommand[]): ChainTexts {
  if (!texts.has(commands)) {
    texts.set(commands,
      new Map(Array.from(Map.groupBy(commands, partOf), ([name, own]) => [name, JSON.stringify(own)])))
  }
  return texts.get(commands)!
}

/**
 * Has the effect of `commands` on a table that is as `before` left it.
 * @param commands they start with table.flush(), so chains that are no longer used stay, without rules
 */
export function changedChains(table: NftTable, commands: readonly NftCommand[], before: ChainTexts,
  after: ChainTexts): NftCommand[] {
  const changed = new Set([...before.keys(), ...after.keys()].filter(name => before.get(name) !== after.get(name)))
  changed.delete(TABLE)
  return [
    commands[0]!,
    ...[...changed].filter(name => before.has(name) && !name.startsWith('@'))
      .map(name => ({ flush: { chain: { family: table.family, table: table.name, name } } })),
    ...commands.filter(command => changed.has(partOf(command))),
  ]
}
