// Secrets and configs in Docker's output formats. Each command's file serves both kinds, and takes the kind from the
// name of its parent command.
import type { Command } from 'commander'
import { printableLine } from '../../../base/text.ts'
import type { ContentKind } from '../../../cluster/secrets/limits.ts'
import type { ConfigView, SecretView } from '../../client.ts'

export function kindOf(command: Command): ContentKind {
  return command.parent?.name() === 'config' ? 'config' : 'secret'
}

/** The lines of `inspect --pretty`. */
export function secretPretty({ id, name, labels, createdAt, templateDriver, updatedAt }: SecretView): string {
  const entries = Object.entries(labels)
  return [
    `ID:              ${id}`,
    `Name:            ${name}`,
    ...entries.length === 0 ? [] : ['Labels:'],
    ...entries.map(([key, value]) => printableLine(` - ${key}${value === '' ? '' : `=${value}`}`)),
    ...templateDriver === undefined ? [] : [`Template driver: ${templateDriver}`],
    `Created at:      ${createdAt}`,
    `Updated at:      ${updatedAt ?? createdAt}`,
  ].join('\n')
}

export function configPretty(config: ConfigView): string {
  return `${secretPretty(config)}\nData:\n${Buffer.from(config.data, 'base64').toString()}`
}
