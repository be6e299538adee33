// File names on the command line that are not UTF-8. Node decodes their bytes to U+FFFD, which names another file.
import { readFileSync } from 'node:fs'
import { UsageError } from '../../base/errors.ts'

const REPLACEMENT = '\uFFFD'

/** @param path an argument, or the end of one as in `--output=PATH` */
export function pathBytes(path: string): Buffer {
  if (!path.includes(REPLACEMENT)) return Buffer.from(path)
  const words = readFileSync('/proc/self/cmdline', 'latin1').split('\0')
  const decoded = (word: string): string => Buffer.from(word, 'latin1').toString()
  const spellings = new Set(
    words.filter(word => decoded(word).endsWith(path)).map(word => word.slice(decoded(word).length - path.length)),
  )
  const [spelling] = spellings
  if (spellings.size === 1 && decoded(spelling!) === path) return Buffer.from(spelling!, 'latin1')
  throw new UsageError(`cannot decode the file name "${path}"; rename the file, or use stdin or stdout`)
}
