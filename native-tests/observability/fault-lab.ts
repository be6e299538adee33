// What the fault tests share: quiet tasks a, b and c, one on each node, and a fault that lasts for one action.
import type { FaultView } from '../../src/daemon/diagnostics/faults/views.ts'
import { deployNetwork } from '../harness/deploy.ts'
import type { Lab } from '../harness/lab.ts'
import { ping, pingEach, untilReached } from '../harness/traffic.ts'

export const A = 'node1/a'
export const B = 'node2/b'
export const B_ADDRESS = '10.0.1.12'
export const C_ADDRESS = '10.0.1.13'
/** A delayed frame can leave this much early. */
export const EARLY_MS = 0.6

type Counts = FaultView['counts']

export async function setUpQuietTasks(lab: Lab): Promise<void> {
  await deployNetwork(lab, 'mynet')
  for (const [n, name] of ['a', 'b', 'c'].entries()) {
    await lab.bareTask(`node${n + 1}`, name, `mynet,ip=10.0.1.1${n + 1}`)
    await lab.sh(`node${n + 1}/${name}`, 'echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6')
  }
  await untilReached(lab, A, C_ADDRESS)
  // Nor do they ask whether the other is still there.
  await lab.sh(A, `ip neigh replace ${B_ADDRESS} lladdr 02:42:0a:00:01:0c dev eth0 nud permanent`)
  await lab.sh(B, 'ip neigh replace 10.0.1.11 lladdr 02:42:0a:00:01:0b dev eth0 nud permanent')
  await untilReached(lab, 'node3/c', B_ADDRESS)
  await untilReached(lab, A, B_ADDRESS)
  await ping(lab, A, B_ADDRESS) // After its reply, no earlier request is in flight.
}

/**
 * Keeps a fault on node1 while `body` runs.
 * @param words the options of `tapmesh fault add`
 * @returns the fault's counters at the end
 */
export async function withFault(lab: Lab, words: string,
  body: (counts: () => Promise<Counts>) => Promise<void>): Promise<Counts> {
  const client = lab.client('node1')
  const id = await lab.tapmesh('node1', 'fault', 'add', ...words.split(' '))
  const counts = async (): Promise<Counts> => (await client.faults()).find(one => one.id === id)!.counts
  try {
    await body(counts)
    return await counts()
  } finally {
    await client.removeFault(id)
  }
}

/** Sends echo requests from a to b. It may return before the last replies arrive. */
export async function sendPings(lab: Lab, count: number, gapSeconds: number): Promise<void> {
  await ping(lab, A, B_ADDRESS, `-c${count}`, `-i${gapSeconds}`, '-W60')
}

/**
 * Round trips from a to b in milliseconds, shortest first. Each request follows the previous reply: a worker reads
 * the clock once per batch, so a request that joins an earlier one's batch is delayed too little.
 */
export async function roundTrips(lab: Lab, count: number): Promise<number[]> {
  const { text } = await pingEach(lab, A, B_ADDRESS, count)
  return [...text.matchAll(/time=([\d.]+) ms$/gm)].map(([, ms]) => Number(ms)).sort((a, b) => a - b)
}
