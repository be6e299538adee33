// Replaces all tasks of the service "web" while every node gets requests on its published port.
import type { Lab } from '../harness/lab.ts'
import { type Load, underLoad } from '../harness/request-load.ts'
import { serviceOf, untilLed } from '../harness/services.ts'
import { until } from '../harness/wait.ts'
import { TASKS } from './balancing.ts'
import { untilStable } from './converged.ts'
import { addressOf } from './ingress-lab.ts'

/** Linux schedules by session where autogroups are on, and by thread elsewhere. */
function reniceDaemons(lab: Lab, nice: number): Promise<unknown> {
  return Promise.all(lab.nodes.map(node =>
    lab.sh(node, `pid=$(cat /run/tapmesh/tapmesh.pid); renice --priority ${nice} --pid "$pid"
      [ ! -e "/proc/$pid/autogroup" ] || echo ${nice} >"/proc/$pid/autogroup"`)))
}

/** A task stops after at most 3 s of draining, so other tests must not keep a daemon from the CPU for that long. */
export async function withFavoredDaemons<T>(lab: Lab, work: () => Promise<T>): Promise<T> {
  await reniceDaemons(lab, -15)
  return work().finally(() => reniceDaemons(lab, 0))
}

export function updateUnderLoad(lab: Lab, options?: Parameters<typeof underLoad>[3], hostOf = addressOf,
): Promise<Load> {
  const urls = lab.nodes.map(node => `http://${hostOf(node)}:8080/`)
  return withFavoredDaemons(lab, () => underLoad(lab, urls, async untilServers => {
    await untilServers(TASKS)
    await lab.client('node1').updateService('web', { force: true })
    await until('the update is done', async () =>
      (await serviceOf(lab, 'node1', 'web')).update?.state === 'completed', 120_000)
    await untilStable(lab, 'web', TASKS, 80)
    await untilLed(lab, 'web', TASKS)
    await untilServers(2 * TASKS)
  }, options))
}
