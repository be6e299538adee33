// tapmesh network inspect: a JSON array in Docker's shape.
import type { Command } from 'commander'
import { clientOf, addSocketOption } from '../connect.ts'
import { addInspectOptions, type InspectOptions, printInspections } from '../inspections.ts'
import { addExample } from '../words.ts'
import { networkInspection, servicesInspection } from './text.ts'

export function define(command: Command): void {
  command
    .description('Display detailed information on one or more networks. Skipped lists the subnets that automatic '
      + 'allocation passed over; Lacks lists tasks and services still waiting for an address.')
    .argument('<name...>', 'network names or IDs')
    .option('-v, --verbose', 'include services and their tasks on all nodes')
    .action(async (names: string[], options: InspectOptions & { verbose?: boolean }) => {
      const client = clientOf(command)
      await printInspections(names, async name => {
        const network = await client.network(name)
        if (options.verbose !== true) return networkInspection(network)
        const services = await client.networkServices(network.id)
        return { ...networkInspection(network), Services: servicesInspection(services) }
      }, options)
    })
  addInspectOptions(command, '{{json .Labels}}')
  addSocketOption(command)
  addExample(command, 'tapmesh network inspect mynet',
    "tapmesh network inspect -f '{{json .Peers}}' mynet")
}
