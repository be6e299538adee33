// Clock skew, which matters because certificates and rows contain times. Each message between nodes carries its
// sender's time; if several clocks agree, the others are wrong.
import { type Check, described, findingsOf, IN_NO_CLUSTER, type Problem } from '../check.ts'

const NAME = 'clocks'
/** Allows for message delays, which are longer on a busy machine. */
const APART_MS = 10_000

type Clock = Readonly<{ node: string; aheadMs: number }>

export const clocks: Check = {
  ...described(NAME),
  run: async parts => {
    const { cluster, config, state } = parts
    if (state.link === null) return IN_NO_CLUSTER
    const heard = cluster.peers().flatMap(({ clockAheadMs, name }): Clock[] =>
      typeof clockAheadMs === 'number' ? [{ node: name, aheadMs: clockAheadMs }] : [])
    if (heard.length === 0) return { notTested: 'no message from another node in the last minute' }
    return findingsOf(NAME, parts, wrongClocks([{ node: config.node.name, aheadMs: 0 }, ...heard]))
  },
}

/** @param all the clocks; the first is this node's, and the others are relative to it */
export function wrongClocks(all: readonly Clock[]): Problem[] {
  const sorted = all.map(({ aheadMs }) => aheadMs).sort((a, b) => a - b)
  // With two clocks it is unknown which is wrong, so this node's is taken as right.
  const middleMs = all.length < 3 ? 0 : sorted[(sorted.length - 1) >> 1]!
  const than = all.length < 3 ? all[0]!.node : 'most other nodes'
  return all.filter(({ aheadMs }) => Math.abs(aheadMs - middleMs) > APART_MS).map(({ aheadMs, node }) => {
    const seconds = Math.round(Math.abs(aheadMs - middleMs) / 1000)
    return { node, text: `the clock is ${seconds} s ${aheadMs > middleMs ? 'ahead of' : 'behind'} ${than}: `
      + 'certificates and state updates may be rejected',
    mend: 'apt install chrony   # or synchronize the clock with another NTP client' }
  })
}
