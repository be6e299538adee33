// tapmesh vtep rm: forgets a VTEP that was named by hand.
import type { Command } from 'commander'
import { clientOf } from '../connect.ts'
import { print } from '../output.ts'
import { addExample } from '../words.ts'

export function define(command: Command): void {
  command
    .argument('<address>', 'underlay address, as given to `tapmesh vtep add`')
    .option('--network <network>', 'network that the VTEP was added to')
    .action(async (address: string, { network }: { network?: string }) => {
      await clientOf(command).removeVtep({ address, network })
      print(address)
    })
  addExample(command, 'tapmesh vtep rm 192.168.56.12',
    'tapmesh vtep rm 192.168.56.13 --network mynet')
}
