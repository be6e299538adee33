// tapmesh address rm: prints each address that it removed.
import type { Command } from 'commander'
import { clientOf } from '../connect.ts'
import { actOnEach } from '../output.ts'
import { addExample } from '../words.ts'

export function define(command: Command): void {
  command
    .description('Remove one or more floating addresses. The connections to them end.')
    .argument('<address...>', 'floating addresses')
    .option('-f, --force', 'remove an address even if services publish ports on it alone')
    .action((addresses: string[], { force }: { force?: boolean }) =>
      actOnEach(addresses, address => clientOf(command).removeFloatingAddress(address, { force }))
    )
  addExample(command, 'tapmesh address rm 192.168.56.10')
}
