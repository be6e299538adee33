// hot: writes what observe.ts has seen into a worker's report ring
//
// Equal records are summed there, so only variety can fill it. Beyond a budget, the connections of a port scan are
// therefore reported without their port, and those of a crowd of outside peers without the address.
import { ADDRESS_CLIENT, ADDRESSES_SHIFT, FLOW_CLIENT, FLOW_KIND, FLOW_PORTS, KIND_IPV6_CLIENT, ROW_MASK,
  SHARD_SHIFT } from '../conntrack/memory.ts'
import { flowWord } from '../conntrack/table.ts'
import { hash3 } from '../hash.ts'
import type { Plane } from '../plane.ts'
import { hashKey, KEY_FLAGS, KEY_KIND, KEY_LOCAL, KEY_REMOTE } from '../policy/connections.ts'
import { FLAG_IPV6 } from '../policy/packet.ts'
import { writeReport } from '../policy/report-ring.ts'
import { INGRESS } from '../policy/state.ts'
import { ANY_MAC, destinationPort, identifyPeer } from '../policy/verdict.ts'
import { ADMITTED_SLOTS, AT_DESTINATION, BUDGET_SLOTS, DESTINATION_IS_IPV6, FLOW_REPORT_DESTINATION, FLOW_REPORT_FLAGS,
  FLOW_REPORT_KIND, FLOW_REPORT_PORTS, FLOW_REPORT_SECOND, FLOW_REPORT_SOURCE, FROM_CLIENT, IS_HAIRPIN, IS_ONGOING,
  MANY_PEERS, MANY_PORTS, SOURCE_IS_IPV6, STATE_ANSWERED, STATE_MASK, STATE_NO_BACKEND, WAS_PENDING } from './state.ts'

/** New ports between two addresses, and new outside peers of one address. */
export const ADMITTED_PER_SECOND = 16

/** Starts the record of the connection with this key. @param marks as for observe() */
export function fillReport(plane: Plane, slot: number, key: Int32Array, direction: number, marks: number): void {
  const { record } = plane.watch!.reports
  const isIncoming = direction === INGRESS
  const source = isIncoming && (marks & IS_HAIRPIN) === 0 ? KEY_REMOTE : KEY_LOCAL
  const destination = isIncoming ? KEY_LOCAL : KEY_REMOTE
  for (let n = 0; n < 4; n++) {
    record[FLOW_REPORT_SOURCE + n] = key[source + n]!
    record[FLOW_REPORT_DESTINATION + n] = key[destination + n]!
  }
  record[FLOW_REPORT_KIND] = key[KEY_KIND]!
  record[FLOW_REPORT_PORTS] = destinationPort(key, direction)
  record[FLOW_REPORT_FLAGS] = marks & ~STATE_MASK | (source === KEY_REMOTE ? AT_DESTINATION : 0)
    | ((key[KEY_FLAGS]! & FLAG_IPV6) !== 0 ? SOURCE_IS_IPV6 | DESTINATION_IS_IPV6 : 0)
  record[FLOW_REPORT_SECOND] = 0
  if (slot !== plane.tables.hostSlot) return
  record[FLOW_REPORT_FLAGS]! |= FROM_CLIENT
  if ((marks & STATE_MASK) === STATE_NO_BACKEND) record[FLOW_REPORT_PORTS]! <<= 16
  else fillClient(plane, record, plane.frame.flow)
}

/** The packet has been translated. The balancer knows its client and the published port. */
function fillClient(plane: Plane, record: Int32Array, flow: number): void {
  const { flows } = plane
  record[FLOW_REPORT_PORTS]! |= flowWord(flows, flow, FLOW_PORTS) << 16
  record[FLOW_REPORT_SOURCE] = flowWord(flows, flow, FLOW_CLIENT)
  if ((flowWord(flows, flow, FLOW_KIND) & KIND_IPV6_CLIENT) === 0) return
  const { addresses } = flows.shards[flow >>> SHARD_SHIFT]!
  const at = ((flow & ROW_MASK) << ADDRESSES_SHIFT) + ADDRESS_CLIENT
  for (let n = 0; n < 4; n++) record[FLOW_REPORT_SOURCE + n] = addresses[at + n]!
  record[FLOW_REPORT_FLAGS]! |= SOURCE_IS_IPV6
}

/** What the reports of a new connection omit: MANY_PORTS, MANY_PEERS, both or neither. Call fillReport() first. */
export function admit(plane: Plane, slot: number, key: Int32Array, marks: number): number {
  const { admitted, packet, reports } = plane.watch!
  const { record } = reports
  const { seed } = plane.policy.connections
  let hash = hashKey(seed, record)
  if (admitted[hash & ADMITTED_SLOTS - 1] === hash) return 0
  identifyPeer(plane, slot, key, packet.remoteAt, ANY_MAC)
  const isOutside = slot === plane.tables.hostSlot
    || (!plane.policy.isEndpoint && (marks & STATE_MASK) !== STATE_NO_BACKEND)
  let omitted = 0
  if (isOutside && !spend(plane, hash3(seed, slot, record[FLOW_REPORT_PORTS]! >>> 16, 0))) {
    omitted = MANY_PEERS
    omitPeer(record)
    hash = hashKey(seed, record)
    if (admitted[hash & ADMITTED_SLOTS - 1] === hash) return omitted
  }
  const pair = hash3(seed, record[FLOW_REPORT_SOURCE]! ^ record[FLOW_REPORT_SOURCE + 3]!,
    record[FLOW_REPORT_DESTINATION]! ^ record[FLOW_REPORT_DESTINATION + 3]!, slot)
  if (!spend(plane, pair)) return omitted | MANY_PORTS
  admitted[hash & ADMITTED_SLOTS - 1] = hash
  return omitted
}

function spend(plane: Plane, hash: number): boolean {
  const { budgets } = plane.watch!
  const at = hash & BUDGET_SLOTS - 1
  const second = plane.nowSeconds & 0xfffff
  const spent = budgets[at]! >> 8 === second ? budgets[at]! & 0xff : 0
  if (spent === ADMITTED_PER_SECOND) return false
  budgets[at] = second << 8 | spent + 1
  return true
}

function omitPeer(record: Int32Array): void {
  const at = (record[FLOW_REPORT_FLAGS]! & (AT_DESTINATION | FROM_CLIENT)) !== 0 ? FLOW_REPORT_SOURCE
    : FLOW_REPORT_DESTINATION
  for (let n = 0; n < 4; n++) record[at + n] = 0
}

/** Completes the record. False if the ring is full, half of which is kept for the outcomes of pending connections. */
export function sendReport(plane: Plane, flags: number, second: number): boolean {
  const { lost, reports } = plane.watch!
  const { record } = reports
  record[FLOW_REPORT_FLAGS]! |= flags
  record[FLOW_REPORT_SECOND] = second
  if ((flags & MANY_PEERS) !== 0) omitPeer(record)
  if ((flags & MANY_PORTS) !== 0 && (flags & STATE_MASK) !== STATE_ANSWERED) record[FLOW_REPORT_PORTS]! &= ~0xffff
  if (writeReport(reports, plane.policy.connections.seed, (flags & WAS_PENDING) === 0, plane.nowMicros[0]!)) return true
  if ((flags & IS_ONGOING) === 0) Atomics.add(lost, 0, 1)
  return false
}
