// tapmesh fault rm: removes injected faults.
import type { Command } from 'commander'
import { UsageError } from '../../../base/errors.ts'
import { clientOf } from '../connect.ts'
import { actOnEach, print } from '../output.ts'
import { addExample } from '../words.ts'

export function define(command: Command): void {
  command
    .argument('[id...]', 'fault IDs, as shown by `tapmesh fault ls`')
    .option('--all', 'remove all faults on this node')
    .action(async (ids: string[], { all }: { all?: boolean }) => {
      if ((all === true) === (ids.length > 0)) throw new UsageError('specify either fault IDs or --all')
      const client = clientOf(command)
      if (all === true) return print((await client.removeFaults()).join('\n'))
      await actOnEach(ids, id => client.removeFault(id))
    })
  addExample(command, 'tapmesh fault rm 1', 'tapmesh fault rm --all')
}
