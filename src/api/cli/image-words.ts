// IMAGE [COMMAND] [ARG…], as `run` and `service create` take it in Docker. A program of the hosts is asked for
// by the same words, and always was: after "--" they are nothing else.
import type { Command } from 'commander'
import { isImageName, isSurelyImage } from '../../cluster/services/image-names.ts'
import { commandOf } from './words.ts'

export type ImageOptions = { image?: string; entrypoint?: string; healthcheck?: boolean; rootfs?: string; runtime?: string }

type Asked = {
  command: string[]
  image?: string | undefined
  orImage?: boolean | undefined
  entrypoint?: string[] | undefined
  noHealthcheck?: boolean | undefined
}

export function addImageOptions(command: Command): void {
  command
    .option('--image <image>', 'image to run; any command and arguments are passed to it')
    .option('--entrypoint <command>', "override the image's entrypoint; quote it as one argument")
}

/** @param words what stands behind the options */
export function imageWords(command: Command, words: string[], options: ImageOptions): Asked {
  const entrypoint = options.entrypoint === undefined ? undefined : commandOf(options.entrypoint)
  const noHealthcheck = options.healthcheck === false || undefined
  const [first = '', ...args] = words
  if (options.image !== undefined) return { command: words, image: options.image, entrypoint, noHealthcheck }
  const isPlain = options.rootfs !== undefined || options.runtime !== undefined || isAfterDashes(command, words)
  if (words.length === 0 || isPlain) return { command: words, entrypoint }
  if (isSurelyImage(first)) return { command: args, image: first, entrypoint, noHealthcheck }
  return { command: words, orImage: isImageName(first) || undefined, entrypoint, noHealthcheck }
}

/** commander takes "--" away, but keeps all that was typed. */
function isAfterDashes(command: Command, words: readonly string[]): boolean {
  let root: Command = command
  while (root.parent !== null) root = root.parent
  const { rawArgs = [] } = root as Command & { rawArgs?: string[] }
  return rawArgs.at(-words.length - 1) === '--'
}
