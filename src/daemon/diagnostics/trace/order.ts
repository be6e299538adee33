// Sorts the records of one packet causally. The clocks of two nodes agree only to within microseconds, so the order
// comes from the path: a tunnel leads from one node to the next, and a reply follows its request.
import type { PacketRecord } from '../../../path/trace/reader.ts'
import type { Packet } from './packet.ts'

/** The fields of a packet record that a trace uses. */
export type TraceRecord = Omit<PacketRecord, 'monotonicMs' | 'portId'> & Readonly<{
  portId?: number
  /** Name of the node. */
  node: string
  /** Unix time in milliseconds, by the clock of the node that runs the trace. */
  wallMs: number
}>

export type Step = Readonly<{ record: TraceRecord; packet: Packet }>

/** @param nodeAt returns the name of the node with a VTEP address */
export function inOrder<T extends TraceRecord>(records: readonly T[],
  nodeAt: (vtep: string) => string | undefined): T[] {
  const visits = Map.groupBy(records.toSorted((a, b) => a.wallMs - b.wallMs),
    ({ isAnswer, node }) => `${isAnswer} ${node}`)
  const ordered: T[] = []
  for (const isAnswer of [false, true]) {
    const remaining = new Map([...visits].filter(([, [first]]) => first!.isAnswer === isAnswer))
    // Start at the sending task or, if that record was lost, at the oldest record.
    let next = [...remaining.keys()].find(key => remaining.get(key)![0]!.hop === 'from-task')
    while (remaining.size > 0) {
      const key: string = next !== undefined && remaining.has(next) ? next : remaining.keys().next().value!
      const visit = remaining.get(key)!
      remaining.delete(key)
      ordered.push(...visit)
      const onward = visit.findLast(({ hop }) => hop === 'to-tunnel')
      next = onward === undefined ? undefined : `${isAnswer} ${nodeAt(onward.vtep) ?? ''}`
    }
  }
  return ordered
}
