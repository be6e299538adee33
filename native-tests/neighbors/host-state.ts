// The network configuration of a host, as lines that can be compared.
import type { Lab } from '../harness/lab.ts'
import { until } from '../harness/wait.ts'

const COMMANDS = {
  links: 'ip -oneline -details link',
  addresses: 'ip -oneline address',
  rules: 'ip -4 rule; ip -6 rule',
  routes: 'ip -4 route show table all; ip -6 route show table all',
  // One is a counter, and the kernel generates the others when they are first needed.
  sysctls: String.raw`sysctl --all --pattern '^net\.' | grep -vE 'nf_conntrack_count|fastopen_key|rss_key'`,
  ruleset: 'nft --stateless list ruleset',
} as const

export type HostState = Readonly<Record<keyof typeof COMMANDS, readonly string[]>>

export async function hostState(lab: Lab, node: string): Promise<HostState> {
  await until(`${node} has no tentative address`,
    async () => await lab.out(node, 'ip', '-6', 'address', 'show', 'tentative') === '')
  const parts = await Promise.all(
    Object.entries(COMMANDS).map(async (
      [name, command],
    ) => [name, (await lab.sh(node, command)).split('\n').filter(line => line !== '')]),
  )
  return Object.fromEntries(parts) as HostState
}

/** The lines that are gone ("-") and new ("+"). */
export function changesBetween(before: HostState, after: HostState): string[] {
  return (Object.keys(COMMANDS) as (keyof HostState)[]).flatMap(part => [
    ...before[part].filter(line => !after[part].includes(line)).map(line => `- ${part}: ${line}`),
    ...after[part].filter(line => !before[part].includes(line)).map(line => `+ ${part}: ${line}`),
  ])
}
