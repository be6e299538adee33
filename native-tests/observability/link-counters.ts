// Two tasks that exchange nothing but a test's pings, and the counters of the link between their nodes.
import type { LinkView } from '../../src/daemon/diagnostics/traffic/views.ts'
import { deployNetwork } from '../harness/deploy.ts'
import type { Lab } from '../harness/lab.ts'
import { ping, untilReached } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'

export type Sums = Pick<LinkView, 'inFrames' | 'inOctets' | 'outFrames' | 'outOctets'>

const NONE: Sums = { inFrames: 0, inOctets: 0, outFrames: 0, outOctets: 0 }

/** Task a on node1 and task b on node2, in "mynet". @returns the address of b */
export async function setUpPair(lab: Lab): Promise<string> {
  await deployNetwork(lab, 'mynet')
  await lab.bareTask('node1', 'a', 'mynet')
  await lab.bareTask('node2', 'b', 'mynet')
  const a = (await lab.task('node1', 'a')).endpoints[0]!
  const b = (await lab.task('node2', 'b')).endpoints[0]!
  // Otherwise they report their multicast groups and confirm their neighbors meanwhile.
  for (const [task, { address, mac }] of [['node1/a', b], ['node2/b', a]] as const) {
    await lab.sh(task, `sysctl net.ipv6.conf.eth0.disable_ipv6=1
      ip neigh replace ${address} lladdr ${mac} dev eth0 nud permanent`)
  }
  await untilReached(lab, 'node1/a', b.address)
  await ping(lab, 'node1/a', b.address) // After its reply, no earlier request is in flight.
  return b.address
}

/** The counters that `node` has for `peer` in "mynet", as node1 gathers them. */
export async function linkSums(lab: Lab, node: string, peer: string): Promise<Sums> {
  // A node that takes 3 s to respond is left out.
  const { links } = await until(`node1 gets the counters of ${node}`, async () =>
    (await lab.client('node1').traffic('all')).nodes.find(one => one.node === node))
  const { inFrames, inOctets, outFrames, outOctets } = links
    .find(link => link.network === 'mynet' && link.peer === peer) ?? NONE
  return { inFrames, inOctets, outFrames, outOctets }
}
