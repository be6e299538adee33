// tapmesh stack services: lists one stack's services in the format of `service ls`.
import type { Command } from 'commander'
import { clientOf } from '../connect.ts'
import { addListOptions, type ListOptions, printList } from '../listing.ts'
import { SERVICES } from '../service/ls.ts'
import { addExample } from '../words.ts'
import { servicesOf } from './text.ts'

export function define(command: Command): void {
  command.argument('<stack>', 'name of the stack')
  addListOptions(command, SERVICES)
  command.action(async (stack: string, options: ListOptions) =>
    printList(SERVICES, await servicesOf(clientOf(command), stack), options))
  addExample(command, 'tapmesh stack services shop')
}
