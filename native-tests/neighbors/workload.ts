// What tapmesh runs on a shared host: a dual-stack service with a published port and egress.
import { FAMILIES } from '../harness/families.ts'
import type { Lab } from '../harness/lab.ts'
import { placeOf, steeredPorts, untilRunning } from '../harness/services.ts'
import { until } from '../harness/wait.ts'
import { echoServer, type Path, withPort } from './echo.ts'

export const SERVICE = 'echo'
export const NETWORK = 'dual'
export const PUBLISHED_PORT = 8080
/** Of the echo servers on hosts. */
export const HOST_PORT = 7
export const INTERNET = withPort(HOST_PORT, ...FAMILIES.map(({ inet }) => inet))

export const addressesOf = (node: string): string[] => FAMILIES.map(({ ofNode }) => ofNode(node))

/** Makes the node a cluster of its own, and starts the service. @returns the paths that must work from now on */
export async function startWorkload(lab: Lab, node: string): Promise<{ ports: Path[]; egress: Path }> {
  const client = lab.client(node)
  await client.initCluster({})
  await client.createNetwork({ name: NETWORK, subnet: '10.70.0.0/24', ipv6: true, subnet6: 'fd00:70::/64' })
  await client.createService({
    name: SERVICE,
    networks: [{ network: NETWORK }],
    ports: [{ published: PUBLISHED_PORT, target: 80 }],
    command: echoServer(80),
  })
  const [task] = await untilRunning(lab, node, SERVICE, 1)
  return {
    ports: [
      { from: 'client', to: withPort(PUBLISHED_PORT, ...addressesOf(node)) },
      { from: node, to: withPort(PUBLISHED_PORT, '127.0.0.1', ...addressesOf(node)) },
    ],
    egress: { from: await placeOf(lab, task!), to: INTERNET },
  }
}

/** Removes the service, and waits until the node has neither a task nor a published port. */
export async function removeWorkload(lab: Lab, node: string): Promise<void> {
  await lab.client(node).removeService(SERVICE)
  await until(`${node} has no task and no published port`, async () =>
    (await lab.client(node).tasks()).length === 0
    && (await steeredPorts(lab, node)).length === 0)
}
