// Sections of a command's help that follow its options.
import type { Command } from 'commander'

const INDENT = '  '
const WIDTH_COLUMNS = 80

/**
 * Adds a titled section. Sections appear in the order they are added.
 * @param text preformatted, at most 78 columns wide; surrounding blank lines are dropped
 */
export function addHelpSection(command: Command, title: string, text: string): void {
  const lines = text.trim().split('\n').map(line => line === '' ? line : INDENT + line)
  command.addHelpText('after', `\n${title}:\n${lines.join('\n')}`)
}

/** Adds a section that lists `items`, separated by commas and wrapped. */
export function addHelpList(command: Command, title: string, items: readonly string[]): void {
  addHelpSection(command, title, command.createHelp().boxWrap(items.join(', '), WIDTH_COLUMNS - INDENT.length))
}
