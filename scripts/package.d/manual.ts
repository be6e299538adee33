// `manual.ts DIRECTORY` writes the man pages below it: tapmesh(1), a page for each command or group of commands, and
// tapmesh.yaml(5). They come from the help of the commands and from the schema of the configuration file.
import type { Command } from 'commander'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { makeWholeProgram } from '../../src/api/cli/program.ts'
import { DEFAULT_SOCKET_PATH } from '../../src/api/client.ts'
import { ownManifest } from '../../src/base/version.ts'
import { SETTINGS } from '../../src/daemon/common/config-schema.ts'
import { DEFAULT_CONFIG_PATH } from '../../src/daemon/common/config.ts'
import { childrenOf, EXIT_CODES, helpAfterOptions, nameOf, parametersOf } from '../reference.d/cli.ts'
import { SETTINGS_TEXT, settingRow } from '../reference.d/settings.ts'

const DESCRIPTION = [
  'tapmesh connects containers and plain processes on several hosts through VXLAN overlay networks, and runs them as '
  + 'services with DNS names, virtual IPs and published ports. Its commands follow those of Docker Swarm, and it needs '
  + 'no Docker daemon.',
  'Each host, or node, runs `tapmesh daemon`, usually as `tapmesh.service`. The other commands send requests to the '
  + 'local daemon. `tapmesh init` creates a cluster, and `tapmesh join` adds a node to it. A task is one container or '
  + 'process: `tapmesh run` starts one on this node, and `tapmesh service create` keeps several running across the '
  + 'cluster. If something does not work, run `tapmesh doctor`.',
  'Each command below has its own page, such as `man tapmesh-service`.',
]
const FILES = [
  [DEFAULT_CONFIG_PATH, 'Daemon configuration.'],
  [DEFAULT_SOCKET_PATH, 'Unix socket of the daemon API.'],
  [
    '/var/lib/tapmesh',
    "Persistent state: networks, tasks and their logs, volumes, the node's identity and the cluster tables.",
  ],
]
const GUIDES = 'The tutorial and the guides are in `/usr/share/doc/tapmesh/docs`, or in `docs` of the npm package.'

/** Escapes what man(7) would read as a request or print as another character. */
function literal(text: string): string {
  return text.replaceAll('\\', '\\e').replaceAll('-', '\\-').replaceAll("'", '\\(aq').replaceAll('"', '\\(dq')
    .replaceAll('`', '\\(ga').replaceAll('…', '...').replace(/^\./gm, '\\&.')
    .replace(/\P{ASCII}/gu, letter => `\\[u${letter.codePointAt(0)!.toString(16).toUpperCase().padStart(4, '0')}]`)
}

