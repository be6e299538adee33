// The flow tables for people: plain rows, made on request by another thread than those that carry.
import {
  ADDRESS_CLIENT, ADDRESS_VIRTUAL, ADDRESSES_WORDS, FLOW_BACKEND, FLOW_CLIENT, FLOW_KIND, FLOW_MARK, FLOW_PORTS,
  FLOW_REPLY_PORTS, FLOW_SEEN_SECONDS, FLOW_SHIFT, FLOW_STATE, FLOW_VIRTUAL, FLOW_WORDS, KIND_IPV6_CLIENT,
  KIND_TRANSLATED, PHASE_MASK, PHASES, protocolOf, type Shard, SHARD_FRESH, SHARD_NOW_SECONDS, SHARD_USED,
} from './memory.ts'
import { addressesAt } from './table.ts'

export type FlowRow = Readonly<{
  protocol: number
  vni: number
  client: number
  clientPort: number
  virtual: number
  virtualPort: number
  backend: number
  backendPort: number
  /** The client's port as the backend sees it. */
  sourcePort: number
  mark: number
  /** Index into PHASE_NAMES. */
  phase: number
  idleSeconds: number
  /**
   * Only for an IPv6 client. `client` and `virtual` are then the corresponding IPv4 addresses or hashes: see
   * addresses.ts. `backend` is always the IPv4 address, but only a translated flow uses it on the wire.
   */
  ipv6?: Readonly<{ client: bigint; virtual: bigint; isTranslated: boolean }>
}>

/** One row and its addresses, both at offset 0. */
export type RowCopy = Pick<Shard, 'addresses' | 'rows'>

const NO_ADDRESSES = new Int32Array(0)

/** A copy of the row at `at`; undefined if it is free, or if its worker is replacing it. */
export function copyRow({ addresses, rows }: Shard, at: number): RowCopy | undefined {
  const words = rows.slice(at, at + FLOW_WORDS)
  const kind = words[FLOW_KIND]!
  const full = (kind & KIND_IPV6_CLIENT) === 0 ? NO_ADDRESSES
    : addresses.slice(addressesAt(at), addressesAt(at) + ADDRESSES_WORDS)
  const isStable = kind !== 0 && rows[at + FLOW_KIND] === kind && rows[at + FLOW_CLIENT] === words[FLOW_CLIENT]
  return isStable ? { rows: words, addresses: full } : undefined
}

function addressAt(addresses: Int32Array, at: number): bigint {
  return addresses.subarray(at, at + 4).reduce((value, word) => value << 32n | BigInt(word >>> 0), 0n)
}

export function flowRowOf({ head }: Shard, { addresses, rows: words }: RowCopy): FlowRow {
  const kind = words[FLOW_KIND]!
  return {
    protocol: protocolOf(kind), vni: kind & 0xffffff,
    client: words[FLOW_CLIENT]!, clientPort: words[FLOW_PORTS]! >>> 16,
    virtual: words[FLOW_VIRTUAL]!, virtualPort: words[FLOW_PORTS]! & 0xffff,
    backend: words[FLOW_BACKEND]!, backendPort: words[FLOW_REPLY_PORTS]! >>> 16,
    sourcePort: words[FLOW_REPLY_PORTS]! & 0xffff,
    mark: words[FLOW_MARK]!,
    phase: Math.min(words[FLOW_STATE]! & PHASE_MASK, PHASES - 1),
    idleSeconds: Math.max(0, head[SHARD_NOW_SECONDS]! - words[FLOW_SEEN_SECONDS]!),
    ...(kind & KIND_IPV6_CLIENT) !== 0 && { ipv6: {
      client: addressAt(addresses, ADDRESS_CLIENT), virtual: addressAt(addresses, ADDRESS_VIRTUAL),
      isTranslated: (kind & KIND_TRANSLATED) !== 0,
    } },
  }
}

/** @param wanted by mark; @param most rows that are answered at most */
export function makeFlowRows(shards: readonly Shard[], wanted: (mark: number) => boolean,
  most: number): FlowRow[] {
  const found: FlowRow[] = []
  for (const shard of shards) {
    const { head } = shard
    for (let row = 1; row <= head[SHARD_FRESH]! && found.length < most; row++) {
      const copy = copyRow(shard, row << FLOW_SHIFT)
      if (copy === undefined || !wanted(copy.rows[FLOW_MARK]!)) continue
      found.push(flowRowOf(shard, copy))
    }
  }
  return found
}

/** Flows of all workers, open connections and others, of the backend with this id. */
export function flowsOfBackend(shards: readonly Shard[], id: number,
): { active: number; inactive: number } {
  const sum = (of: (shard: Shard) => Int32Array): number =>
    shards.reduce((total, shard) => total + of(shard)[id]!, 0)
  return { active: sum(shard => shard.active), inactive: sum(shard => shard.inactive) }
}

export function flowsInUse(shards: readonly Shard[]): { used: number; capacity: number } {
  return {
    used: shards.reduce((sum, { head }) => sum + head[SHARD_USED]!, 0),
    capacity: shards.reduce((sum, { capacity }) => sum + capacity, 0),
  }
}
