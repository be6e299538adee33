// Lists as Docker prints them. A list command declares its columns and filters once, and has with
// that --format (table, json, or a template), -q, --no-trunc, --filter and --json.
import type { Command } from 'commander'
import { UsageError } from '../../base/errors.ts'
import { hasLabel } from '../../base/labels.ts'
import { jsonText } from '../../base/text.ts'
import type { Client } from '../client.ts'
import { clientOf } from './connect.ts'
import { complain } from './failure.ts'
import { addHelpList } from './help.ts'
import { print, printJson } from './output.ts'
import { GAP, tableText } from './table.ts'
import { HEADING_FUNCTIONS } from './template/functions.ts'
import { compileTemplate } from './template/template.ts'
import { cut } from '../values/text.ts'
import { collect } from './words.ts'
import { columnsOf } from './wrap.ts'
import { wrappedTableText } from './wrapped-table.ts'

export type Shown = Readonly<{
  /** Ids and long texts are not cut. */
  isWhole: boolean
  /** It is a cell of Docker's own table, and not a field of JSON or of a template. */
  isCell: boolean
  nowMs: number
  /** Columns of the terminal that is written to, Infinity for all that it takes; absent: it is none. */
  room?: number | undefined
  /** The width at which the default table wraps its cells; absent: each row is one line. */
  wrapColumns?: number
}>

type Column<T> = Readonly<{
  heading: string
  of(thing: T, shown: Shown): string | boolean
}>

type Filter<T> = Readonly<{
  /** Whether a thing passes `--filter KEY=value`. */
  passes(thing: T, value: string): boolean
  /** Of several values for this key all must pass; else one is enough. */
  all?: boolean
  /** The only values that there are. */
  values?: readonly string[]
  /** For values that cannot be listed. */
  syntax?: Readonly<{ pattern: RegExp; text: string }>
}>

export type Listing<T> = Readonly<{
  /** By Docker's name of the field: what templates and `--format json` see. */
  columns: Readonly<Record<string, Column<T>>>
  /** Other names by which templates may ask for a column, each with that of the column. */
  aliases?: Readonly<Record<string, string>>
  /** Names of the columns of the table. */
  table: readonly string[]
  /**
   * What a terminal has instead. Where it is too narrow, texts of the column `elastic` are cut, and the
   * `spare` ones go, the first of them first. The `optional` ones appear only if some row has a value.
   */
  terminal?: Readonly<{
    columns: readonly string[]; spare: readonly string[]; elastic?: string; optional?: readonly string[]
  }>
  /** Name of the column that -q prints; absent: there is no -q. */
  quiet?: string
  filters?: Readonly<Record<string, Filter<T>>>
  /** What `{{.Label "key"}}` finds. */
  labels?(thing: T): Readonly<Record<string, string>>
}>

export type ListOptions = Readonly<{
  format?: string
  quiet?: boolean
  trunc?: boolean
  filter?: string[]
  json?: boolean
}>

const TABLE = 'table'
/** A column that is cut to fit keeps so many. */
const ELASTIC_LETTERS_MIN = 12

/** The options and the action of a command that takes no arguments and lists what `fetch` returns. */
export function defineList<T>(command: Command, listing: Listing<T>, fetch: (client: Client) => Promise<readonly T[]>,
): void {
  addListOptions(command, listing)
  command.action(async (options: ListOptions) => printList(listing, await fetch(clientOf(command)), options))
}

type Source<T> = Readonly<{ listing: Listing<T>; fetch(client: Client): Promise<readonly T[]> }>

/**
 * As defineList(), with a longer list for --all. The help describes that one.
 * @param hint printed on stderr below an empty default table
 */
export function defineListWithAll<T, U>(command: Command, usual: Source<T> & { hint: string },
  all: Source<U> & { help: string }): void {
  command.option('-a, --all', all.help)
  addListOptions(command, all.listing)
  command.action(async (options: ListOptions & { all?: boolean }) => {
    if (options.all === true) return printList(all.listing, await all.fetch(clientOf(command)), options)
    const things = await usual.fetch(clientOf(command))
    printList(usual.listing, things, options)
    if (things.length === 0 && options.json !== true && (options.format ?? TABLE) === TABLE) complain(usual.hint)
  })
}

