// IMAGE [COMMAND] [ARG…], as `run` and `service create` take it in Docker. A program of the hosts is asked for
// by the same words, and always was: after "--" they are nothing else.
import type { Command } from 'commander'
import { isImageName, isSurelyImage } from '../../cluster/services/spec/image-names.ts'
import type { TaskRun } from '../client.ts'

/** @param words what follows the options */
export function imageWords(command: Command, words: string[],
  { image, rootfs, runtime }: Readonly<Partial<Record<'image' | 'rootfs' | 'runtime', unknown>>>,
): Pick<TaskRun, 'command' | 'image' | 'orImage'> {
  const [first, ...args] = words
  const isDecided = (image ?? rootfs ?? runtime) !== undefined || isAfterDashes(command, words)
  if (first === undefined || isDecided) return { command: words }
  return isSurelyImage(first) ? { command: args, image: first }
    : { command: words, orImage: isImageName(first) || undefined }
}

/** commander takes "--" away, but keeps all that was typed. */
function isAfterDashes(command: Command, words: readonly string[]): boolean {
  let root: Command = command
  while (root.parent !== null) root = root.parent
  const { rawArgs = [] } = root as Command & { rawArgs?: string[] }
  return rawArgs.at(-words.length - 1) === '--'
}
