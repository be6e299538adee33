// tapmesh network expose: gives this host an address in a network, and prints it.
import type { Command } from 'commander'
import { clientOf } from '../connect.ts'
import { print } from '../output.ts'
import { addExample } from '../words.ts'

export function define(command: Command): void {
  command
    .description('Give this host an interface in a network, and print its address. The host can then reach tasks and '
      + 'VIPs, and resolve their names at 127.0.0.13. Tasks can reach the host at that address.')
    .argument('<network>', 'network name or ID')
    .option('--route', 'also forward traffic from other hosts into the network; omit it to stop forwarding')
    .action(async (network: string, { route = false }: { route?: boolean }) => {
      const client = clientOf(command)
      const { exposure } = await client.exposeNetwork(network, { route })
      print(exposure?.address ?? '')
      if (exposure?.error) process.stderr.write(`Warning: ${exposure.error}\n`)
      for (const { help, hinders, reason } of (await client.status()).obstacles) {
        if (hinders === 'host access') process.stderr.write(`Warning: ${reason}; run:\n  ${help.join('\n  ')}\n`)
      }
    })
  addExample(command, 'tapmesh network expose mynet', 'tapmesh network expose --route mynet')
}
