// The standard names of the packet counters that were released under other ones, by the released name.

export const PACKET_COUNTER_NAMES: ReadonlyMap<string, string> = new Map([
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
])
