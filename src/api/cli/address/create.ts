// tapmesh address create: prints the address once a node holds it.
import type { Command } from 'commander'
import { clientOf } from '../connect.ts'
import { addExample, collect } from '../words.ts'
import { onPartitionOption, type SharedOptions } from './options.ts'
import { reportChange } from './report.ts'

type Options = SharedOptions & { constraint?: string[]; service?: string[] }

export function define(command: Command): void {
  command
    .description(
      'Create a floating address. One node holds it, announces it on the LAN and serves the published ports on '
        + 'it. Another node takes it over when that one fails, cannot serve or is drained.',
    )
    .argument('<address>', "an unused IPv4 or IPv6 address in a subnet of the nodes' LAN")
    .option('--constraint <constraint>', 'which nodes may hold it, such as node.labels.edge==true (repeatable)',
      collect)
    .option('--service <name>', 'follow this service, and none that is not named (repeatable)', collect)
    .addOption(onPartitionOption())
    .action(async (address: string, { constraint, onPartition, service }: Options) =>
      reportChange(
        await clientOf(command).createFloatingAddress({ address, constraints: constraint, onPartition,
          services: service }),
      )
    )
  addExample(command, 'tapmesh address create 192.168.56.10',
    'tapmesh address create --constraint node.role==worker fd00:56::10')
}
