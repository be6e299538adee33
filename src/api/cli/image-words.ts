// Parses IMAGE [COMMAND] [ARG…], as Docker's `run` and `service create` do. The same arguments can name a program on
// the hosts, as they always could; after "--" they always do.
import type { Command } from 'commander'
import { isImageName, isSurelyImage } from '../../cluster/services/spec/image-names.ts'
import type { TaskRun } from '../client.ts'
import { complain } from './failure.ts'

/** Many programs have these letters as options too, so they count only with a value in Docker's form. */
const SHORT_OPTION = /^(?:-p \S*\d:\d|-v \S+:\/|-e \w+=)/

type DecidingOption = 'entrypoint' | 'image' | 'rootfs' | 'runtime'

/** @param words the arguments after the options */
export function imageWords(command: Command, words: string[],
  { entrypoint, image, rootfs, runtime }: Readonly<Partial<Record<DecidingOption, unknown>>>,
): Pick<TaskRun, 'command' | 'image' | 'orImage'> {
  const [first, ...args] = words
  const isDecided = (image ?? rootfs ?? runtime) !== undefined || isAfterDashes(command, words)
  if (first === undefined || isDecided || !(isSurelyImage(first) || isImageName(first))) {
    if (entrypoint !== undefined && image === undefined) {
      complain('warning: --entrypoint is ignored without an image; remove it, or specify --image')
    }
    return { command: words }
  }
  warnOfLateOptions(command, first, args)
  // Only an image has an entrypoint, so this cannot mean a program of the same name, such as busybox.
  return isSurelyImage(first) || entrypoint !== undefined ? { command: args, image: first }
    : { command: words, orImage: true }
}

/** Only a warning, because the entrypoint may have options of the same names. Those after a command are its own. */
function warnOfLateOptions({ options }: Command, image: string, args: readonly string[]): void {
  if (args[0]?.startsWith('-') !== true) return
  const late = args.map(word => word.split('=')[0]).filter((name, n) =>
    options.some(({ hidden, long }) => !hidden && long === name) || SHORT_OPTION.test(`${name} ${args[n + 1]}`))
  if (late.length === 0) return
  complain(`warning: options after "${image}" are passed as its arguments (${[...new Set(late)].join(', ')}); `
    + `if they are for tapmesh, put them before "${image}"`)
}

/** commander removes "--" from the parsed arguments, but keeps the raw ones. */
function isAfterDashes(command: Command, words: readonly string[]): boolean {
  let root: Command = command
  while (root.parent !== null) root = root.parent
  const { rawArgs = [] } = root as Command & { rawArgs?: string[] }
  return rawArgs.at(-words.length - 1) === '--'
}
