// Prints the manual page, tapmesh(1), in the language of man(7): all of it comes from the help of
// the commands, so that it cannot say anything else.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Command } from 'commander'
import { EXIT_FAILED, EXIT_NOT_STARTED, EXIT_SIGNAL_BASE, EXIT_USAGE } from '../../src/api/cli/failure.ts'
import { makeWholeProgram } from '../../src/api/cli/program.ts'
import { DEFAULT_CONFIG_PATH } from '../../src/daemon/common/config.ts'

const MANIFEST = join(import.meta.dirname, '..', '..', 'package.json')
const { version } = JSON.parse(readFileSync(MANIFEST, 'utf8')) as { version: string }
const FILES: readonly (readonly [path: string, what: string])[] = [
  [DEFAULT_CONFIG_PATH, 'Daemon configuration.'],
  ['/run/tapmesh/tapmesh.sock', 'Unix socket of the daemon API.'],
  ['/var/lib/tapmesh', "Persistent state: networks, tasks and their logs, volumes, the node's identity and the cluster "
    + 'tables.'],
]
const EXIT_CODES: readonly (readonly [code: string, meaning: string])[] = [
  ['0', 'Success.'],
  [`${EXIT_FAILED}`, 'The command failed, or doctor found a problem.'],
  [`${EXIT_USAGE}`, 'Invalid usage.'],
  [`${EXIT_NOT_STARTED}`, 'run could not start the task.'],
  [`${EXIT_SIGNAL_BASE}+N`, 'The program started by run or exec was killed by signal N. Otherwise run and exec exit '
    + "with the program's exit code."],
]

/** What is not to be read as a request of man(7), and is to be printed as it stands. */
function plain(text: string): string {
  return text.replaceAll('\\', '\\e').replaceAll('-', '\\-').replaceAll("'", '\\(aq')
    .replace(/^\./gm, '\\&.')
}

function leavesOf(command: Command): Command[] {
  return command.commands.length === 0 ? [command] : command.commands.flatMap(leavesOf)
}

function nameOf(command: Command): string {
  return command.parent === null ? command.name() : `${nameOf(command.parent)} ${command.name()}`
}

/** What stands below the options in its help, mostly examples. */
function restOfHelp(command: Command): string {
  let help = ''
  command.configureOutput({ writeOut: text => { help += text } })
  command.outputHelp()
  return help.slice(command.helpInformation().length).trim()
}

function sectionOf(command: Command): string[] {
  const help = command.createHelp()
  const lines = [`.SS "${plain(help.commandUsage(command))}"`, plain(command.description())]
  const terms = [
    ...help.visibleArguments(command).map(one =>
      [help.argumentTerm(one), help.argumentDescription(one)]),
    ...help.visibleOptions(command).map(one =>
      [help.optionTerm(one), help.optionDescription(one)]),
  ]
  for (const [term = '', text = ''] of terms) lines.push('.TP', `.B ${plain(term)}`, plain(text))
  const rest = restOfHelp(command)
  if (rest !== '') lines.push('.PP', '.nf', plain(rest), '.fi')
  return lines
}

const program = await makeWholeProgram()
const commands = leavesOf(program)
console.log([
  `.TH TAPMESH 1 "" "tapmesh ${version}" "User Commands"`,
  '.SH NAME',
  'tapmesh \\- userspace VXLAN overlay network with Docker Swarm\\-style services',
  '.SH SYNOPSIS',
  '.B tapmesh',
  '.I COMMAND',
  '[option ...] [argument ...]',
  '.SH DESCRIPTION',
  plain(program.description()),
  '.SH OPTIONS',
  ...sectionOf(program).slice(2),
  '.SH COMMANDS',
  ...[...Map.groupBy(program.commands, command => command.helpGroup())].flatMap(([heading, members]) => [
    `.SS "${plain(heading.replace(/:$/, ''))}"`,
    ...members.flatMap(leavesOf).flatMap(command => ['.TP', `.B ${plain(nameOf(command))}`, plain(command.summary())]),
  ]),
  '.SH COMMAND REFERENCE',
  ...commands.flatMap(sectionOf),
  '.SH EXIT STATUS',
  ...EXIT_CODES.flatMap(([code, meaning]) => ['.TP', `.B ${code}`, plain(meaning)]),
  '.SH ENVIRONMENT',
  '.TP',
  '.B TAPMESH_SOCKET',
  plain('Path of the daemon socket, unless --socket is specified.'),
  '.SH FILES',
  ...FILES.flatMap(([path, what]) => ['.TP', `.I ${plain(path)}`, plain(what)]),
].join('\n'))
