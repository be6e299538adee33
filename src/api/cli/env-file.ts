// --env-file: a variable a line, as Docker reads them.
import { readFileSync, statSync } from 'node:fs'
import { plainText } from '../../base/encoding.ts'
import { NotFoundError, UsageError } from '../../base/errors.ts'
import { environmentOf } from './words.ts'

const FILE_OCTETS_MAX = 1 << 20

/**
 * "KEY=VALUE" a line, as it stands there; "KEY" takes the value that this process has. Empty lines and
 * those that begin with "#" say nothing.
 * @throws UsageError a line has no key
 */
export function environmentIn(path: string): string[] {
  const lines = textOf(path).split('\n').map(line => line.trimStart())
    .filter(line => line !== '' && !line.startsWith('#'))
  for (const line of lines) {
    if (/^[^\s=]+(?:=|$)/.test(line)) continue
    throw new UsageError(`--env-file ${path}: "${line}" is no variable; write KEY=VALUE`, { path })
  }
  return environmentOf(lines)
}

function textOf(path: string): string {
  try {
    if (statSync(path).size <= FILE_OCTETS_MAX) return plainText(readFileSync(path))
  } catch (error) {
    throw new NotFoundError(`cannot read --env-file ${path}: ${(error as Error).message}`, { path })
  }
  throw new UsageError(`--env-file ${path} is longer than ${FILE_OCTETS_MAX} octets`, { path })
}
