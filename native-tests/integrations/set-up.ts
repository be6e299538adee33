// The networks and the service that the tests of container engines use.
import type { Lab } from '../harness/lab.ts'
import { placeOf, untilRunning } from '../harness/services.ts'
import { untilListens } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'

const SUBNETS = { mynet: '10.0.1.0/24', second: '10.0.3.0/24' }

/** Creates the dual-stack "mynet" and "second", and waits until every node has them. */
export async function createNetworks(lab: Lab): Promise<void> {
  for (const [name, subnet] of Object.entries(SUBNETS)) {
    const { id } = await lab.client('node1').createNetwork({ name, subnet,
      ...name === 'mynet' && { ipv6: true, subnet6: 'fd00:1::/64' } })
    for (const node of lab.nodes) {
      await until(`${node} has ${name}`, async () => (await lab.client(node).networks()).some(one => one.id === id))
    }
  }
}

/** Waits until `count` tasks of the service listen on port 80. */
export async function untilServing(lab: Lab, service: string, count: number): Promise<void> {
  for (const task of await untilRunning(lab, 'node1', service, count)) {
    await untilListens(lab, await placeOf(lab, task), 80)
  }
}
