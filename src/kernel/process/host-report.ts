// The host's part of `tapmesh report`, which needs no daemon: versions, devices, routes, the firewall, and the daemon's
// log from before its last start.
import { arch, availableParallelism, freemem, release, totalmem, uptime } from 'node:os'
import { readOrEmpty } from '../../base/read-file.ts'
import { redactLines } from '../../base/redact.ts'
import { cut, type ReportFiles } from '../../base/report-archive.ts'
import { octetsText } from '../../base/text.ts'
import { readProgram } from './read-program.ts'

/** With this limit, all files of a node fit into one response to another node. */
export const FILE_LETTERS_MAX = 196_608
const COMMAND_LIMITS = { timeoutMs: 3000, octetsMax: 16 << 20 } as const

/** These commands only read, and none prints keys or the command lines of programs. */
const COMMANDS: Readonly<Record<string, readonly string[]>> = {
  'kernel.txt': ['uname', '-a'],
  'devices.txt': ['ip', '-s', 'link'],
  'addresses.txt': ['ip', 'address'],
  'routes.txt': ['ip', 'route', 'show', 'table', 'all'],
  'rules.txt': ['ip', 'rule'],
  'neighbours.txt': ['ip', 'neighbour'],
  'namespaces.txt': ['ip', 'netns'],
  'sockets.txt': ['ss', '-lntu'],
  'firewall.txt': ['nft', 'list', 'ruleset'],
}
/** The daemon's own stdout in the journal, and systemd's messages about it; nothing from tasks. */
const JOURNAL = ['journalctl', '--no-pager', '-o', 'short-iso', '-n', '500', '_SYSTEMD_UNIT=tapmesh.service',
  '_TRANSPORT=stdout', 'SYSLOG_IDENTIFIER=tapmesh', '+', 'UNIT=tapmesh.service']
const SETTINGS = ['net/ipv4/ip_forward', 'net/ipv4/conf/all/rp_filter', 'net/core/rmem_max', 'net/core/wmem_max',
  'net/netfilter/nf_conntrack_count', 'net/netfilter/nf_conntrack_max']

/** @param version of tapmesh */
export async function hostFiles(version: string): Promise<ReportFiles> {
  const said = await Promise.all(Object.entries(COMMANDS).map(async ([name, command]) =>
    [name, cut(await outputOf(command), FILE_LETTERS_MAX)] as const))
  const journal = redactLines(await outputOf(JOURNAL))
  return { 'host.txt': hostText(version), ...Object.fromEntries(said), 'journal.txt': cut(journal, FILE_LETTERS_MAX, true) }
}

function hostText(version: string): string {
  return [
    `tapmesh ${version}`, `Node ${process.version}`, `Linux ${release()} ${arch()}`,
    ...readOrEmpty('/etc/os-release').split('\n').filter(line => line.startsWith('PRETTY_NAME=')),
    `${availableParallelism()} CPUs, ${octetsText(freemem())} of ${octetsText(totalmem())} free, `
      + `up ${Math.round(uptime())} s`,
    ...SETTINGS.map(name => `${name.replaceAll('/', '.')} = ${readOrEmpty(`/proc/sys/${name}`).trim() || 'none'}`), '',
  ].join('\n')
}

async function outputOf(command: readonly string[]): Promise<string> {
  try {
    return await readProgram(command, COMMAND_LIMITS) || `${command.join(' ')}: no output, or not installed\n`
  } catch (error) {
    return `${String(error)}\n`
  }
}