export function addListOptions<T>(command: Command, { columns, quiet, filters, table }: Listing<T>): void {
  const example = `{{.${table.find(name => name !== quiet)}}}`
  if (quiet !== undefined) command.option('-q, --quiet', `print only ${quiet === 'ID' ? 'IDs' : 'names'}`)
  if (filters !== undefined) {
    command.option('-f, --filter <key=value>', 'filter the output (repeatable); a row must match every label, '
      + 'and one value of each other key', collect)
    addHelpList(command, 'Filters', Object.entries(filters).map(([key, { values }]) =>
      values === undefined ? key : `${key}=${values.join('|')}`))
  }
  command
    .option('--format <format>', '"table", "json" (one object per line), "table TEMPLATE", or a Go template such as '
      + `'${example}'`)
    .option('--no-trunc', 'do not truncate output')
    .option('--json', 'print the full API response as JSON')
  addHelpList(command, 'Template fields', Object.keys(columns).map(name => `.${name}`))
}

/**
 * Prints those of `things` that pass the filters, in the way that was asked for.
 * @throws UsageError when a filter or a field of the template is not known
 */
export function printList<T>(listing: Listing<T>, things: readonly T[],
  options: ListOptions): void {
  const passing = filtered(listing, things, options.filter ?? [])
  const isWhole = options.trunc === false
  const shown = { isWhole, isCell: false, nowMs: Date.now(), room: roomOf(process.stdout, isWhole),
    wrapColumns: columnsOf(process.stdout) }
  if (options.json === true) printJson(passing)
  else print(listText(listing, passing, options, shown))
}

/** A terminal that does not know how wide it is has 0 columns. */
function roomOf({ isTTY, columns }: NodeJS.WriteStream, isWhole: boolean): number | undefined {
  return isTTY !== true ? undefined : isWhole || !(columns > 0) ? Infinity : columns
}

/** Filters are checked although there may be nothing to filter. */
export function filtered<T>({ filters = {} }: Listing<T>, things: readonly T[],
  words: readonly string[]): T[] {
  const asked = Map.groupBy(words.map(word => filterOf(filters, word)), ({ key }) => key)
  return things.filter(thing => [...asked].every(([key, wanted]) => {
    const { passes, all } = filters[key]!
    return all === true ? wanted.every(({ value }) => passes(thing, value))
      : wanted.some(({ value }) => passes(thing, value))
  }))
}

function filterOf<T>(filters: NonNullable<Listing<T>['filters']>, word: string,
): { key: string; value: string } {
  const at = word.indexOf('=')
  if (at <= 0) throw new UsageError(`--filter "${word}": expected KEY=VALUE`)
  const [key, value] = [word.slice(0, at), word.slice(at + 1)]
  if (!Object.hasOwn(filters, key)) {
    throw new UsageError(`--filter "${word}": unknown filter "${key}"; valid filters: `
      + Object.keys(filters).join(', '))
  }
  const { syntax, values } = filters[key]!
  if (syntax?.pattern.test(value) === false) throw new UsageError(`--filter "${word}": ${key} must be ${syntax.text}`)
  if (values !== undefined && !values.includes(value)) {
    throw new UsageError(`--filter "${word}": ${key} must be one of: ${values.join(', ')}`)
  }
  return { key, value }
}

export function listText<T>(listing: Listing<T>, things: readonly T[],
  { format = TABLE, quiet }: ListOptions, shown: Shown): string {
  const { columns } = listing
  if (format === TABLE) {
    if (quiet === true) {
      return things.map(thing => String(columns[listing.quiet!]!.of(thing, shown))).join('\n')
    }
    const cells = cellsThatFit(listing, things, shown)
    return wrappedTableText([...cells.keys()].map(name => columns[name]!.heading),
      things.map((_, n) => [...cells.values()].map(column => column[n]!)), shown.wrapColumns ?? Infinity)
  }
  const rows = things.map(thing => fieldsOf(listing, thing, shown))
  if (format === 'json') return rows.map(row => jsonText(row)).join('\n')
  if (format === TABLE || format.startsWith(`${TABLE} `)) {
    return ownTable(listing, rows, format.slice(TABLE.length + 1))
  }
  const template = compileTemplate(format)
  if (rows.length === 0) template(headings(listing)) // a wrong field is wrong without rows, too
  return rows.map(row => template(row)).join('\n')
}

