// tapmesh stack ps: the tasks of all services of a stack.
import type { Command } from 'commander'
import { clientOf } from '../connect.ts'
import { addListOptions, type ListOptions, printList } from '../listing.ts'
import { SERVICE_TASKS, taskRows } from '../service/tasks.ts'
import { addExample } from '../words.ts'
import { servicesOf } from './text.ts'

export function define(command: Command): void {
  command.argument('<stack>', 'name of the stack')
  addListOptions(command, SERVICE_TASKS)
  command.action(async (stack: string, options: ListOptions) => {
    const client = clientOf(command)
    const tasks = await Promise.all((await servicesOf(client, stack)).map(({ id }) => client.serviceTasks(id)))
    printList(SERVICE_TASKS, taskRows(tasks.flat(), options), options)
  })
  addExample(command, 'tapmesh stack ps shop', 'tapmesh stack ps --no-trunc shop')
}
