// Services whose tasks are final. Tests that count backends cannot use a task that may still lose its slot.
import type { ServiceTaskView } from '../../src/api/client.ts'
import { deploy, type Deployment, untilServing } from '../harness/deploy.ts'
import type { Lab } from '../harness/lab.ts'
import { untilConverged } from '../harness/services.ts'

/** Waits until all nodes agree on `count` tasks, and these have opened `port`. */
export async function untilStable(lab: Lab, name: string, count: number, port?: number): Promise<ServiceTaskView[]> {
  await untilConverged(lab, name, count)
  return untilServing(lab, name, count, port)
}

export async function deployStable(lab: Lab, service: Deployment, port?: number): Promise<ServiceTaskView[]> {
  await deploy(lab, service)
  return untilStable(lab, service.name, service.replicas ?? 1, port)
}
