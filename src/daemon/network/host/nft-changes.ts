// The part of a transaction that differs from the previous one. The cost of nft grows faster than the number of rules,
// so a large table cannot be rewritten for every change.
import { hash } from 'node:crypto'
import { nextTurn } from '../../../base/next-turn.ts'
import type { NftCommand } from '../../../kernel/firewall/nft.ts'
import type { NftTable } from './nft-rules.ts'

/** Of the commands, by partOf(). */
export type ChainDigests = ReadonlyMap<string, string>

type Subject = Partial<Record<'chain' | 'set' | 'element', { name: string }> & { rule: { chain: string } }>

const TABLE = '@'
const DIGESTS_PER_TURN = 256

/** The name of a chain, "@" and the name of a set, or TABLE. */
function partOf({ add, flush }: NftCommand): string {
  const { chain, element, rule, set } = (add ?? flush ?? {}) as Subject
  return rule?.chain ?? chain?.name ?? `@${(set ?? element)?.name ?? ''}`
}

/** By its first command. Most parts of a transaction are the same objects as in the previous one. */
const hashed = new WeakMap<NftCommand, Readonly<{ commands: readonly NftCommand[]; digest: string }>>()

function digestOf(commands: readonly NftCommand[]): string {
  const known = hashed.get(commands[0]!)
  if (known?.commands.length === commands.length && known.commands.every((one, n) => one === commands[n]))
    return known.digest
  const digest = hash('sha256', JSON.stringify(commands), 'base64')
  hashed.set(commands[0]!, { commands, digest })
  return digest
}

/** Does the slow part of chainDigests() for new chains, over several turns of the event loop. */
export async function prepareDigests(commands: readonly NftCommand[]): Promise<void> {
  const parts = [...Map.groupBy(commands, partOf).values()].filter(own => !hashed.has(own[0]!))
  for (const [n, own] of parts.entries()) {
    if ((n + 1) % DIGESTS_PER_TURN === 0) await nextTurn()
    digestOf(own)
  }
}

export function chainDigests(commands: readonly NftCommand[]): ChainDigests {
  return new Map(Array.from(Map.groupBy(commands, partOf), ([name, own]) => [name, digestOf(own)]))
}

/**
 * Has the effect of `commands` on a table that is as `before` left it.
 * @param commands they start with table.flush(), so chains that are no longer used stay, without rules
 */
export function changedChains(table: NftTable, commands: readonly NftCommand[], before: ChainDigests,
  after: ChainDigests): NftCommand[] {
  const changed = new Set([...before.keys(), ...after.keys()].filter(name => before.get(name) !== after.get(name)))
  changed.delete(TABLE)
  return [
    commands[0]!,
    ...[...changed].filter(name => before.has(name) && !name.startsWith('@'))
      .map(name => ({ flush: { chain: { family: table.family, table: table.name, name } } })),
    ...commands.filter(command => changed.has(partOf(command))),
  ]
}
