// What the VIP tests share: a dual-stack network "mynet" with a client task on each node, and services in it.
import { untilEqual } from '../harness/cluster.ts'
import { type Deployment, deployNetwork, untilBalanced } from '../harness/deploy.ts'
import type { Lab } from '../harness/lab.ts'
import { untilReached } from '../harness/traffic.ts'
import { deployStable } from './converged.ts'

export const MYNET = { subnet: '10.0.1.0/24', subnet6: 'fd00:1::/64' }

export const clientOn = (node: string): string => `${node}/client-${node}`

export async function setUpClients(lab: Lab): Promise<void> {
  await deployNetwork(lab, 'mynet', { ipv6: true, subnet6: MYNET.subnet6 })
  await Promise.all(lab.nodes.map(node => lab.bareTask(node, `client-${node}`, 'mynet')))
  await untilEqual(lab)
  for (const [n, node] of lab.nodes.entries()) {
    const next = lab.nodes[(n + 1) % lab.nodes.length]!
    await untilReached(lab, clientOn(node), (await lab.task(next, `client-${next}`)).endpoints[0]!.address)
  }
}

/** @param port that the tasks open @returns the VIP, once every node balances it */
export async function deployVip(lab: Lab, service: Deployment, port: number): Promise<string> {
  await deployStable(lab, { networks: [{ network: 'mynet' }], ...service }, port)
  return untilBalanced(lab, service.name, 'mynet', service.replicas ?? 1)
}
