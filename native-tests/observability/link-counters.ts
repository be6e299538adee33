// Two tasks that exchange nothing but a test's pings, and the counters of the link between their nodes.
import type { LinkView } from '../../src/daemon/diagnostics/traffic/views.ts'
import { deployNetwork } from '../harness/deploy.ts'
import type { Lab } from '../harness/lab.ts'
import { ping, untilReached } from '../harness/traffic.ts'

export type Sums = Pick<LinkView, 'inFrames' | 'inOctets' | 'outFrames' | 'outOctets'>

const NONE: Sums = { inFrames: 0, inOctets: 0, outFrames: 0, outOctets: 0 }

/** Task a on node1 and task b on node2, in "mynet". @returns the address of b */
export async function setUpPair(lab: Lab): Promise<string> {
  await deployNetwork(lab, 'mynet')
  await lab.bareTask('node1', 'a', 'mynet')
  await lab.bareTask('node2', 'b', 'mynet')
  const { address } = (await lab.task('node2', 'b')).endpoints[0]!
  // Otherwise they report their multicast groups meanwhile.
  for (const task of ['node1/a', 'node2/b']) await lab.out(task, 'sysctl', 'net.ipv6.conf.eth0.disable_ipv6=1')
  await untilReached(lab, 'node1/a', address)
  await ping(lab, 'node1/a', address) // After its reply, no earlier request is under way.
  return address
}

/** The counters that `node` has for `peer` in "mynet", as node1 gathers them. */
export async function linkSums(lab: Lab, node: string, peer: string): Promise<Sums> {
  const { nodes, notes } = await lab.client('node1').traffic('all')
  if (notes.length > 0) throw new Error(notes.join())
  const { inFrames, inOctets, outFrames, outOctets } = nodes.find(one => one.node === node)!.links
    .find(link => link.network === 'mynet' && link.peer === peer) ?? NONE
  return { inFrames, inOctets, outFrames, outOctets }
}
