// Helpers for the definition of a command.
import type { Command } from 'commander'

/** The section "Example:" at the end of a command's help. */
export function addExample(command: Command, ...lines: string[]): void {
  command.addHelpText('after', `\nExample:\n${lines.map(line => `  ${line}`).join('\n')}\n`)
}

/** For an option that may be given several times. */
export function collect(text: string, before: string[] | undefined): string[] {
  return [...before ?? [], text]
}
