// The runner of all benchmarks: it parses the command line, prints the help, and reports errors.
import { parseArgs } from 'node:util'
import { TapmeshError, UsageError } from '../../src/base/errors.ts'

/** @property value the placeholder in the help, such as "N". An option without one is a flag. */
export type Option = Readonly<{ help: string; value?: string; short?: string }>
type Options = Readonly<Record<string, Option>>

export type Values<T extends Options> = {
  readonly [Name in keyof T]: T[Name] extends { value: string } ? string | undefined : boolean
}

export type Command<T extends Options> = Readonly<{
  /** Such as "bench/apps". */
  name: string
  summary: string
  /** The placeholder of the positional arguments, if it takes any. */
  operands?: string
  options: T
  /** The end of the help. */
  notes?: string
}>

const ROUNDS_MAX = 100

/** Runs `main`, which returns the exit code. A usage error exits with 2, and any other error with 1. */
export async function runCommand<const T extends Options>(
  command: Command<T>,
  main: (values: Values<T>, operands: string[]) => Promise<number>,
): Promise<void> {
  try {
    const parsed = parseCommand(command, process.argv.slice(2))
    if (parsed === null) process.stdout.write(helpOf(command))
    else process.exitCode = await main(parsed.values, parsed.operands)
  } catch (error) {
    const text = error instanceof TapmeshError ? error.message : error instanceof Error ? error.stack : String(error)
    process.stderr.write(`${command.name}: ${text}\n`)
    process.exitCode = error instanceof UsageError ? 2 : 1
  }
}

/** Returns null for --help. */
export function parseCommand<const T extends Options>(
  { name, operands, options }: Command<T>,
  args: string[],
): { values: Values<T>; operands: string[] } | null {
  const declared = Object.entries(withHelp(options)).map(([key, { short, value }]) => {
    const kind = value === undefined ? { type: 'boolean', default: false } : { type: 'string' }
    return [key, { ...kind, ...short && { short } }]
  })
  try {
    const parsed = parseArgs({ args, allowPositionals: operands !== undefined, options: Object.fromEntries(declared) })
    const values = parsed.values as Values<T>
    return values['help'] ? null : { values, operands: parsed.positionals }
  } catch (error) {
    throw new UsageError(`${(error as Error).message}; see ${name} --help`)
  }
}

export function helpOf({ name, notes, operands, options, summary }: Command<Options>): string {
  const lines = Object.entries(withHelp(options)).map(([key, { help, short, value }]) => {
    const words = `${short === undefined ? '   ' : `-${short},`} --${key} ${value ?? ''}`
    return `  ${words.padEnd(22)} ${help.replaceAll('\n', `\n${' '.repeat(25)}`)}`
  })
  const usage = `Usage: ${name} [options]${operands === undefined ? '' : ` ${operands}`}`
  return `${[`${name}: ${summary}`, usage, lines.join('\n'), ...notes === undefined ? [] : [notes]].join('\n\n')}\n`
}

function withHelp(options: Options): Options {
  return { ...options, help: { short: 'h', help: 'print this help' } }
}

/** Ends the process after `close` when a signal arrives. */
export function closeOnSignals(close: () => Promise<void>): void {
  for (const [signal, code] of [['SIGINT', 130], ['SIGTERM', 143], ['SIGHUP', 129]] as const) {
    process.once(signal, () => void close().finally(() => process.exit(code)))
  }
}

/** @throws UsageError that lists the known names */
export function pick<T>(what: string, name: string, known: readonly T[], nameOf: (one: T) => string): T {
  const found = known.find(one => nameOf(one) === name)
  if (found !== undefined) return found
  throw new UsageError(`unknown ${what} "${name}": use ${known.map(nameOf).join(', ')}`)
}

/** Those of `known` that a comma-separated list names; all of them without a list. */
export function select<T>(what: string, list: string | undefined, known: readonly T[],
  nameOf: (one: T) => string): T[] {
  return [...new Set(list?.split(',').map(name => pick(what, name, known, nameOf)) ?? known)]
}

/** The value of an integer option from `min` to `max`. @param option such as "--turns" */
export function integerOf(option: string, text: string | undefined, usual: number, max: number, min = 1): number {
  const value = Number(text ?? usual)
  if (Number.isInteger(value) && value >= min && value <= max) return value
  throw new UsageError(`${option} ${text}: must be an integer from ${min} to ${max}`)
}

export function roundsOf(text: string | undefined, usual: number): number {
  return integerOf('--rounds', text, usual, ROUNDS_MAX)
}
