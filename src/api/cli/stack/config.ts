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
    .description('Print the stack that files make together, with variables filled in. Nothing is deployed.')
    .option('-c, --compose-file <file>', 'stack file, "-" for the standard input; of several the later counts more', collect)
    .action(({ composeFile = [] }: { composeFile?: string[] }) => {
      if (composeFile.length === 0) throw new UsageError('name a stack file: --compose-file FILE')
      const { stack, warnings } = readStack(composeFile, process.env)
      for (const line of warnings) complain(line)
      print(stringify(stack, { sortMapEntries: true, aliasDuplicateObjects: false }).trimEnd())
    })
  addExample(command, 'tapmesh stack config -c stack.yml -c production.yml')
}
