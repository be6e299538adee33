// Replaces all tasks of the service "web" while every node gets requests on its published port.
import type { Lab } from '../harness/lab.ts'
import { type Load, underLoad } from '../harness/request-load.ts'
import { serviceOf, untilLed } from '../harness/services.ts'
import { until } from '../harness/wait.ts'
import { TASKS } from './balancing.ts'
import { untilStable } from './converged.ts'
import { addressOf } from './ingress-lab.ts'

export function updateUnderLoad(lab: Lab, options?: Parameters<typeof underLoad>[3], hostOf = addressOf,
): Promise<Load> {
  return underLoad(lab, lab.nodes.map(node => `http://${hostOf(node)}:8080/`), async untilServers => {
    await untilServers(TASKS)
    await lab.client('node1').updateService('web', { force: true })
    await until('the update is done', async () =>
      (await serviceOf(lab, 'node1', 'web')).update?.state === 'completed', 120_000)
    await untilStable(lab, 'web', TASKS, 80)
    await untilLed(lab, 'web', TASKS)
    await untilServers(2 * TASKS)
  }, options)
}
