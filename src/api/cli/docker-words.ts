// Docker's longer words for commands that have shorter ones here: "container ls" is "ps". And commands
// and options that people look for where they are not.
import { type Command, Option } from 'commander'
import { UsageError } from '../../base/errors.ts'

/** Commands for images that Docker has had from before it had groups. */
const IMAGE: Readonly<Record<string, string>> = { images: 'ls', load: 'load', pull: 'pull', rmi: 'rm' }
const CONTAINER: Readonly<Record<string, string>> = { ls: 'ps', list: 'ps' }

/**
 * The words of the command that is meant; other words stay as they are.
 * @param words what stands after "tapmesh", perhaps with options for all commands first
 */
export function withoutDockerWords(words: readonly string[]): string[] {
  const at = words.findIndex((word, n) => !word.startsWith('-') && words[n - 1] !== '--socket')
  if (at < 0) return [...words]
  const before = words.slice(0, at)
  const [word = '', next, ...rest] = words.slice(at)
  if (word === 'version') return [...before, '--version']
  const image = Object.hasOwn(IMAGE, word) ? IMAGE[word]! : null
  if (image !== null) return [...before, 'image', image, ...words.slice(at + 1)]
  const isGroup = word === 'container' || word === 'swarm'
  if (!isGroup || next === undefined) return [...words]
  return [...before, word === 'container' ? CONTAINER[next] ?? next : next, ...rest]
}

/**
 * An option that stands in no help: who types it is told what to do.
 * @param flags as commander takes them: "-p, --publish <port>"
 */
export function refuseOption(command: Command, flags: string, hint: string): void {
  const refuse = (): never => {
    throw new UsageError(hint)
  }
  const option = new Option(flags).hideHelp().argParser(refuse)
  command.addOption(option).on(`option:${option.name()}`, refuse) // one without a value is not parsed
}

const NO_BUILD = 'tapmesh does not build or export images; use podman or Docker, then pull the image from a registry '
  + 'or run `tapmesh image load`'
const ENDED = 'tasks cannot be restarted; start a new one with `tapmesh run`'
/** Commands of Docker that are not here, and why. */
const ABSENT: Readonly<Record<string, string>> = {
  build: NO_BUILD, commit: NO_BUILD, push: NO_BUILD, save: NO_BUILD, tag: NO_BUILD,
  start: ENDED, restart: ENDED,
}

/** Why there is no such command; null: it is none of Docker's either. */
export function absenceOf(command: string): string | null {
  return Object.hasOwn(ABSENT, command) ? ABSENT[command]! : null
}
