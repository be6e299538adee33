// What `inspect` prints: one JSON array of all that was found, or a template's text for each; and a
// line on stderr for each name that was not found.
import type { Command } from 'commander'
import { NotFoundError, UsageError } from '../../base/errors.ts'
import { jsonText } from '../../base/text.ts'
import type { Client } from '../client.ts'
import { clientOf } from './connect.ts'
import { complain, EXIT_FAILED, ExitError } from './failure.ts'
import { addFormatOption, forEachName, print, printJson } from './output.ts'
import { compileTemplate } from './template/template.ts'
import { viewTable } from './template/view-table.ts'

type Inspect<T> = (client: Client, name: string) => Promise<T>

/**
 * The output options and the action of a command whose arguments are names.
 * @param example a template that fits what is inspected
 * @param pretty  the text for --pretty; absent: there is no such option
 */
export function defineInspect(command: Command, example: string, inspect: Inspect<unknown>, pretty?: Inspect<string>,
): void {
  if (pretty !== undefined) command.option('--pretty', 'print in a human-readable format')
  addFormatOption(command, example)
  command.action(async (names: string[], options: { format?: string; pretty?: boolean }) => {
    const client = clientOf(command)
    if (options.pretty !== true) return printInspections(names, name => inspect(client, name), options.format)
    if (options.format !== undefined) throw new UsageError('--pretty and --format cannot be used together')
    await forEachName(names, name => pretty!(client, name))
  })
}

async function printInspections(names: readonly string[], inspect: (name: string) => Promise<unknown>,
  format: string | undefined): Promise<void> {
  const asText = textsOf(format) // a template that is not well formed is refused at once
  const found: unknown[] = []
  const missing: string[] = []
  for (const name of names) {
    try {
      found.push(await inspect(name))
    } catch (error) {
      if (!(error instanceof NotFoundError)) throw error
      missing.push(error.message)
    }
  }
  asText(found)
  for (const message of missing) complain(message)
  if (missing.length > 0) throw new ExitError(EXIT_FAILED)
}

function textsOf(format: string | undefined): (found: readonly unknown[]) => void {
  if (format === undefined) return printJson
  if (format === 'json') return found => print(jsonText(found))
  const table = viewTable(format)
  if (table !== null) return found => print(table(found))
  const template = compileTemplate(format)
  return found => print(found.map(thing => template(thing)).join('\n'))
}
