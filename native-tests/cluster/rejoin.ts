// Traffic between two nodes while a third rejoins.
import { untilWhole } from '../harness/cluster.ts'
import type { Lab } from '../harness/lab.ts'
import { until } from '../harness/wait.ts'

const REPLIES_BEFORE = 5
const REPLIES_AFTER = 10

export type RejoinPings = Readonly<{
  /** Sequence numbers without a reply, although a later request has one. */
  lost: number[]
}>

/** Pings `target` ten times a second while the daemon of `node` is killed and started again. */
export async function pingDuringRejoin(lab: Lab, where: string, target: string, node: string): Promise<RejoinPings> {
  const pings = lab.start(where, 'ping', '-n', '-i0.1', target)
  const replies = (): Set<number> =>
    new Set([...pings.stdout.matchAll(/icmp_seq=(\d+) .*time=/g)].map(([, sequence]) => Number(sequence)))
  await until('ping runs', () => replies().size >= REPLIES_BEFORE)
  await lab.daemon(node, 'kill')
  await lab.daemon(node, 'start')
  await untilWhole(lab)
  const seen = replies().size
  await until('ping goes on', () => replies().size > seen + REPLIES_AFTER)
  await pings.stop('SIGINT')
  const answered = replies()
  const sent = Array.from({ length: Math.max(...answered) }, (_, n) => n + 1)
  return { lost: sent.filter(sequence => !answered.has(sequence)) }
}
