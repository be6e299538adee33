// The command line of scripts/format.
import { join, relative } from 'node:path'
import { EXEMPT_LIST, formatFiles, selectedFiles } from './format.ts'

const ROOT = join(import.meta.dirname, '..', '..')
const USAGE = `usage: scripts/format [--check] [FILE…]

Formats the named files, or all TypeScript files that are not listed in ${EXEMPT_LIST}.
That list has the files that are older than the formatter. Remove a file from it when you rewrite the file, and
change its line when you only move it.

  --check   change nothing; list the files that need formatting, and exit with 1 if there are any`

function main(args: readonly string[]): number {
  if (args.includes('--help') || args.includes('-h')) {
    console.log(USAGE)
    return 0
  }
  const isCheck = args.includes('--check')
  const selected = selectedFiles(ROOT)
  const named = args.filter(arg => arg !== '--check')
  const invalid = named.find(arg => !selected.includes(relative(ROOT, arg)))
  if (invalid !== undefined) {
    const cause = invalid.startsWith('-') ? 'unknown option' : `not a TypeScript file, or listed in ${EXEMPT_LIST}`
    console.error(`format: ${invalid}: ${cause}; see scripts/format --help`)
    return 2
  }
  const files = named.length > 0 ? named.map(file => relative(ROOT, file)) : selected
  const { changed, errors } = formatFiles(ROOT, files, isCheck ? 'check' : 'write')
  for (const error of errors) console.error(`format: ${error}`)
  for (const file of changed) {
    if (isCheck) console.error(`format: ${file} is not formatted; run scripts/format`)
    else console.log(file)
  }
  return errors.length > 0 || (isCheck && changed.length > 0) ? 1 : 0
}

process.exitCode = main(process.argv.slice(2))
