// Environment files, as Docker reads them: for --env-file, and for env_file in stack files.
import { codePointOf, plainText, UNUSUAL_SPACE } from '../../base/encoding.ts'
import { UsageError } from '../../base/errors.ts'
import { readInput } from './input-file.ts'

export const ENV_FILE_BYTES_MAX = 1 << 20

export type Variables = Readonly<Record<string, string | undefined>>

export function variableOf(variables: Variables, name: string): string | undefined {
  return Object.hasOwn(variables, name) ? variables[name] : undefined
}

/**
 * The "NAME=VALUE" entries of a file, in order.
 * @throws NotFoundError if the file cannot be read; UsageError with file and line if it is malformed
 */
export function readEnvFile(path: string, variables: Variables): string[] {
  return parseEnvFile(readInput(path, ENV_FILE_BYTES_MAX), path, variables)
}

/** For --env-file: a name without a value takes its value from this process. */
export function environmentIn(path: string): string[] {
  return readEnvFile(path, process.env)
}

/**
 * One NAME=VALUE per line. The value is literal, including quotes and trailing spaces. NAME alone takes its value
 * from `variables`, and is left out if it is not set there. Empty lines and lines that start with "#" are skipped.
 */
export function parseEnvFile(bytes: Uint8Array, path: string, variables: Variables): string[] {
  return plainText(bytes, path).split('\n').flatMap((written, n) => {
    const line = written.trimStart()
    if (line === '' || line.startsWith('#')) return []
    const at = line.indexOf('=')
    const name = at < 0 ? line.trimEnd() : line.slice(0, at)
    const problem = problemOf(name)
    if (problem !== null) throw new UsageError(`${path}:${n + 1}: ${problem}`, { path, line: n + 1 })
    if (at >= 0) return [line]
    const value = variableOf(variables, name)
    return value === undefined ? [] : [`${name}=${value}`]
  })
}

/** Messages never quote the line: it may be part of a password. */
function problemOf(name: string): string | null {
  if (name === '') return 'missing variable name; use NAME=VALUE'
  if (/^export\s+\S/.test(name)) return 'an environment file is not a shell script; remove "export"'
  const [unusual] = UNUSUAL_SPACE.exec(name) ?? []
  if (unusual !== undefined) return `the variable name contains the character ${codePointOf(unusual)}; remove it`
  return /\s/.test(name) ? 'the variable name contains whitespace; use NAME=VALUE, one per line' : null
}
