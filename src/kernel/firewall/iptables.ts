// Reads iptables rules. There are two backends: iptables-nft keeps its rules in nftables, in a form that only it fully
// understands; iptables-legacy has its own tables, which nftables does not see.
import type { Family } from '../../base/ip.ts'
import { isExecutable, readOrEmpty } from '../../base/read-file.ts'
import { readProgram } from '../process/read-program.ts'

export type IptablesKind = `${'iptables' | 'ip6tables'}-${'nft' | 'legacy'}`

const FOLDERS = ['/usr/sbin', '/sbin', '/usr/local/sbin']
const LIMITS = { timeoutMs: 10_000, octetsMax: 32 << 20 }
const NAMES = { 4: '/proc/thread-self/net/ip_tables_names', 6: '/proc/thread-self/net/ip6_tables_names' }

/**
 * The output of iptables-save(8) for the "filter" table, in the calling thread's network namespace; null if the command
 * is missing or cannot list it.
 */
export async function savedFilter(kind: IptablesKind): Promise<string | null> {
  const program = FOLDERS.map(folder => `${folder}/${kind}-save`).find(isExecutable)
  if (program === undefined) return null
  const text = await readProgram([program, '-t', 'filter'], LIMITS)
  return text.includes('\nCOMMIT') ? text : null
}

/** Whether iptables-legacy has a "filter" table here. Listing its rules would create one. */
export function hasLegacyFilter(family: Family): boolean {
  return readOrEmpty(NAMES[family]).split('\n').includes('filter')
}
