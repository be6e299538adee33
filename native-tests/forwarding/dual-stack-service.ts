// A dual-stack network of a cluster, with a client on node1 and a service of one task on node2.
import { untilEqual } from '../harness/cluster.ts'
import type { Lab } from '../harness/lab.ts'
import { placeOf, untilConverged } from '../harness/services.ts'
import { untilListens, untilReached } from '../harness/traffic.ts'

export const NETWORK = { subnet: '10.77.0.0/24', subnet6: 'fd00:77::/64' }
export const CLIENT = 'node1/client'

/** Where the task runs, and the IPv4 addresses of the task and of the service. */
export type Service = Readonly<{ backend: string; direct: string; VIP: string }>

export async function createService(lab: Lab, port: number, command: readonly string[]): Promise<Service> {
  await lab.createNetwork('dual', ['node1'], { ipv6: true, ...NETWORK })
  await untilEqual(lab)
  await lab.bareTask('node1', 'client', 'dual')
  await lab.tapmesh('node1', 'service', 'create', '-d', '--name', 'web', '--network', 'dual',
    '--constraint', 'node.hostname==node2', '--', ...command)
  const backend = await placeOf(lab, (await untilConverged(lab, 'web', 1))[0])
  await untilListens(lab, backend, port)
  const [direct, VIP] = [
    await lab.out(backend, 'ip', '-4', '-br', 'address', 'show', 'dev', 'eth0'),
    await lab.tapmesh('node1', 'service', 'inspect', '--format', '{{json .Endpoint.VirtualIPs}}', 'web'),
  ].map(text => /10\.77\.0\.\d+/.exec(text)![0])
  await untilReached(lab, CLIENT, VIP)
  return { backend, direct, VIP }
}
