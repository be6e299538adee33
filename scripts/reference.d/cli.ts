// docs/reference/cli.md, from the help of the commands.
import type { Command } from 'commander'
import { makeWholeProgram } from '../../src/api/cli/program.ts'
import { DEFAULT_SOCKET_PATH } from '../../src/api/client.ts'
import { code, codeBlock, escaped, page, table } from './markdown.ts'

export const EXIT_CODES = [
  ['0', 'Success.'],
  ['1', 'The command failed, and stderr has the cause. `doctor`: it found a problem.'],
  ['2', 'Usage error.'],
  ['125', '`run`: the command could not be started.'],
  ['126', '`exec`: the command cannot be executed.'],
  ['127', '`exec`: the command or its working directory was not found.'],
  ['128 + N', '`run`, `exec`: the command was killed by signal N.'],
  ['other', "`run`, `exec`: the command's exit code."],
]

export function nameOf(command: Command): string {
  return command.parent === null ? command.name() : `${nameOf(command.parent)} ${command.name()}`
}

export function childrenOf(command: Command): Command[] {
  return command.createHelp().visibleCommands(command)
}

function indexOf(commands: readonly Command[]): string {
  return table(['Command', 'Description'], commands.map(command =>
    [`[${code(command.name())}](#${nameOf(command).replaceAll(' ', '-')})`, command.summary()]))
}

/** The text that follows the options, such as examples. */
export function helpAfterOptions(command: Command): string {
  let help = ''
  command.configureOutput({ writeOut: text => { help += text } })
  command.outputHelp()
  return help.slice(command.helpInformation().length).trim()
}

function helpBlock(command: Command): string {
  const text = helpAfterOptions(command)
  return text === '' ? '' : codeBlock(text)
}

/** Options of every command appear once, with those of the program. */
export function parametersOf(command: Command, common: readonly string[]): string[][] {
  const help = command.createHelp()
  return [
    ...help.visibleArguments(command).map(one => [help.argumentTerm(one), help.argumentDescription(one)]),
    ...help.visibleOptions(command).filter(({ flags }) => !common.includes(flags))
      .map(one => [help.optionTerm(one), help.optionDescription(one)]),
  ]
}

function parameterTable(command: Command, common: readonly string[]): string {
  const rows = parametersOf(command, common).map(([term, text]) => [code(term!), text!])
  return rows.length === 0 ? '' : table(['Argument or option', 'Description'], rows)
}

function sectionOf(command: Command, common: readonly string[]): string[] {
  const children = childrenOf(command)
  const aliases = command.aliases().map(code).join(', ')
  return [
    `${command.parent?.parent === null ? '##' : '###'} ${nameOf(command)}`,
    escaped(command.description()),
    children.length === 0 ? codeBlock(command.createHelp().commandUsage(command)) : indexOf(children),
    aliases === '' ? '' : `Aliases: ${aliases}`,
    parameterTable(command, common),
    helpBlock(command),
    ...children.flatMap(child => sectionOf(child, common)),
  ]
}

export async function cliPage(): Promise<string> {
  const program = await makeWholeProgram()
  const commands = childrenOf(program)
  const common = program.createHelp().visibleOptions(program).map(({ flags }) => flags)
  return page('Commands', 'the help in src/api/cli/', [
    'Commands connect to the local daemon through the Unix socket given by `--socket` or `TAPMESH_SOCKET`, by default\n'
      + `${code(DEFAULT_SOCKET_PATH)}.`,
    ...[...Map.groupBy(commands, command => command.helpGroup() || 'Commands:')]
      .flatMap(([group, members]) => [`## ${group.replace(/:$/, '')}`, indexOf(members)]),
    '## Global options',
    parameterTable(program, []),
    helpBlock(program),
    '## Exit codes',
    table(['Code', 'Meaning'], EXIT_CODES),
    ...commands.toSorted((one, other) => one.name() < other.name() ? -1 : 1)
      .flatMap(command => sectionOf(command, common)),
  ])
}
