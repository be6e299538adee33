// tapmesh secret inspect, config inspect: a JSON array in Docker's format, or readable text. A secret's content is
// never shown.
import type { Command } from 'commander'
import { configInspection, secretInspection } from '../../docker/views/secret.ts'
import { defineInspect } from '../inspections.ts'
import { addExample } from '../words.ts'
import { configPretty, kindOf, secretPretty } from './text.ts'

export function define(command: Command): void {
  const kind = kindOf(command)
  command.argument('<name...>', `${kind} names or IDs`)
  defineInspect(command, '{{json .Spec.Labels}}',
    async (client, name) => kind === 'secret'
      ? secretInspection(await client.secret(name)) : configInspection(await client.config(name)),
    async (client, name) => kind === 'secret'
      ? secretPretty(await client.secret(name)) : configPretty(await client.config(name)))
  addExample(command, ...kind === 'secret' ? ['tapmesh secret inspect db-password']
    : ['tapmesh config inspect --pretty site.conf', "tapmesh config inspect -f '{{json .Spec}}' site.conf"])
}
