// tapmesh secret rm, config rm: prints the name of each that it removed.
import type { Command } from 'commander'
import { clientOf, addSocketOption } from '../connect.ts'
import { forEachName } from '../output.ts'
import { addExample } from '../words.ts'
import { kindOf } from './text.ts'

export function define(command: Command): void {
  const kind = kindOf(command)
  command
    .argument('<name...>', `${kind} names or IDs`)
    .action(async (names: string[]) => {
      const client = clientOf(command)
      await forEachName(names, async name => {
        await (kind === 'secret' ? client.removeSecret(name) : client.removeConfig(name))
        return name
      })
    })
  addSocketOption(command)
  addExample(command, `tapmesh ${kind} rm ${kind === 'secret' ? 'db-password' : 'site.conf'}`)
}
