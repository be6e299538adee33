// tapmesh service inspect: services as a JSON array in Docker's shape, or in lines for people.
import type { Command } from 'commander'
import { defineInspect } from '../inspections.ts'
import { addExample } from '../words.ts'
import { serviceInspection } from '../../docker/views/service.ts'
import { servicePretty } from './inspection.ts'

export function define(command: Command): void {
  command.argument('<service...>', 'service names or IDs')
  defineInspect(command, '{{json .Spec.Labels}}',
    async (client, name) => serviceInspection(await client.service(name)),
    async (client, name) => servicePretty(await client.service(name), Date.now()))
  addExample(command, 'tapmesh service inspect --pretty web',
    "tapmesh service inspect --format '{{json .Endpoint.VirtualIPs}}' web")
}
