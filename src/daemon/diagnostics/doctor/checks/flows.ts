// Connections to services that are forgotten, for their table is full.
import { plural } from '../../../../base/text.ts'
import { FLOWS_MAX } from '../../../../path/conntrack/memory.ts'
import { flowsInUse } from '../../../../path/conntrack/rows.ts'
import { type Check, described, findingsOf, type Problem, settingText } from '../check.ts'

const NAME = 'flows'
const FULL_PART = 0.9

export const flows: Check = {
  ...described(NAME),
  run: async parts => findingsOf(NAME, parts, fullFlows({
    ...flowsInUse(parts.plane.datapath.flows), evicted: parts.history.growth()?.counter('flows.evicted') ?? 0 })),
}

export function fullFlows({ capacity, evicted, used }: Readonly<{ capacity: number; evicted: number; used: number }>,
): Problem[] {
  if (evicted === 0 && used < capacity * FULL_PART) return []
  const lost = evicted === 0 ? '' : `, and ${plural(evicted, 'live connection')} had to be evicted`
  return [{ text: `the flow table is ${Math.round(used / capacity * 100)}% full${lost}`,
    ...evicted === 0 ? { severity: 'warning' } : {},
    mend: capacity >= FLOWS_MAX ? 'spread the clients over more nodes'
      : settingText(`plane: {flows: ${Math.min(FLOWS_MAX, capacity * 2)}}`) }]
}