/** Code spans become bold. */
function prose(text: string): string {
  return literal(text).replace(/\\\(ga(.+?)\\\(ga/gs, '\\fB$1\\fR')
}

function paragraphs(texts: readonly string[]): string[] {
  return texts.flatMap(text => ['.PP', prose(text)])
}

function definitions(rows: readonly (readonly string[])[]): string[] {
  return rows.flatMap(([term, text]) => ['.TP', `\\fB${literal(term!)}\\fR`, prose(text!)])
}

function verbatim(text: string): string[] {
  return text === '' ? [] : ['.PP', '.nf', literal(text), '.fi']
}

/** @param sections by heading; empty ones are omitted */
function page(name: string, number: number, summary: string, sections: Record<string, string[]>): string {
  // Lintian and mandoc want a date. scripts/package sets the variable, so that a build is reproducible.
  const date = new Date(Number(process.env['SOURCE_DATE_EPOCH'] ?? Date.now() / 1000) * 1000).toISOString().slice(0, 10)
  return [
    `.TH ${name.toUpperCase()} ${number} ${date} "tapmesh ${ownManifest().version}" "tapmesh Manual"`,
    '.nh',
    '.ad l',
    '.SH NAME',
    `${literal(name)} \\- ${literal(summary)}`,
    ...Object.entries(sections).filter(([, lines]) => lines.length > 0)
      .flatMap(([heading, lines]) => [`.SH ${heading}`, ...lines.slice(lines[0] === '.PP' ? 1 : 0)]),
    '',
  ].join('\n')
}

/** @param pages such as "tapmesh(1)" */
function seeAlso(...pages: string[]): string[] {
  return [pages.map(one => literal(one).replace(/^[^(]+/, '\\fB$&\\fR')).join(', '), ...paragraphs([GUIDES])]
}

function usageOf(command: Command): string {
  return `\\fB${literal(command.createHelp().commandUsage(command))}\\fR`
}

function mainPage(program: Command): string {
  const groups = Map.groupBy(childrenOf(program), command => command.helpGroup())
  return page('tapmesh', 1, 'userspace VXLAN overlay network with Docker Swarm-style services', {
    'SYNOPSIS': [usageOf(program)],
    'DESCRIPTION': paragraphs(DESCRIPTION),
    'OPTIONS': [...definitions(parametersOf(program, [])), ...verbatim(helpAfterOptions(program))],
    'COMMANDS': [...groups].flatMap(([heading, members]) => [
      `.SS ${literal(heading.replace(/:$/, ''))}`,
      ...definitions(members.map(command => [`tapmesh-${command.name()}(1)`, command.summary()])),
    ]),
    'EXIT STATUS': definitions(EXIT_CODES),
    'ENVIRONMENT': definitions([['TAPMESH_SOCKET', 'Path of the daemon socket, unless `--socket` is specified.']]),
    'FILES': definitions(FILES),
    'SEE ALSO': seeAlso('tapmesh.yaml(5)', 'tapmesh-daemon(1)', 'systemctl(1)'),
  })
}

function leavesOf(command: Command): Command[] {
  const children = childrenOf(command)
  return children.length === 0 ? [command] : children.flatMap(leavesOf)
}

/** @param common the flags of the options that tapmesh(1) describes */
function commandPage(command: Command, common: readonly string[]): string {
  const details = (one: Command) => [...definitions(parametersOf(one, common)), ...verbatim(helpAfterOptions(one))]
  const leaves = leavesOf(command)
  const summary = command.summary() || command.description()
  return page(`tapmesh-${command.name()}`, 1, summary.replace(/\.$/, ''), {
    'SYNOPSIS': [leaves.map(usageOf).join('\n.br\n')],
    'DESCRIPTION': paragraphs([command.description()]),
    ...leaves[0] === command ? { OPTIONS: details(command) } : {
      COMMANDS: leaves.flatMap(leaf => [`.SS ${literal(nameOf(leaf))}`, prose(leaf.description()), ...details(leaf)]),
    },
    'SEE ALSO': seeAlso('tapmesh(1)', 'tapmesh.yaml(5)'),
  })
}

function settingsPage(): string {
  const { example, intro, reload, validation } = SETTINGS_TEXT
  const sections = Map.groupBy(SETTINGS, ({ name }) => name.split('.')[0]!)
  return page('tapmesh.yaml', 5, 'configuration file of the tapmesh daemon', {
    'SYNOPSIS': [`\\fI${literal(DEFAULT_CONFIG_PATH)}\\fR`],
    'DESCRIPTION': [...paragraphs([intro]), ...verbatim(example), ...paragraphs([validation, reload])],
    'SETTINGS': [...sections].flatMap(([section, settings]) => [
      `.SS ${section}`,
      ...settings.flatMap(setting => {
        const [, values, fallback, description] = settingRow(setting)
        return [...definitions([[setting.name, description!]]), '.br',
          prose(`Values: ${values}. Default: ${fallback}.`)]
      }),
    ]),
    'SEE ALSO': seeAlso('tapmesh(1)', 'tapmesh-daemon(1)'),
  })
}

/** By path below the directory of man pages. */
export async function manPages(): Promise<Map<string, string>> {
  const program = await makeWholeProgram()
  const common = program.createHelp().visibleOptions(program).map(({ flags }) => flags)
  return new Map([
    ['man1/tapmesh.1', mainPage(program)],
    ...childrenOf(program).map(one => [`man1/tapmesh-${one.name()}.1`, commandPage(one, common)] as const),
    ['man5/tapmesh.yaml.5', settingsPage()],
  ])
}

if (import.meta.main) {
  const directory = process.argv[2]
  if (directory === undefined) throw new Error('usage: manual.ts DIRECTORY')
  for (const [path, text] of await manPages()) {
    mkdirSync(dirname(join(directory, path)), { recursive: true })
    writeFileSync(join(directory, path), text)
  }
}
