// tapmesh stack config: what the files say together, as `docker stack config` prints it.
import type { Command } from 'commander'
import { stringify } from 'yaml'
import { UsageError } from '../../../base/errors.ts'
import { complain } from '../failure.ts'
import { print } from '../output.ts'
import { addExample, collect } from '../words.ts'
import { readStack } from './file/read.ts'

export function define(command: Command): void {
  command
    .description('Print the final stack file, after merging and variable interpolation. Nothing is deployed.')
    .option('-c, --compose-file <file>', 'path to a Compose file, or "-" for stdin; later files override earlier ones',
      collect)
    .action(({ composeFile = [] }: { composeFile?: string[] }) => {
      if (composeFile.length === 0) throw new UsageError('specify a Compose file with --compose-file')
      const { stack, warnings } = readStack(composeFile, process.env)
      for (const line of warnings) complain(line)
      print(stringify(stack, { sortMapEntries: true, aliasDuplicateObjects: false }).trimEnd())
    })
  addExample(command, 'tapmesh stack config -c stack.yml -c production.yml')
}
