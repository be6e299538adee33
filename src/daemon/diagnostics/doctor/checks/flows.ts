// Shared tables of the packet path that are full, broadcast storms and datagram floods, each with the task that causes it.
import { plural } from '../../../../base/text.ts'
import { FLOWS_MAX } from '../../../../path/conntrack/memory.ts'
import { CONNECTIONS_MAX } from '../../../../path/policy/connections.ts'
import { type Holder, TABLE_NAMES, type TableName, type Usage } from '../../../../path/shares/usage.ts'
import { type Check, described, findingsOf, type Problem, settingText } from '../check.ts'
import type { Growth } from '../history.ts'
import { holderName } from '../holders.ts'

const NAME = 'flows'
/** Dropped datagrams are reported from this duration and loss ratio. QUIC without ECN needs a little loss to find its rate. */
const OVERRUN_SECONDS = 5
const OVERRUN_PART = 0.005

type Table = Readonly<{
  title: string
  /** The fill level from which it gets a warning, even without any loss. */
  warnFrom?: number
  /** Its drop reason. If that has other causes too, it counts only from the fill level `dropsFrom`. */
  drop?: string
  dropsFrom?: number
  evictions?: readonly [counter: string, noun: string]
  fix(capacity: number): string
}>

const enlarge = (setting: string, most: number) => (capacity: number): string =>
  'if that task does not leak connections, '
  + (capacity >= most ? 'spread the load over more nodes'
    : settingText(`plane: {${setting}: ${Math.min(most, capacity * 2)}}`))

const FRAGMENTS = { dropsFrom: 0.9, fix: () => 'send datagrams that fit the MTU' }

const TABLES: Readonly<Record<TableName, Table>> = {
  flows: { title: 'the flow table', warnFrom: 0.9, evictions: ['flows.evicted', 'live connection'],
    fix: enlarge('flows', FLOWS_MAX) },
  source_ports: { title: 'the source port range towards one backend', drop: 'vip_ports',
    fix: () => 'reuse connections, or add replicas to the service' },
  policy_connections: {
    title: 'the connection table of network policy',
    // It is a hash table that refuses the first connections at about 75%.
    warnFrom: 0.7,
    drop: 'policy_table_full',
    evictions: ['policy.evicted', 'live connection'],
    fix: enlarge('policyConnections', CONNECTIONS_MAX),
  },
  fdb: { title: 'the FDB of a network', evictions: ['fdb.evicted', 'learned MAC'],
    fix: () => 'use fewer MAC addresses in that network; to list them, run: tapmesh fdb ls' },
  vip_fragments: { title: 'the fragment table of the load balancer', drop: 'vip_fragment', ...FRAGMENTS },
  policy_fragments: { title: 'the fragment table of network policy', drop: 'policy_fragment', ...FRAGMENTS },
  reassembly: { title: 'the reassembly table of encrypted networks', drop: 'sealed_incomplete', dropsFrom: 0.9,
    fix: () => 'check the underlay for packet loss' },
}

export const flows: Check = {
  ...described(NAME),
  run: async parts => {
    const usage = await parts.plane.datapath.usage()
    if (usage === null) return { notTested: 'a packet worker did not respond in time' }
    return findingsOf(NAME, parts, capacityProblems(usage, parts.history.growth(), holder => holderName(parts, holder)))
  },
}

export function capacityProblems(usage: Usage, growth: Pick<Growth, 'counter' | 'drops'> | null,
  nameOf: (holder: Holder) => string): Problem[] {
  const problems = TABLE_NAMES.flatMap((name): Problem[] => {
    const { drop, dropsFrom = 0, evictions, fix, title, warnFrom = Infinity } = TABLES[name]
    const { capacity, held, holder, used } = usage.tables[name]
    const dropped = drop === undefined || used < dropsFrom * capacity ? 0 : (growth?.drops(drop) ?? 0)
    const evicted = evictions === undefined ? 0 : (growth?.counter(evictions[0]) ?? 0)
    if (dropped + evicted === 0 && used < warnFrom * capacity) return []
    const percent = (count: number): string => `${Math.round((count / capacity) * 100)}%`
    let text = `${title} is ${percent(used)} full`
    if (dropped > 0) text += `, and ${plural(dropped, 'packet')} had to be dropped (${drop})`
    if (evicted > 0) text += `, and ${plural(evicted, evictions![1])} had to be evicted`
    if (holder !== null) text += `; ${nameOf(holder)} uses ${percent(held)} of it`
    return [{ text, mend: fix(capacity), ...(dropped + evicted === 0 && { severity: 'warning' }) }]
  })
  const limited = growth?.drops('broadcast_storm') ?? 0
  if (limited > 0) {
    const sender = usage.storm === null ? '' : `; ${nameOf(usage.storm.sender)} sends the most`
    problems.push({
      text: `storm control dropped ${plural(limited, 'broadcast or multicast frame')}${sender}`,
      mend: 'lower the rate of that sender, or attach fewer tasks to its network',
    })
  }
  for (const { dropped, seconds, sender, sent } of usage.overruns) {
    const part = dropped / (dropped + sent)
    if (seconds < OVERRUN_SECONDS || part < OVERRUN_PART) continue
    problems.push({
      severity: 'warning',
      text: `queueing dropped ${plural(dropped, 'datagram')} of ${nameOf(sender)} in ${seconds} s `
        + `(${(100 * part).toFixed(1)}%), because it sends faster than this node's link can carry`,
      mend: 'lower the rate or the burst size of that sender, or use a faster link',
    })
  }
  return problems
}
