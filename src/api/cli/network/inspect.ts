// tapmesh network inspect: a JSON array in Docker's shape.
import type { Command } from 'commander'
import { defineInspect } from '../inspections.ts'
import { addExample } from '../words.ts'
import { networkInspection, servicesInspection } from '../../docker/views/network.ts'

export function define(command: Command): void {
  command
    .description('Display detailed information on one or more networks. Skipped lists the subnets that automatic '
      + 'allocation passed over; PendingAddresses lists tasks and services still waiting for an address.')
    .argument('<name...>', 'network names or IDs')
    .option('-v, --verbose', 'include services and their tasks on all nodes')
  defineInspect(command, '{{json .Labels}}', async (client, name) => {
    const network = await client.network(name)
    if (command.getOptionValue('verbose') !== true) return networkInspection(network)
    return { ...networkInspection(network), Services: servicesInspection(await client.networkServices(network.id)) }
  })
  addExample(command, 'tapmesh network inspect mynet',
    "tapmesh network inspect -f '{{json .Peers}}' mynet")
}
