// The mixed load of soak.long.test.ts.
import { setTimeout as pause } from 'node:timers/promises'
import type { StatusView } from '../../src/daemon/diagnostics/status/views.ts'
import { descriptorCount } from '../harness/descriptors.ts'
import type { Lab } from '../harness/lab.ts'
import { iperfServer, untilReached } from '../harness/traffic.ts'
import { DEADLINE_MS, within } from '../harness/wait.ts'

export const PINGS_PER_SECOND = 10
/** Enough to keep the workers busy, and to leave the machine to others. */
const BITRATE = '100M'
/** Limits the rate at which tasks come and go. */
const GUEST_GAP_MS = 300

export type Cost = { octets: number; descriptors: number }
export type LoadResult = Readonly<{
  bytes: { forward: number; reverse: number }
  pings: { sent: number; received: number }
  /** As from `comeAndGo`. */
  looks: number[][]
}>
type IperfEnd = Record<'sum_received' | 'sum_received_bidir_reverse', { bytes: number }>

/** Resident memory and open descriptors of a node's daemon. */
export async function costOf(lab: Lab, node: string): Promise<Cost> {
  const { pid } = await lab.status(node)
  const pages = await lab.sh(node, `cut -d' ' -f2 /proc/${pid}/statm`)
  return { octets: Number(pages) * 4096, descriptors: await descriptorCount(lab, node) }
}

/** Creates the network, and the tasks node1/a and node2/b. */
export async function startPair(lab: Lab): Promise<void> {
  await lab.createNetwork('mynet', lab.nodes)
  await lab.bareTask('node1', 'a', 'mynet,ip=10.0.1.11')
  await lab.bareTask('node2', 'b', 'mynet,ip=10.0.1.12')
  await untilReached(lab, 'node1/a', '10.0.1.12')
}

/**
 * Tasks come and go on node3, each of them reached before it goes, until `isOver`.
 * @param isOver gets the number of tasks so far
 * @returns resident memory of each daemon, once for each task
 */
export async function comeAndGo(lab: Lab, isOver: (count: number) => boolean): Promise<number[][]> {
  const looks: number[][] = []
  while (!isOver(looks.length)) {
    await lab.runTask('node3', 'guest', 'mynet,ip=10.0.1.13', ...looks.length % 2 === 0 ? [] : ['sleep', '1000'])
    await untilReached(lab, 'node1/a', '10.0.1.13')
    await lab.client('node3').removeTask('guest', true)
    looks.push((await Promise.all(lab.nodes.map(node => costOf(lab, node)))).map(({ octets }) => octets))
    await pause(GUEST_GAP_MS)
  }
  return looks
}

/**
 * Runs iperf3 both ways and ping between the pair, while tasks come and go.
 * @throws Error if iperf3 or ping fails
 */
export async function mixedLoad(lab: Lab, seconds: number): Promise<LoadResult> {
  await iperfServer(lab, 'node2/b')
  const streams = lab.start('node1/a', 'iperf3', '--client', '10.0.1.12', '--bidir', '--bitrate', BITRATE,
    '--time', String(seconds), '--json')
  const pings = lab.start('node1/a', 'ping', '-q', '-i', String(1 / PINGS_PER_SECOND),
    '-c', String(seconds * PINGS_PER_SECOND), '10.0.1.12')
  let isOver = false
  const ended = within('the end of iperf3 and ping', Promise.all([streams.ended, pings.ended]),
    2 * (seconds * 1000 + DEADLINE_MS)).finally(() => { isOver = true })
  const [codes, looks] = await Promise.all([ended, comeAndGo(lab, () => isOver)])
  if (codes.some(code => code !== 0)) {
    throw new Error(`iperf3 and ping exited with ${codes.join(' and ')}: ${streams.stdout.slice(-300)}${pings.stdout}`)
  }
  const { end } = JSON.parse(streams.stdout) as { end: IperfEnd }
  const [, sent, received] = /(\d+) packets transmitted, (\d+) received/.exec(pings.stdout) ?? []
  return {
    bytes: { forward: end.sum_received.bytes, reverse: end.sum_received_bidir_reverse.bytes },
    pings: { sent: Number(sent), received: Number(received) }, looks,
  }
}

/** Over all nodes: datagrams sent, received, and dropped for a full socket. */
export function tunnelOf(statuses: StatusView[]): { sent: number; arrived: number; full: number } {
  const sum = (valueOf: (status: StatusView) => number) =>
    statuses.reduce((all, status) => all + valueOf(status), 0)
  return {
    sent: sum(({ counters }) => counters['frames.underlay_out']!),
    arrived: sum(({ counters }) => counters['frames.underlay_in']!),
    full: sum(({ drops }) => drops['underlay_receive_full']!),
  }
}
