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

/** Letters for options of `service create`. */
const LETTERS: Readonly<Record<string, string>> = { '--env': '-e', '--label': '-l', '--publish': '-p' }
const KEPT = ['name', 'mode']

/**
 * What a new service is told by "--env" has two ways to be changed. Call it when `command`, which
 * changes services, has all of its own options.
 */
export function refuseCreateOptions(command: Command): void {
  const known = new Set(command.options.map(({ long }) => long))
  for (const add of known) {
    if (add?.endsWith('-add') !== true) continue
    const [plain, remove] = [add.replace(/-add$/, ''), add.replace(/add$/, 'rm')]
    if (known.has(plain)) continue
    const flags = [LETTERS[plain], plain].filter(flag => flag !== undefined).join(', ')
    refuseOption(command, `${flags} <value>`, `${plain} is for a new service; say ${add}`
      + (known.has(remove) ? `, or ${remove} to take one away` : ''))
  }
  if (known.has('--mount-add') && !known.has('--tmpfs')) {
    refuseOption(command, '--tmpfs <folder>', '--tmpfs is for a new service; say --mount-add '
      + 'type=tmpfs,target=FOLDER, or --mount-rm FOLDER to take one away')
  }
  if (known.has('--env-add')) {
    refuseOption(command, '--env-file <file>', '--env-file is for a new service; use --env-add for each variable')
  }
  for (const what of KEPT) {
    if (known.has(`--${what}`)) continue
    refuseOption(command, `--${what} <${what}>`, `a service keeps its ${what}; make another one with: `
      + `tapmesh service create --${what}`)
  }
}

const NO_BUILD = 'images are made elsewhere, such as by podman build, and come from a registry or by tapmesh image load'
const ENDED = 'a task that has ended does not begin again: run it anew'
const ROLE = 'a node has its role by the token with which it joins: let it leave, and join again'
/** Commands of Docker that are not here, and why. */
const ABSENT: Readonly<Record<string, string>> = {
  build: NO_BUILD, commit: NO_BUILD, push: NO_BUILD, save: NO_BUILD, tag: NO_BUILD,
  start: ENDED, restart: ENDED, promote: ROLE, demote: ROLE,
}

/** Why there is no such command; null: it is none of Docker's either. */
export function absenceOf(command: string): string | null {
  return Object.hasOwn(ABSENT, command) ? ABSENT[command]! : null
}
