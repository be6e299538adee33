// tapmesh service ps: the tasks of services on all nodes, and those that were before them.
import type { Command } from 'commander'
import { clientOf } from '../connect.ts'
import { addListOptions, type ListOptions, printList } from '../listing.ts'
import { addExample } from '../words.ts'
import { SERVICE_TASKS, taskRows } from './tasks.ts'

export function define(command: Command): void {
  command
    .description("List the tasks of one or more services on all nodes. A slot's earlier tasks appear below its newest "
      + 'task, marked with \\_. A slot without a task is shown as Pending, with the reason.')
    .argument('<service...>', 'service names or IDs')
  addListOptions(command, SERVICE_TASKS)
  command.action(async (names: string[], options: ListOptions) => {
    const client = clientOf(command)
    const tasks = await Promise.all(names.map(name => client.serviceTasks(name)))
    printList(SERVICE_TASKS, taskRows(tasks.flat(), options), options)
  })
  addExample(command, 'tapmesh service ps web', 'tapmesh service ps --no-trunc web',
    "tapmesh service ps --format '{{.Name}} {{.Node}}' web")
}
