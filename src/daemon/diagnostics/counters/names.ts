// The standard names of counters that were released under other ones. JSON and metrics have both names; text has only
// the standard one. Drop reasons and `refused.*` are not listed: programs add those up, and would count them twice.

const STANDARD_NAMES: ReadonlyMap<string, string> = new Map([
  ['octets.tap_in', 'bytes.tap_in'],
  ['octets.tap_out', 'bytes.tap_out'],
  ['octets.underlay_in', 'bytes.underlay_in'],
  ['octets.underlay_out', 'bytes.underlay_out'],
  ['arp.answered', 'arp.replies'],
  ['ndp.answered', 'ndp.replies'],
  ['tcp.acks_folded', 'tcp.acks_coalesced'],
  ['tcp.fins_folded', 'tcp.fins_coalesced'],
  ['trains.refused', 'udp_gso.rejected'],
  ['records.sealed', 'crypto.encrypted'],
  ['records.opened', 'crypto.decrypted'],
  ['records.pieces_joined', 'crypto.reassembled'],
  ['fdb.unheard', 'fdb.updates_missed'],
  ['flows.made', 'flows.created'],
  ['flows.unserved', 'flows.backend_removed'],
  ['plane.breaths', 'plane.polls'],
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
