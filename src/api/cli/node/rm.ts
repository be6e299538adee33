// tapmesh node rm: forget nodes that will not come back. What they knew is worth nothing then.
import type { Command } from 'commander'
import { reportingEndOfVoting } from '../cluster/voting.ts'
import { clientOf } from '../connect.ts'
import { complain } from '../failure.ts'
import { actOnEach } from '../output.ts'
import { addExample } from '../words.ts'
import { departureWarnings } from './volumes.ts'

export function define(command: Command): void {
  command
    .argument('<name...>', 'node names or IDs')
    .option('-f, --force', 'remove a node even if it is up; with the full ID of a node that is no longer listed, '
      + 'revoke its certificate')
    .action((names: string[], { force }: { force?: boolean }) =>
      actOnEach(names, async name => {
        const client = clientOf(command)
        const warnings = await departureWarnings(client, name)
        await reportingEndOfVoting(client, () => client.removeNode(name, force))
        for (const warning of warnings) complain(warning)
      }))
  addExample(command, 'tapmesh node rm node3')
}
