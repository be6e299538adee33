// Extracts the commands from docs/how-to/firewall-and-mtu.md, and runs them on a node.
import type { Test } from 'tap'
import type { Lab } from '../harness/lab.ts'
import { partOf, runPage } from '../harness/pages.ts'

const path = 'docs/how-to/firewall-and-mtu.md'
/** The heading that follows each section. */
const NEXT = {
  'Open the cluster ports': 'Open published ports',
  'Allow egress': "Apply doctor's fix",
  'ufw': 'firewalld',
  'firewalld': 'Docker',
  'Docker': 'nftables and iptables',
  'nftables and iptables': 'Set the MTU',
  'Set the MTU': undefined,
}
type Section = keyof typeof NEXT

const textOf = (from: Section): string => partOf({ path, from, until: NEXT[from] }).join('\n')

/** The commands in the shell block of a section that call `program`. A loop or a continued line is one command. */
export function commandsOf(section: Section, program: string): string {
  const [, block = ''] = /^```sh\n([^]*?)\n```/m.exec(textOf(section)) ?? []
  const commands = block.split(/\n(?! |done)/).filter(text => !text.startsWith('#') && text.includes(`${program} `))
  if (commands.length === 0) throw new Error(`"${section}" in ${path} has no command for ${program}`)
  return commands.join('\n')
}

/** Checks that doctor on the first node prints what the section shows, and runs the fixes that it shows. */
export async function applyShownFixes(t: Test, lab: Lab, from: 'ufw' | 'firewalld' | 'Docker'): Promise<void> {
  await runPage(t, lab, { path, from, until: NEXT[from], retried: /^tapmesh doctor$/,
    varying: [[/of \d+ checks/g, 'of N checks']] })
  const [, block = ''] = /^```\n([^]*?)\n```/m.exec(textOf(from)) ?? []
  // Lab hosts have no systemd.
  const fixes = block.split('\n').filter(line => line.startsWith('  ') && !line.startsWith('  systemctl '))
  await lab.sh(lab.nodes[0]!, fixes.join('\n'))
}
