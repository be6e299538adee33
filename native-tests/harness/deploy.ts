// Creates and removes services through the API, and waits until they can take traffic.
import type { ServiceCreate, ServiceTaskView } from '../../src/api/client.ts'
import { untilEqual } from './cluster.ts'
import type { Lab } from './lab.ts'
import { placeOf, untilRunning } from './services.ts'
import { until } from './wait.ts'

export type Deployment = ServiceCreate & Readonly<{ name: string }>

/** A web server on port 80. */
export const WHOAMI: string[] = ['tapmesh', 'whoami', '--port', '80']

/** @param port TCP or UDP port that every task must have opened before this returns */
export async function deploy(lab: Lab, service: Deployment, port?: number): Promise<ServiceTaskView[]> {
  await lab.client('node1').createService({ update: { monitorMs: 200 }, ...service })
  return untilServing(lab, service.name, service.replicas ?? 1, port)
}

/** Waits until `count` tasks run and have opened `port`. A task can be "running" before its server listens. */
export async function untilServing(lab: Lab, name: string, count: number, port?: number): Promise<ServiceTaskView[]> {
  const tasks = await untilRunning(lab, 'node1', name, count)
  if (port === undefined) return tasks
  for (const task of tasks) {
    const where = await placeOf(lab, task)
    await until(`${where} has opened port ${port}`, async () =>
      await lab.out(where, 'ss', '-Hltun', `sport = :${port}`) !== '')
  }
  return tasks
}

/** Waits until every node balances the service over `count` tasks in `network`. @returns its VIP there */
export async function untilBalanced(lab: Lab, name: string, network: string, count: number): Promise<string> {
  const vips = await Promise.all(lab.nodes.map(node =>
    until(`${node} balances ${name} over ${count} tasks in ${network}`, async () => {
      const found = (await lab.client(node).balanced()).find(one => one.service === name && one.network === network)
      return found?.backends.filter(({ weight }) => weight > 0).length === count && found.vip
    })))
  return vips[0]!
}

/** Removes the service, and waits until no node has a rule for it. */
export async function undeploy(lab: Lab, name: string): Promise<void> {
  await lab.client('node1').removeService(name)
  // A node that receives the deletion before the tombstone has no rule for a moment, and then has one again.
  await untilEqual(lab)
  for (const node of lab.nodes) {
    await until(`${node} has no rule for ${name}`, async () =>
      (await lab.client(node).lbRules()).every(({ service }) => service !== name))
  }
}

/** Creates a network in the cluster, always with the subnet 10.0.1.0/24, and waits until every node has it. */
export async function deployNetwork(lab: Lab, name: string,
  options: { ipv6?: boolean; subnet6?: string } = {}): Promise<void> {
  await lab.client('node1').createNetwork({ name, subnet: '10.0.1.0/24', ...options })
  for (const node of lab.nodes) {
    await until(`${node} has network ${name}`, async () =>
      (await lab.client(node).networks()).some(one => one.name === name))
  }
}
