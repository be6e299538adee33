// tapmesh secret rm, config rm: prints the name of each removed object.
import type { Command } from 'commander'
import { clientOf } from '../connect.ts'
import { actOnEach } from '../output.ts'
import { addExample } from '../words.ts'
import { kindOf } from './text.ts'

export function define(command: Command): void {
  const kind = kindOf(command)
  command
    .argument('<name...>', `${kind} names or IDs`)
    .action((names: string[]) =>
      actOnEach(names, name => clientOf(command)[kind === 'secret' ? 'removeSecret' : 'removeConfig'](name)))
  addExample(command, `tapmesh ${kind} rm ${kind === 'secret' ? 'db-password' : 'site.conf'}`)
}
