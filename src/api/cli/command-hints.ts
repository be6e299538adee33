// Hints for the verbs of other tools, such as kubectl and ip. Commander suggests only commands with a similar spelling.
import type { Command } from 'commander'

const SYNONYMS: readonly (readonly string[])[] = [
  ['create', 'add', 'new', 'deploy'],
  ['rm', 'remove', 'delete', 'del'],
  ['ls', 'list', 'get'],
  ['inspect', 'describe', 'show'],
  ['update', 'edit', 'set'],
]

const NODE_UPDATES = new Map([
  ['drain', '--availability drain'],
  ['pause', '--availability pause'],
  ['cordon', '--availability pause'],
  ['activate', '--availability active'],
  ['uncordon', '--availability active'],
  ['label', '--label-add KEY=VALUE'],
])

/** The error for a verb that `group` lacks, or null if there is no hint for it. */
export function describeUnknownCommand(group: Command, verb: string): string | null {
  // At the top level, the next word is usually a noun: `delete service web` does not mean `rm`, which removes tasks.
  if (group.parent === null) return null
  const option = group.name() === 'node' ? NODE_UPDATES.get(verb) : undefined
  if (option !== undefined) return `unknown command '${verb}'; run \`tapmesh node update ${option} NODE\``
  const synonyms = SYNONYMS.find(verbs => verbs.includes(verb)) ?? []
  const known = group.commands.find(command => synonyms.includes(command.name()))
  return known === undefined ? null : `unknown command '${verb}' (did you mean ${known.name()}?)`
}
