// Rules of iptables, only read. There are two kinds: one keeps its rules in nftables, in words that
// only it understands in full; the older one has tables of its own, of which nftables knows nothing.
import type { Family } from '../../base/ip.ts'
import { isExecutable, readOrEmpty } from '../../base/read-file.ts'
import { readProgram } from '../process/read-program.ts'

export type IptablesKind = `${'iptables' | 'ip6tables'}-${'nft' | 'legacy'}`

const FOLDERS = ['/usr/sbin', '/sbin', '/usr/local/sbin']
const LIMITS = { timeoutMs: 10_000, octetsMax: 32 << 20 }
const NAMES = { 4: '/proc/thread-self/net/ip_tables_names', 6: '/proc/thread-self/net/ip6_tables_names' }

/**
 * What iptables-save(8) prints of the table "filter", in the network namespace of the calling
 * thread; null when there is no such command, or it cannot tell.
 */
export async function savedFilter(kind: IptablesKind): Promise<string | null> {
  const program = FOLDERS.map(folder => `${folder}/${kind}-save`).find(isExecutable)
  if (program === undefined) return null
  const text = await readProgram([program, '-t', 'filter'], LIMITS)
  return text.includes('\nCOMMIT') ? text : null
}

/** Whether the older kind has a table "filter" here; asking for its rules would make one. */
export function hasLegacyFilter(family: Family): boolean {
  return readOrEmpty(NAMES[family]).split('\n').includes('filter')
}
