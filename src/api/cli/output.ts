// What commands print: lines, JSON, and the names of things that were acted on one by one.
import { writeFileSync } from 'node:fs'
import { Socket } from 'node:net'
import type { Writable } from 'node:stream'
import type { Command } from 'commander'
import { ApiError, NoMajorityError, TapmeshError, UsageError } from '../../base/errors.ts'
import { jsonText, printable } from '../../base/text.ts'
import { compileTemplate } from './template/template.ts'
import { viewTable } from './template/view-table.ts'
import { complain, EXIT_FAILED, EXIT_USAGE, ExitError, lineOf } from './failure.ts'

/** Whoever reads us may stop reading, as `head` does: that is no failure. A full disk is one. */
export function guardOutput(): void {
  writeFully(process.stdout)
  for (const stream of [process.stdout, process.stderr]) {
    stream.on('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'EPIPE') process.exit(process.exitCode)
      if (stream === process.stdout) complain(`cannot write the output: ${error.message}`)
      process.exit(EXIT_FAILED)
    })
  }
}

/** To a file, Node calls write(2) once and ignores a short count. To a block device, it writes nothing. */
function writeFully(stream: Writable & { fd: number }): void {
  if (stream instanceof Socket) return
  stream._write = (chunk: Buffer, _encoding, done) => {
    try {
      writeFileSync(stream.fd, chunk)
    } catch (error) {
      return done(error as Error)
    }
    done()
  }
}

/** Writes `text` and a newline; nothing for an empty text. */
export function print(text: string): void {
  if (text !== '') process.stdout.write(`${printable(text)}\n`)
}

export function printJson(value: unknown): void {
  print(jsonText(value, 2))
}

export type ViewOptions = Readonly<{ format?: string; json?: boolean }>

/** @param example a template that fits what is shown */
export function addFormatOption(command: Command, example: string): void {
  command.option('-f, --format <format>',
    `"json" (on one line), "table TEMPLATE", or a Go template such as '${example}'`)
}

/**
 * For a command that shows one thing; lists have more (listing.ts).
 * @param example a template that fits it
 */
export function addViewOptions(command: Command, example: string): void {
  addFormatOption(command, example)
  command.option('--json', 'print the full API response as JSON')
}

/**
 * Prints views as they were asked for.
 * @param textOf for people
 * @throws UsageError at once, when the template is not well formed
 */
export function viewPrinter<T>({ format, json }: ViewOptions, textOf: (view: T) => string,
): (view: T) => void {
  if (json === true) return printJson
  if (format === 'json') return view => print(jsonText(view))
  const table = viewTable(format ?? '')
  if (table !== null) return view => print(table([view]))
  const template = format === undefined ? textOf : compileTemplate(format)
  return view => print(template(view))
}

/**
 * Does `act` for each name in turn and prints what it gives. One that fails does not keep the
 * others from it, but the exit code is then 1, or 2 when the words of the command were wrong;
 * without a daemon the first failure ends it.
 */
export async function forEachName(
  names: string[], act: (name: string) => Promise<string | number>,
): Promise<void> {
  let exitCode = 0
  for (const name of names) {
    try {
      print(String(await act(name)))
    } catch (error) {
      if (!(error instanceof TapmeshError) || error instanceof ApiError || error instanceof NoMajorityError) throw error
      complain(lineOf(error))
      exitCode = Math.max(exitCode, error instanceof UsageError ? EXIT_USAGE : EXIT_FAILED)
    }
  }
  if (exitCode !== 0) throw new ExitError(exitCode)
}

/** As forEachName, and prints each name for which `act` succeeded. */
export function actOnEach(names: string[], act: (name: string) => Promise<unknown>): Promise<void> {
  return forEachName(names, name => act(name).then(() => name))
}
