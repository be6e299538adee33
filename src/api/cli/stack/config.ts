// tapmesh stack config: prints the merged stack files, as `docker stack config` does.
import type { Command } from 'commander'
import { Document, Scalar, visit } from 'yaml'
import { UNUSUAL_SPACE } from '../../../base/encoding.ts'
import { UsageError } from '../../../base/errors.ts'
import { complain } from '../failure.ts'
import { print } from '../output.ts'
import { addExample } from '../words.ts'
import { addFileOption } from './file-option.ts'
import { readStack } from './file/read.ts'
import type { Stack } from './file/shape.ts'

/** These characters survive in YAML only if they are escaped. */
const INVISIBLE = new RegExp(`(?!\\n)\\p{Cc}|[\\u2028\\u2029]|${UNUSUAL_SPACE.source}`, 'gu')

export function define(command: Command): void {
  command
    .description('Print the final stack file, after merging and variable interpolation. Nothing is deployed.')
  addFileOption(command)
  command
    .action(({ composeFile = [] }: { composeFile?: string[] }) => {
      if (composeFile.length === 0) throw new UsageError('specify a Compose file with --compose-file')
      const { stack, warnings } = readStack(composeFile, process.env)
      for (const line of warnings) complain(line)
      print(stackText(stack))
    })
  addExample(command, 'tapmesh stack config -c stack.yml -c production.yml')
}

/** A stack file with the same effect, in any directory and environment. Docker reads it as YAML 1.1. */
function stackText(stack: Stack): string {
  const document = new Document(stack, { sortMapEntries: true, aliasDuplicateObjects: false, compat: 'yaml-1.1' })
  // The variables from env_file are already in "environment".
  for (const name of Object.keys(stack.services ?? {})) document.deleteIn(['services', name, 'env_file'])
  visit(document, { Scalar(role, node) {
    if (typeof node.value !== 'string') return
    if (node.value === '<<' || node.value.search(INVISIBLE) >= 0) node.type = Scalar.QUOTE_DOUBLE
    if (role !== 'key') node.value = node.value.replaceAll('$', () => '$$')
  } })
  return document.toString({ blockQuote: false, doubleQuotedAsJSON: true }).trimEnd()
    .replaceAll(INVISIBLE, character => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`)
}
