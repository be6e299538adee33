// tapmesh vtep add: where to send what no local port has, as plain flood-and-learn VXLAN.
import type { Command } from 'commander'
import { clientOf } from '../connect.ts'
import { print } from '../output.ts'
import { addExample } from '../words.ts'

type Options = { network?: string; remoteChecksum?: boolean }

export function define(command: Command): void {
  command
    .description('Add remote VXLAN tunnel endpoints for flood-and-learn forwarding, such as hosts outside a cluster or '
      + 'kernel VXLAN devices.')
    .argument('<address...>', 'underlay addresses, as IP, IP:PORT or [IPv6]:PORT')
    .option('--network <network>', 'add them to this network only (default: all networks)')
    .option('--remote-checksum', 'use remote checksum offload; the VTEP must be a tapmesh node or a kernel VXLAN '
      + 'device with remcsumrx')
    .action(async (addresses: string[], { network, remoteChecksum }: Options) => {
      for (const address of addresses) {
        const vtep = await clientOf(command).addVtep({ address, network, remoteChecksum })
        print(vtep.address)
      }
    })
  addExample(command, 'tapmesh vtep add 192.168.56.12 192.168.56.13',
    'tapmesh vtep add 192.168.56.13:8472 --network mynet', 'tapmesh vtep add fd00::12 "[fd00::13]:4790"')
}
