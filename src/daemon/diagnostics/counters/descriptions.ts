// Every counter of `tapmesh status` under its full name, for metric help and the reference.
import { AGREEMENT_TEXTS, DRAIN_TEXTS, FLOATING_TEXTS, JOIN_TEXTS, TABLES_TEXTS, TUNNEL_TEXTS } from './cluster.ts'
import { MESH_TEXTS, REFUSED_TEXTS, SWIM_TEXTS, TRANSPORT_TEXTS } from './gossip.ts'
import { standardName } from './names.ts'
import { type CounterTexts, DNS_TEXTS, LOG_TEXTS, PATH_TEXTS } from './node.ts'

export type CounterDescription = Readonly<{
  /** As in `tapmesh status`: "swim.probes". */
  name: string
  /** The name under which it was released, if that is another. It keeps working. */
  formerName: string | null
  /** One sentence. */
  description: string
  /** What to do when it increases; null if nothing. Commands and settings are in backticks. */
  remedy: string | null
}>

export type CounterGroup = Readonly<{
  title: string
  /** The field of `tapmesh status --json` that holds the group. */
  field: 'counters' | 'cluster.counters'
  counters: readonly CounterDescription[]
}>

export const COUNTER_GROUPS: readonly CounterGroup[] = [
  group('Packet path', 'counters', '', PATH_TEXTS),
  group('DNS', 'counters', 'dns.', DNS_TEXTS),
  group('Daemon log', 'counters', 'log.', LOG_TEXTS),
  group('Membership (SWIM)', 'cluster.counters', 'swim.', SWIM_TEXTS),
  group('Replicated tables', 'cluster.counters', 'tables.', TABLES_TEXTS),
  group('Gossip transport', 'cluster.counters', 'transport.', TRANSPORT_TEXTS),
  group('Messages over gossip', 'cluster.counters', 'mesh.', MESH_TEXTS),
  group('Rejected gossip messages', 'cluster.counters', 'refused.', REFUSED_TEXTS),
  group('Join server', 'cluster.counters', 'joins.', JOIN_TEXTS),
  group('Agreement and disk', 'cluster.counters', 'agreement.', AGREEMENT_TEXTS),
  group('Task drains', 'cluster.counters', 'drains.', DRAIN_TEXTS),
  group('Floating addresses', 'cluster.counters', 'floating.', FLOATING_TEXTS),
  group('Tunnel probes', 'cluster.counters', 'tunnels.', TUNNEL_TEXTS),
]

const BY_NAME = new Map(COUNTER_GROUPS.flatMap(({ counters }) => counters).map(counter => [counter.name, counter]))

export function findCounter(name: string): CounterDescription | undefined {
  return BY_NAME.get(standardName(name))
}

function group(title: string, field: CounterGroup['field'], prefix: string, texts: CounterTexts<string>): CounterGroup {
  const counters = Object.entries(texts).map(([key, text]) => {
    const [description, remedy] = typeof text === 'string' ? [text, null] : text
    const released = `${prefix}${key}`
    const name = standardName(released)
    return { name, formerName: name === released ? null : released, description, remedy }
  })
  return { title, field, counters }
}