/** By column. On a terminal without room columns that say nothing go first, then the spare ones. */
function cellsThatFit<T>({ columns, table, terminal }: Listing<T>, things: readonly T[], shown: Shown,
): Map<string, string[]> {
  const { room } = shown
  const names = room === undefined ? table : terminal?.columns ?? table
  const cells = new Map(names.map(name =>
    [name, things.map(thing => String(columns[name]!.of(thing, { ...shown, isCell: true })))]))
  if (room === undefined) return cells
  const widthOf = (name: string): number =>
    Math.max(columns[name]!.heading.length, ...cells.get(name)!.map(({ length }) => length))
  const { elastic, optional = [], spare = [] } = terminal ?? {}
  /** What is left when all columns have what they need. */
  const roomBeside = (): number => [...cells.keys()].reduce((rest, name) => rest - GAP.length
    - (name === elastic ? Math.min(widthOf(name), ELASTIC_LETTERS_MIN) : widthOf(name)), room + GAP.length)
  const silent = things.length === 0 ? []
    : names.filter(name => cells.get(name)!.every(cell => cell === ''))
  for (const name of optional) if (things.length === 0 || silent.includes(name)) cells.delete(name)
  for (const name of [...silent, ...spare]) if (roomBeside() < 0) cells.delete(name)
  const lettersMax = ELASTIC_LETTERS_MIN + Math.max(0, roomBeside())
  if (elastic !== undefined) cells.set(elastic, cells.get(elastic)!.map(cell => cut(cell, lettersMax)))
  return cells
}

/** A table with the columns of a template, which are apart by tabs. */
function ownTable<T>(listing: Listing<T>, rows: readonly object[], source: string): string {
  const template = compileTemplate(source)
  const heading = template(headings(listing), HEADING_FUNCTIONS).split('\t')
  return tableText(heading, rows.map(row => template(row).split('\t')))
}

function fieldsOf<T>(listing: Listing<T>, thing: T, shown: Shown): object {
  const { labels } = listing
  return fieldsWith(listing, column => column.of(thing, shown),
    labels === undefined ? undefined : key => labels(thing)[String(key)] ?? '')
}

/** In place of a row's values the headings of its columns. */
function headings<T>(listing: Listing<T>): object {
  return fieldsWith(listing, ({ heading }) => heading, listing.labels === undefined ? undefined
    : key => String(key).split(/[.\-_]/).at(-1)!.toUpperCase())
}

function fieldsWith<T>({ columns, aliases = {} }: Listing<T>, valueOf: (column: Column<T>) => unknown,
  labelOf: ((key: unknown) => string) | undefined): object {
  const fields: Record<string, unknown> = {}
  for (const [name, column] of Object.entries(columns)) fields[name] = valueOf(column)
  if (labelOf !== undefined) fields['Label'] = labelOf
  // JSON has each column once.
  for (const [name, column] of Object.entries(aliases)) {
    Object.defineProperty(fields, name, { value: fields[column], enumerable: false })
  }
  return fields
}

// ---- filters that several lists have ----

type Labels = Readonly<Record<string, string>>

/** The whole text. */
export function exactly<T>(of: (thing: T) => string, values?: readonly string[]): Filter<T> {
  const passes = (thing: T, value: string): boolean => of(thing) === value
  return values === undefined ? { passes } : { passes, values }
}

/** The beginning of one of the texts, as ids are given. */
export function beginning<T>(...of: readonly ((thing: T) => string)[]): Filter<T> {
  return { passes: (thing, value) => of.some(text => text(thing).startsWith(value)) }
}

/** Any part of the text. */
export function part<T>(of: (thing: T) => string): Filter<T> {
  return { passes: (thing, value) => of(thing).includes(value) }
}

/** "KEY" or "KEY=VALUE"; of several all must be there. */
export function labelled<T>(of: (thing: T) => Labels): Filter<T> {
  return { passes: (thing, value) => hasLabel(of(thing), value), all: true }
}

