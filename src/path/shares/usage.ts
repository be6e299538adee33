// How full the shared tables of a packet worker are, and what fills them. The worker measures this on request, from
// samples of the large tables, for the metrics and for `doctor`.
import { formatIpv4 } from '../../base/text.ts'
import { ownerOfFlow, sampledRow } from '../conntrack/eviction.ts'
import { FLOW_BACKEND, FLOW_KIND, FLOW_REPLY_PORTS, FLOW_SHIFT, FLOW_SOURCE, FLOW_STATE, KIND_TRANSLATED, PHASE_CLOSED,
  PHASE_CLOSING, PHASE_MASK, SHARD_FRESH } from '../conntrack/memory.ts'
import { FDB_NETWORK_MAX, findLearned, sourceEntries } from '../fdb/fdb.ts'
import { HEAD_GUARDS, NETWORK_LEARNED_MAX, NETWORK_VNI, STATION_ADDRESS, STATION_KEY,
  STATION_PLACE } from '../fib/image.ts'
import { findNetwork, findStation, networkWord, stationWord, type Tables } from '../fib/tables.ts'
import { hash3 } from '../hash.ts'
import { connectionSeconds, type Plane } from '../plane.ts'
import { sampleConnections } from '../policy/admission.ts'
import { BUCKET_SLOTS } from '../policy/connections.ts'
import { DROPPED_COUNT, type Overrun, SENT_COUNT, SERIES_GAP_SECONDS } from '../queueing/overruns.ts'
import { REASSEMBLED_MAX } from '../sealing/reassembly.ts'
import { FRAGMENT_SLOTS, type FragmentSlots, isRecent } from './fragment-slots.ts'
import { countRow, makeTally, startSample } from './tally.ts'

export const TABLE_NAMES = ['flows', 'source_ports', 'policy_connections', 'fdb', 'vip_fragments', 'policy_fragments',
  'reassembly'] as const
export type TableName = (typeof TABLE_NAMES)[number]

/** The unprivileged ports. */
const SOURCE_PORTS = 64_512

export type Holder = Readonly<
  | { kind: 'endpoint'; vni: number; address: string }
  | { kind: 'port'; slot: number }
  | { kind: 'vtep'; vtep: number }
  /** `owner` is a groupOwner(). */
  | { kind: 'service' | 'task'; owner: number }
>

/** `holder` has the most entries: `held` of them. */
export type TableUsage = Readonly<{ used: number; capacity: number; holder: Holder | null; held: number }>

/** A sender whose datagrams queueing has been dropping for `seconds`, and still drops. */
export type OverrunUsage = Readonly<{ sender: Holder; seconds: number; dropped: number; sent: number }>

export type Usage = Readonly<{
  tables: Readonly<Record<TableName, TableUsage>>
  /** The heaviest sender of the last storm, and when it last lost a frame. */
  storm: Readonly<{ sender: Holder; atSeconds: number }> | null
  overruns: readonly OverrunUsage[]
}>

const tally = makeTally()

export function measureUsage(plane: Plane): Usage {
  const { address, atSeconds, slot, vni, vtep } = plane.storm.culprit
  const sender: Holder = address === 0 ? sourceHolder(slot, vtep)
    : { kind: 'endpoint', vni, address: formatIpv4(address) }
  return {
    tables: {
      flows: flowUsage(plane),
      source_ports: portUsage(plane),
      policy_connections: policyUsage(plane),
      fdb: fdbUsage(plane),
      vip_fragments: fragmentUsage(plane.fragments.slots, plane.nowSeconds),
      policy_fragments: fragmentUsage(plane.policy.fragments.slots, plane.nowSeconds),
      reassembly: { ...empty(REASSEMBLED_MAX), used: plane.sealing?.reassembly.used ?? 0 },
    },
    storm: vni === 0 ? null : { sender, atSeconds },
    overruns: overrunUsage(plane),
  }
}

/** Of several workers: flows and their ports are spread over all, and of the other tables the fullest counts. */
export function mergeUsage(all: readonly Usage[]): Usage {
  const merge = (name: TableName): TableUsage => {
    const each = all.map(({ tables }) => tables[name]).sort((a, b) => b.used - a.used)
    const fullest = each[0]!
    const sum = (field: 'used' | 'held' | 'capacity'): number => each.reduce((total, one) => total + one[field], 0)
    if (name !== 'flows' && name !== 'source_ports') return fullest
    const capacity = name === 'flows' ? sum('capacity') : fullest.capacity
    return { ...fullest, capacity, used: Math.min(capacity, sum('used')), held: Math.min(capacity, sum('held')) }
  }
  return {
    tables: Object.fromEntries(TABLE_NAMES.map(name => [name, merge(name)])) as Usage['tables'],
    storm: all.flatMap(({ storm }) => storm ?? []).sort((a, b) => b.atSeconds - a.atSeconds)[0] ?? null,
    overruns: sumBySender(all.flatMap(({ overruns }) => overruns)),
  }
}

/** A sender has a series of drops on each of its sockets. */
function sumBySender(overruns: readonly OverrunUsage[]): OverrunUsage[] {
  const add = (a: OverrunUsage, b: OverrunUsage): OverrunUsage => ({ sender: a.sender,
    seconds: Math.max(a.seconds, b.seconds), dropped: a.dropped + b.dropped, sent: a.sent + b.sent })
  return [...Map.groupBy(overruns, ({ sender }) => JSON.stringify(sender)).values()].map(each => each.reduce(add))
}

