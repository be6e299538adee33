// Kills a node together with its tasks.
import type { ServiceTaskView } from '../../src/api/client.ts'
import type { Lab } from '../harness/lab.ts'
import { liveTasksOf } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

/** Kills the daemon and all tasks of `node`. @returns the tasks of `service`, once all run on other nodes */
export async function killNodeUntilMoved(lab: Lab, node: string, service: string): Promise<ServiceTaskView[]> {
  const { wanted } = await lab.client('node1').service(service)
  const groups = (await lab.client(node).tasks()).flatMap(({ pid }) => pid === null ? [] : [`-${pid}`])
  await lab.daemon(node, 'kill')
  await lab.out(node, 'kill', '-KILL', '--', ...groups)
  return until(`all of ${service} runs on the other nodes`, async () => {
    const tasks = await liveTasksOf(lab, 'node1', service)
    return tasks.length === wanted && tasks.every(task => task.node!.name !== node) && tasks
  })
}
