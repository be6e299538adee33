// tapmesh policy inspect: policies as the API returns them, or in lines for people.
import type { Command } from 'commander'
import { defineInspect } from '../inspections.ts'
import { addExample } from '../words.ts'
import { policyPretty } from './text.ts'

export function define(command: Command): void {
  command.argument('<name...>', 'policy names or IDs')
  defineInspect(command, '{{json .spec.targets}}', (client, name) => client.policy(name),
    async (client, name) => policyPretty(await client.policy(name)))
  addExample(command, 'tapmesh policy inspect --pretty db', "tapmesh policy inspect -f '{{json .spec.ingress}}' db")
}