function overrunUsage(plane: Plane): OverrunUsage[] {
  return (plane.queueing?.overruns ?? []).flatMap(overrun => {
    const { counts, firstSeconds, lastSeconds } = overrun
    if (counts[DROPPED_COUNT] === 0 || plane.nowSeconds - lastSeconds > SERIES_GAP_SECONDS) return []
    return [{ sender: { kind: 'port', slot: slotOf(plane, overrun) }, seconds: lastSeconds - firstSeconds,
      dropped: counts[DROPPED_COUNT]!, sent: counts[SENT_COUNT]! }]
  })
}

/** The local port with this MAC address, or a negative number. */
function slotOf({ learned, tables }: Plane, { sourceHigh, sourceLow, vni }: Overrun): number {
  const network = findNetwork(tables, vni)
  const station = network < 0 ? -1 : findStation(tables, network, sourceHigh, sourceLow)
  if (station >= 0) return stationWord(tables, station, STATION_PLACE)
  const entry = findLearned(learned, vni, sourceHigh, sourceLow)
  return entry < 0 ? -1 : learned.port[entry]!
}

function empty(capacity: number): TableUsage {
  return { used: 0, capacity, holder: null, held: 0 }
}

function sourceHolder(slot: number, vtep: number): Holder {
  return slot >= 0 ? { kind: 'port', slot } : { kind: 'vtep', vtep }
}

function holderOf(tables: Tables, owner: number, kind: 'service' | 'task'): Holder {
  if (owner < 0) return { kind, owner }
  const vni = networkWord(tables, stationWord(tables, owner, STATION_KEY) >>> 16, NETWORK_VNI)
  return { kind: 'endpoint', vni, address: formatIpv4(stationWord(tables, owner, STATION_ADDRESS)) }
}

/** Scales the tally, which is a sample of so many rows. */
function estimate(rows: number, capacity: number, holder: () => Holder): TableUsage {
  if (tally.counted === 0) return empty(capacity)
  const scale = (count: number): number => Math.round((count * rows) / tally.sampled)
  return { used: scale(tally.counted), capacity, holder: holder(), held: scale(tally.largestCount) }
}

/** Groups the open flows by a key. Rows that were never used may have no space in the file, and are not read. */
function groupFlows({ flows, nowSeconds, tables }: Plane, capacity: number,
  keyOf: (row: number) => number): TableUsage {
  const { head, rows } = flows.own
  const touched = head[SHARD_FRESH]!
  let example = 0
  startSample(tally, touched, nowSeconds)
  for (let n = 0; n < tally.sampled; n++) {
    const row = sampledRow(tally, touched, n)
    const phase = rows[(row << FLOW_SHIFT) + FLOW_STATE]! & PHASE_MASK
    if (rows[(row << FLOW_SHIFT) + FLOW_KIND] === 0 || phase === PHASE_CLOSING || phase === PHASE_CLOSED) continue
    const key = keyOf(row)
    countRow(tally, key)
    if (key === tally.largestOwner) example = row
  }
  return estimate(touched, capacity, () => holderOf(tables, ownerOfFlow(tables, rows, example), 'service'))
}

function flowUsage(plane: Plane): TableUsage {
  const { capacity, rows } = plane.flows.own
  return groupFlows(plane, capacity, row => ownerOfFlow(plane.tables, rows, row))
}

/** Each source address has its own ports towards each port of a backend. This is the fullest such set. */
function portUsage(plane: Plane): TableUsage {
  const { rows } = plane.flows.own
  const usage = groupFlows(plane, SOURCE_PORTS, row => {
    const at = row << FLOW_SHIFT
    const pair = hash3(0, rows[at + FLOW_KIND]! & ~KIND_TRANSLATED, rows[at + FLOW_SOURCE]!, rows[at + FLOW_BACKEND]!)
    return hash3(pair, 0, rows[at + FLOW_REPLY_PORTS]! >>> 16, 0)
  })
  return { ...usage, used: usage.held }
}

function policyUsage(plane: Plane): TableUsage {
  const { tables } = plane
  const { connections } = plane.policy
  const capacity = connections.buckets * BUCKET_SLOTS
  // The file has no space before the first guard.
  if (tables.words[HEAD_GUARDS] === 0) return empty(capacity)
  sampleConnections(connections, tables, tally, connectionSeconds(plane))
  return estimate(capacity, capacity, () => holderOf(tables, tally.largestOwner, 'task'))
}

/** Of the network with the most learned entries. */
function fdbUsage({ learned, tables }: Plane): TableUsage {
  const used = Math.max(...learned.size)
  const list = learned.size.indexOf(used)
  const network = used === 0 ? -1 : findNetwork(tables, learned.listVni[list]!)
  if (network < 0) return empty(FDB_NETWORK_MAX)
  let largest = learned.newest[list]!
  for (let entry = largest; entry >= 0; entry = learned.older[entry]!) {
    if (sourceEntries(learned, entry) > sourceEntries(learned, largest)) largest = entry
  }
  return {
    used,
    capacity: Math.max(used, networkWord(tables, network, NETWORK_LEARNED_MAX)),
    holder: sourceHolder(learned.port[largest]!, learned.address[largest]!),
    held: Math.min(used, sourceEntries(learned, largest)),
  }
}

function fragmentUsage(slots: FragmentSlots, nowSeconds: number): TableUsage {
  if (slots.stored === 0) return empty(FRAGMENT_SLOTS)
  let example = 0
  startSample(tally, FRAGMENT_SLOTS, nowSeconds)
  for (let slot = 0; slot < tally.sampled; slot++) {
    if (!isRecent(slots, slot, nowSeconds)) continue
    const key = hash3(0, slots.vni[slot]!, slots.sender[slot]!, 0)
    countRow(tally, key)
    if (key === tally.largestOwner) example = slot
  }
  return estimate(FRAGMENT_SLOTS, FRAGMENT_SLOTS,
    () => ({ kind: 'endpoint', vni: slots.vni[example]!, address: formatIpv4(slots.sender[example]!) }))
}
