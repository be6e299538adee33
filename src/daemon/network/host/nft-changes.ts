// The part of a transaction that differs from the previous one. The cost of nft grows faster than the number of rules,
// so a large table cannot be rewritten for every change. Pure.
import type { NftCommand } from '../../../kernel/firewall/nft.ts'
import type { NftTable } from './nft-rules.ts'

/** The commands that create each chain and its rules, as JSON. Those for the table and its sets are under "". */
export type ChainTexts = ReadonlyMap<string, string>

function chainOf({ add }: NftCommand): string {
  const { chain, rule } = (add ?? {}) as { chain?: { name: string }; rule?: { chain: string } }
  return chain?.name ?? rule?.chain ?? ''
}

export function chainTexts(commands: readonly NftCommand[]): ChainTexts {
  return new Map(Array.from(Map.groupBy(commands, chainOf), ([name, own]) => [name, JSON.stringify(own)]))
}

/**
 * Has the effect of `commands` on a table that is as `before` left it.
 * @param commands they start with table.flush(), so chains that are no longer used stay, without rules
 */
export function changedChains(table: NftTable, commands: readonly NftCommand[], before: ChainTexts,
  after: ChainTexts): NftCommand[] {
  const changed = new Set(
    [...before.keys(), ...after.keys()].filter(name => name !== '' && before.get(name) !== after.get(name)),
  )
  return commands.flatMap(command => {
    if (command['flush'] === undefined) return chainOf(command) === '' || changed.has(chainOf(command)) ? command : []
    return [...changed].filter(name => before.has(name))
      .map(name => ({ flush: { chain: { family: table.family, table: table.name, name } } }))
  })
}
