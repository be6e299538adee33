// tapmesh node ps: the tasks of services on nodes. Those of `run` are in `tapmesh ps` of each node.
import type { Command } from 'commander'
import { clientOf } from '../connect.ts'
import { addListOptions, type ListOptions, printList } from '../listing.ts'
import { SERVICE_TASKS, taskRows } from '../service/tasks.ts'
import { addExample } from '../words.ts'

export function define(command: Command): void {
  command
    .description("List the service tasks on one or more nodes. A slot's earlier tasks appear below its newest task, "
      + 'marked with \\_.')
    .argument('[node...]', 'node names or IDs (default: "self")')
  addListOptions(command, SERVICE_TASKS)
  command.action(async (names: string[], options: ListOptions) => {
    const client = clientOf(command)
    const nodes = names.length === 0 ? ['self'] : names
    const tasks = await Promise.all(nodes.map(node => client.nodeTasks(node)))
    printList(SERVICE_TASKS, taskRows(tasks.flat(), options), options)
  })
  addExample(command, 'tapmesh node ps', 'tapmesh node ps node2 node3')
}
