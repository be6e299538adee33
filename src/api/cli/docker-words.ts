// Maps Docker's longer command names to the shorter ones here ("container ls" is "ps"), and gives hints for commands
// and options that users expect but that are elsewhere or missing.
import { type Command, Option } from 'commander'
import { UsageError } from '../../base/errors.ts'
import { BUILD_GUIDE } from '../values/build-hint.ts'

/** Docker's top-level image commands, which predate its command groups. */
const IMAGE: Readonly<Record<string, string>> = {
  history: 'history', images: 'ls', import: 'import', load: 'load', pull: 'pull', rmi: 'rm', save: 'save', tag: 'tag',
}
const CONTAINER: Readonly<Record<string, string>> = { ls: 'ps', list: 'ps', remove: 'rm' }
const LIST = { list: 'ls' }
const LIST_AND_REMOVE = { ...LIST, remove: 'rm' }
/** Docker's other names for the commands of a group. */
const ALIASES: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  config: LIST_AND_REMOVE, container: CONTAINER, dns: LIST, fault: LIST_AND_REMOVE, fdb: LIST, image: LIST_AND_REMOVE,
  lb: LIST, network: LIST_AND_REMOVE, node: LIST_AND_REMOVE, policy: LIST_AND_REMOVE, secret: LIST_AND_REMOVE,
  service: LIST_AND_REMOVE, stack: { ...LIST_AND_REMOVE, up: 'deploy', down: 'rm' }, swarm: {}, system: {},
  volume: LIST_AND_REMOVE, vtep: LIST_AND_REMOVE,
}
/** Docker's groups whose commands are at the top level here. */
const DISSOLVED = ['container', 'swarm', 'system']

/**
 * Translates Docker's command names, and leaves all other arguments unchanged.
 * @param words the arguments after "tapmesh", possibly starting with global options
 */
export function withoutDockerWords(words: readonly string[]): string[] {
  const at = words.findIndex((word, n) => !word.startsWith('-') && words[n - 1] !== '--socket')
  if (at < 0) return [...words]
  const before = words.slice(0, at)
  const [word = '', next, ...rest] = words.slice(at)
  if (word === 'version') return [...before, '--version']
  const image = Object.hasOwn(IMAGE, word) ? IMAGE[word]! : null
  if (image !== null) return [...before, 'image', image, ...words.slice(at + 1)]
  if (!Object.hasOwn(ALIASES, word) || next === undefined) return [...words]
  if (word === 'system' && /^(?:df$|prune$|-|$)/.test(next)) return [...words]
  const verb = Object.hasOwn(ALIASES[word]!, next) ? ALIASES[word]![next]! : next
  return [...before, ...DISSOLVED.includes(word) ? [] : [word], verb, ...rest]
}

/**
 * Adds a hidden option that fails with a hint.
 * @param flags in commander's syntax: "-p, --publish <port>"
 */
export function refuseOption(command: Command, flags: string, hint: string): void {
  const refuse = (): never => {
    throw new UsageError(hint)
  }
  const option = new Option(flags).hideHelp().argParser(refuse)
  command.addOption(option).on(`option:${option.name()}`, refuse) // an option without a value never reaches the parser
}

const NO_BUILD = 'tapmesh does not build or push images; use podman or Docker, then pull the image from a registry '
  + 'or run `tapmesh image load`'
const ENDED = 'tasks cannot be restarted; start a new one with `tapmesh run`'
const COMPOSE = 'run `tapmesh stack deploy -c compose.yml STACK` and `tapmesh stack rm STACK`, or use `docker compose` '
  + 'with the Docker API'
/** Docker commands that tapmesh lacks, and why. */
const ABSENT: Readonly<Record<string, string>> = {
  build: `tapmesh does not build images; build with podman and load the result (${BUILD_GUIDE})`,
  commit: NO_BUILD, push: NO_BUILD,
  compose: COMPOSE, up: COMPOSE, down: COMPOSE,
  start: ENDED, restart: ENDED,
  events: 'run `tapmesh cluster watch` for the changes in the cluster, or `docker events` with the Docker API',
  prune: 'run `tapmesh system prune`, which also removes unused networks and images, or `docker container prune`',
  port: 'only services publish ports; `tapmesh service ls` shows them',
}

/** Why the command is missing, or null if Docker does not have it either. */
export function absenceOf(command: string): string | null {
  return Object.hasOwn(ABSENT, command) ? ABSENT[command]! : null
}
