// The configuration file: YAML, checked whole, every fault reported at once with its path.
import { readFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { resolve } from 'node:path'
import { parse as parseYaml, YAMLError } from 'yaml'
import type { z } from 'zod'
import { codePointOf, encodingOf, UNUSUAL_SPACE } from '../../base/encoding.ts'
import { ConfigError } from '../../base/errors.ts'
import { storageText } from '../../base/storage-error.ts'
import { defaultSenders } from '../../kernel/io/port.ts'
import { ALIASES, configSchema, SETTINGS } from './config-schema.ts'
import { defaultRealtimePercent } from '../../base/realtime-default.ts'

export const DEFAULT_CONFIG_PATH = '/etc/tapmesh/tapmesh.yaml'

type File = z.output<typeof configSchema>
type Sections = Record<string, Record<string, unknown> | undefined>

export type Config = Readonly<File & {
  /** In a daemon, `name` is that of its membership, and `configuredName` what the settings or the hostname give. */
  node: { name: string; configuredName?: string }
  underlay: { sourcePorts: number }
  plane: { realtimePercent: number }
  paths: { socket: string; pidFile: string }
  /** The absolute path of the file, if one was named. */
  path?: string
}>

/**
 * @param configPath absent: DEFAULT_CONFIG_PATH if there is such a file, else the defaults
 * @throws ConfigError that names the file and every fault in it
 */
export function loadConfig(configPath?: string): Config {
  const where = configPath ?? DEFAULT_CONFIG_PATH
  let octets = new Uint8Array()
  try {
    octets = readFileSync(where)
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code ?? 'unreadable'
    if (configPath !== undefined || code !== 'ENOENT') {
      const message = code === 'ENOENT' ? `config file ${where} not found; create it, or omit --config`
        : storageText('cannot read the config file', where, code)
      throw new ConfigError(message, { path: where }, error)
    }
  }
  return { ...parseConfig(decodeText(octets, where), where), ...configPath !== undefined && { path: resolve(configPath) } }
}

/** @param where the file's name, for faults */
export function parseConfig(text: string, where: string): Config {
  const written = withNumbers(readYaml(text, where) ?? {})
  const { data: file, error } = configSchema.safeParse(written)
  const faults = error?.issues.map(issue => faultText(issue)) ?? aliasConflicts(written, file)
  if (file === undefined || faults.length > 0) {
    throw new ConfigError(`${where}: ${faults.join('; ')}`, { path: where, faults: faults.length })
  }
  applyAliases(written, file)
  const { node, underlay, paths } = file
  if (underlay.address?.includes(':') === true && (underlay.address6 ?? 'auto') !== 'auto') {
    throw new ConfigError(`${where}: underlay.address6 applies only to a node with an IPv4 underlay address; `
      + 'remove it, or set underlay.address to an IPv4 address', { path: where })
  }
  return {
    ...file,
    node: { name: node.name ?? hostname() },
    underlay: { ...underlay, sourcePorts: sourcePortsOf(file, where) },
    plane: { ...file.plane, realtimePercent: file.plane.realtimePercent ?? defaultRealtimePercent(file.plane.nice) },
    paths: { ...paths, socket: `${paths.run}/tapmesh.sock`, pidFile: `${paths.run}/tapmesh.pid` },
  }
}

/** @param name such as "underlay.port" */
function valueOf(sections: unknown, name: string): unknown {
  const [part, key] = name.split('.')
  return (sections as Sections)[part!]?.[key!]
}

function aliasConflicts(written: unknown, file: unknown): string[] {
  return Object.entries(ALIASES)
    .filter(names => names.every(name => valueOf(written, name) !== undefined))
    .filter(([name, alias]) => valueOf(file, name) !== valueOf(file, alias))
    .map(([name, alias]) => `${name} and its alias ${alias} have different values; remove ${alias}`)
}

/** Copies the value of each renamed setting from the name that the file uses to the other one. */
function applyAliases(written: unknown, file: File): void {
  for (const [name, alias] of Object.entries(ALIASES)) {
    const [from, to] = valueOf(written, alias) === undefined ? [name, alias] : [alias, name]
    const [part, key] = to.split('.')
    const value = valueOf(file, from)
    if (value !== undefined) (file as Sections)[part!]![key!] = value
  }
}

/** @throws ConfigError when there are fewer than workers: each needs one of its own */
function sourcePortsOf({ underlay, plane: { workers } }: File, where: string): number {
  const { sourcePorts = defaultSenders(workers) } = underlay
  if (sourcePorts >= workers) return sourcePorts
  throw new ConfigError(`${where}: underlay.sourcePorts: must be at least plane.workers (${workers}), `
    + 'because each packet worker needs its own source port', { path: where, faults: 1 })
}

/** What of a changed configuration only a restart brings: the paths of the values, dotted. */
export function needsRestart(before: Config, after: Config): string[] {
  return SETTINGS.filter(({ name, reloads }) => !reloads && valueOf(before, name) !== valueOf(after, name))
    .map(({ name }) => name)
}

function decodeText(octets: Uint8Array, where: string): string {
  const encoding = encodingOf(octets)
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(octets)
  } catch (error) {
    throw new ConfigError(`${where}: the file is not valid ${encoding.toUpperCase()}; save it as UTF-8`,
      { path: where }, error)
  }
}

function checkBlanks(lines: readonly string[], where: string): void {
  for (const [n, line] of lines.entries()) {
    const [blank] = UNUSUAL_SPACE.exec(line.replaceAll(/"[^"]*"|'[^']*'|(?<!\S)#.*/g, '')) ?? []
    if (blank === undefined) continue
    throw new ConfigError(`${where}: line ${n + 1} contains a non-ASCII space (${codePointOf(blank)}); `
      + 'replace it with a plain space', { path: where, line: n + 1 })
  }
}

/** What has a name and no value, such as a section whose lines are all comments, is not there. */
function withoutEmpty(value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value
  return Object.fromEntries(Object.entries(value).filter(([, inner]) => inner !== null)
    .map(([key, inner]) => [key, withoutEmpty(inner)]))
}

/** Templating tools quote every value, so "4789" is accepted wherever the schema asks for a number. */
function withNumbers(written: unknown): unknown {
  for (const issue of configSchema.safeParse(written).error?.issues ?? []) {
    const isForNumber = issue.code === 'invalid_type' ? issue.expected === 'number'
      : issue.code === 'invalid_value' && typeof issue.values[0] === 'number'
    if (!isForNumber) continue
    type Section = Record<PropertyKey, unknown>
    const section = issue.path.slice(0, -1).reduce((outer, key) => outer[key] as Section, written as Section)
    const key = issue.path.at(-1)!
    if (typeof section[key] === 'string' && /^-?\d+(?:\.\d+)?$/.test(section[key])) section[key] = Number(section[key])
  }
  return written
}

function readYaml(text: string, where: string): unknown {
  const lines = text.split(/\r\n|\r|\n/)
  checkBlanks(lines, where)
  try {
    return withoutEmpty(parseYaml(lines.join('\n'), { maxAliasCount: 0 }))
  } catch (error) {
    const line = error instanceof YAMLError ? error.message.split('\n')[0] : String(error)
    throw new ConfigError(`${where}: invalid YAML: ${line}`, { path: where }, error)
  }
}

function faultText(issue: z.core.$ZodIssue): string {
  const at = issue.path.map(String).join('.')
  return at === '' ? issue.message : `${at}: ${issue.message}`
}
