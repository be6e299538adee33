// tapmesh network hide: removes this host's interface from networks.
import type { Command } from 'commander'
import { clientOf } from '../connect.ts'
import { actOnEach } from '../output.ts'
import { addExample } from '../words.ts'

export function define(command: Command): void {
  command
    .description("Remove this host's interface and address from one or more networks. Other nodes are not affected.")
    .argument('<network...>', 'network names or IDs')
    .action((names: string[]) => actOnEach(names, name => clientOf(command).hideNetwork(name)))
  addExample(command, 'tapmesh network hide mynet')
}
