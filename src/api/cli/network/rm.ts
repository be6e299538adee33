// tapmesh network rm: prints the name of each network that it removed.
import type { Command } from 'commander'
import { clientOf } from '../connect.ts'
import { actOnEach } from '../output.ts'
import { addExample } from '../words.ts'

export function define(command: Command): void {
  command
    .argument('<name...>', 'network names or IDs')
    .action((names: string[]) => actOnEach(names, name => clientOf(command).removeNetwork(name)))
  addExample(command, 'tapmesh network rm mynet')
}
