// The standard names of counters that were released under other ones. JSON and metrics have both names; text has only
// the standard one. Drop reasons and `refused.*` are not listed: programs add those up, and would count them twice.
import { PACKET_COUNTER_NAMES } from '../../../path/counter-names.ts'

const STANDARD_NAMES: ReadonlyMap<string, string> = new Map([
  ...PACKET_COUNTER_NAMES,
  ['dns.own', 'dns.local'],
  ['dns.own_nxdomain', 'dns.local_nxdomain'],
  ['dns.upstream_strange', 'dns.upstream_mismatched'],
  ['dns.upstream_late', 'dns.upstream_timeouts'],
  ['tables.octetsIn', 'tables.bytesIn'],
  ['tables.octetsOut', 'tables.bytesOut'],
  ['tables.newsDropped', 'tables.updatesDropped'],
  ['transport.datagramOctetsIn', 'transport.datagramBytesIn'],
  ['transport.datagramOctetsOut', 'transport.datagramBytesOut'],
  ['transport.streamsGivenAway', 'transport.streamsToJoinServer'],
  ['drains.toldOut', 'drains.acksOut'],
  ['drains.toldIn', 'drains.acksIn'],
  ['drains.askedOut', 'drains.requestsOut'],
  ['drains.askedIn', 'drains.requestsIn'],
  ['drains.strangers', 'drains.wrongSender'],
])

type Counters = Readonly<Record<string, number>>

export function standardName(name: string): string {
  return STANDARD_NAMES.get(name) ?? name
}

/** Each counter once, whether the daemon has reported it under one name or both. */
export function underStandardNames(counters: Counters): Record<string, number> {
  return Object.fromEntries(Object.entries(counters).map(([name, count]) => [standardName(name), count]))
}

export function underBothNames(counters: Counters): Record<string, number> {
  return { ...counters, ...underStandardNames(counters) }
}
