// The daemon's trace operations: following real packets, and simulating one.
import type { Lookups } from '../../network/fqdn/lookups.ts'
import type { Needs } from '../../network/parts.ts'
import { type ClusterRecordsParts, watchCluster } from './cluster-records.ts'
import { detailContextOf } from './details.ts'
import { type NameParts, namesOf } from './names.ts'
import { Traces } from './traces.ts'
import type { TraceSpec } from './views.ts'
import { makeWhatIf } from './what-if.ts'

type TraceParts = NameParts & Needs<'clock' | 'handlers'> & Readonly<{
  lookups: Lookups
  records: ClusterRecordsParts
}>

export function makeTrace(parts: TraceParts) {
  const { clock, records } = parts
  const { publisher, tunnel } = parts.plane
  tunnel.watches.policyNames = number => publisher.policies.policyAt(number)?.spec.name
  tunnel.watches.detailContext = detailContextOf(parts)
  const traces = new Traces({ clock, names: () => namesOf(parts),
    watch: (filters, signal) => watchCluster(records, { filters, nodes: 'all', heartbeat: true }, signal) })
  return { follow: (spec: TraceSpec, signal: AbortSignal) => traces.follow(spec, signal), whatIf: makeWhatIf(parts) }
}
