// Why this node cannot serve published ports, for the command that publishes one. Other nodes may still serve it.
import { absenceOfModule, absenceOfProgram, absenceText } from '../../../base/requirements.ts'
import { hasNft } from '../../../kernel/firewall/nft.ts'
import type { Needs } from '../parts.ts'

export function portWarnings({ config, modules }: Needs<'config' | 'modules'>): string[] {
  if (!hasNft()) return [`on ${config.node.name}, ${absenceText(absenceOfProgram('nft')!)}`]
  if (modules.missing.has('nftables')) return [`on ${config.node.name}, ${absenceText(absenceOfModule('nftables'))}`]
  return []
}
