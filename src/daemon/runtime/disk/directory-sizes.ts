// Measures directories with du(1), so that millions of files cost the daemon's thread nothing.
import { existsSync } from 'node:fs'
import { TapmeshError } from '../../../base/errors.ts'
import { closeDescriptor, openMemory } from '../../../kernel/descriptor.ts'
import { runTreeCommand } from '../../../kernel/process/tree-command.ts'

export const MEASURE_MS_MAX = 600_000
const OUTPUT_BYTES_MAX = 32 << 20
/** Errors are about files that a task has deleted meanwhile, and contain names that the task chose. */
const DU = 'nice du --summarize --one-file-system --block-size=1 --null --files0-from=- 2>/dev/null'

export type Sizes = ReadonlyMap<string, number>

/** The allocated bytes of each key's directory, or 0 if it has none. Symbolic links are not followed. */
export async function directorySizes(keys: readonly string[], pathOf: (key: string) => string): Promise<Sizes> {
  const paths = keys.map(pathOf).filter(path => existsSync(path))
  const output = paths.length === 0 ? '' : await runDu(paths)
  const sizes = new Map(output.split('\0').map(line => [line.slice(line.indexOf('\t') + 1), Number.parseInt(line)]))
  return new Map(keys.map(key => [key, sizes.get(pathOf(key)) ?? 0]))
}

async function runDu(paths: readonly string[]): Promise<string> {
  const input = openMemory(Buffer.from(paths.join('\0')))
  try {
    const { exitCode, output } = await runTreeCommand(DU, [],
      { timeoutMs: MEASURE_MS_MAX, outputBytesMax: OUTPUT_BYTES_MAX, input })
    if (exitCode === 0 || exitCode === 1) return output
    const cause = exitCode === null ? `took over ${MEASURE_MS_MAX / 60_000} minutes` : `exited with code ${exitCode}`
    throw new TapmeshError('TM_STORE', `cannot measure disk usage: du ${cause}; run it on the state directory instead`)
  } finally {
    closeDescriptor(input)
  }
}
