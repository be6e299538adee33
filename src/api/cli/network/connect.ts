// tapmesh network connect: a task that runs gets an interface in one more network.
import type { Command } from 'commander'
import { UsageError } from '../../../base/errors.ts'
import { clientOf } from '../connect.ts'
import { taskAttachmentOf } from '../../values/network-attachment.ts'
import { addExample } from '../words.ts'

export function define(command: Command): void {
  command
    .description('Connect a running task to a network. The new interface gets the first free name of eth0, eth1, … For '
      + 'the tasks of a service, use `tapmesh service update --network-add`.')
    .argument('<network>', 'network name or ID, or any form of `run --network`')
    .argument('<task>', 'name or ID of a task on this node')
    .option('--ip <address>', 'IPv4 address (default: the next free address)')
    .option('--ip6 <address>', 'IPv6 address; it also selects the IPv4 address with the same host number')
    .action(async (text: string, task: string, { ip, ip6 }: { ip?: string; ip6?: string }) => {
      const { network, address = ip, address6 = ip6 } = taskAttachmentOf(text, 'network')
      if ((ip ?? address) !== address || (ip6 ?? address6) !== address6) {
        throw new UsageError(`conflicting options: "${text}" has another address than --ip or --ip6; specify only one`)
      }
      await clientOf(command).connectTask(network, { task, address, address6 })
    })
  addExample(command, 'tapmesh network connect mynet web',
    'tapmesh network connect --ip 10.0.1.8 mynet web')
}
