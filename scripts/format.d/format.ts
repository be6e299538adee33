// Selects the files that the formatter applies to, and formats or checks them. Older files are exempt through a list
// rather than through git, so the selection is the same in a shallow clone and in an archive.
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { messageOf } from '../../src/base/errors.ts'
import { makeFormatter } from './style.ts'

export const EXEMPT_LIST = 'scripts/format.d/exempt.txt'
const DIRECTORIES = ['bench', 'examples', 'native-tests', 'scripts', 'src']

export type Outcome = Readonly<{ changed: string[]; errors: string[] }>

/** The TypeScript files of the tree that are not exempt, relative to `root`. */
export function selectedFiles(root: string): string[] {
  const exempt = new Set(readFileSync(join(root, EXEMPT_LIST), 'utf8').split('\n'))
  return DIRECTORIES.filter(directory => existsSync(join(root, directory)))
    .flatMap(directory => filesBelow(root, directory)).filter(file => !exempt.has(file)).sort()
}

export function formatFiles(root: string, files: readonly string[], mode: 'check' | 'write'): Outcome {
  const format = makeFormatter()
  const outcome: Outcome = { changed: [], errors: [] }
  for (const file of files) {
    try {
      const before = readFileSync(join(root, file), 'utf8')
      const after = format(file, before)
      if (after === before) continue
      if (mode === 'write') writeFileSync(join(root, file), after)
      outcome.changed.push(file)
    } catch (error) {
      outcome.errors.push(`cannot format ${file}: ${messageOf(error)}`)
    }
  }
  return outcome
}

function filesBelow(root: string, directory: string): string[] {
  return readdirSync(join(root, directory), { withFileTypes: true }).flatMap(entry => {
    const path = join(directory, entry.name)
    if (entry.name.startsWith('.') || entry.name === 'node_modules') return []
    if (entry.isDirectory()) return filesBelow(root, path)
    return entry.isFile() && /\.tsx?$/.test(path) ? [path] : []
  })
}
