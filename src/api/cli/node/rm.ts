// tapmesh node rm: forget nodes that will not come back. What they knew is worth nothing then.
import type { Command } from 'commander'
import { clientOf } from '../connect.ts'
import { complain } from '../failure.ts'
import { actOnEach } from '../output.ts'
import { addExample } from '../words.ts'
import { volumesInUseOn } from './volumes.ts'

export function define(command: Command): void {
  command
    .argument('<name...>', 'node names or IDs')
    .option('-f, --force', 'remove a node even if it is up; with the full ID of a node that is no longer listed, '
      + 'revoke its certificate')
    .action((names: string[], { force }: { force?: boolean }) =>
      actOnEach(names, async name => {
        const client = clientOf(command)
        const volumes = await volumesInUseOn(client, name, 'remove')
        await client.removeNode(name, force)
        if (volumes === null) return
        complain(`warning: services start on other nodes without the data in the volumes of ${name}: ${volumes}`)
      }))
  addExample(command, 'tapmesh node rm node3')
}
