// The records of one followed packet in the order in which it happened. Clocks of two nodes agree to
// some microseconds only, so the way itself says what came after what: a tunnel leads from one node to
// the next, and an answer comes after its question.
import type { PacketRecord } from '../../../path/trace/reader.ts'

/** What a trace needs of a record. */
export type Seen = Omit<PacketRecord, 'monotonicMs' | 'portId'> & Readonly<{
  /** Name of the node. */
  node: string
  /** Milliseconds since 1970 by the clock of who asks. */
  wallMs: number
}>

/** @param nodeAt name of the node whose tunnels begin at an address */
export function inOrder<T extends Seen>(records: readonly T[],
  nodeAt: (vtep: string) => string | undefined): T[] {
  const stays = Map.groupBy(records.toSorted((a, b) => a.wallMs - b.wallMs),
    ({ isAnswer, node }) => `${isAnswer} ${node}`)
  const ordered: T[] = []
  for (const isAnswer of [false, true]) {
    const left = new Map([...stays].filter(([, [first]]) => first!.isAnswer === isAnswer))
    // It begins where a task sent it; of records that are lost the oldest that is there.
    let next = [...left.keys()].find(key => left.get(key)![0]!.hop === 'from-task')
    while (left.size > 0) {
      const key: string = next !== undefined && left.has(next) ? next : left.keys().next().value!
      const stay = left.get(key)!
      left.delete(key)
      ordered.push(...stay)
      const onward = stay.findLast(({ hop }) => hop === 'to-tunnel')
      next = onward === undefined ? undefined : `${isAnswer} ${nodeAt(onward.vtep) ?? ''}`
    }
  }
  return ordered
}
