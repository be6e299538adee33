// Selects the packet records for one watch. All watches share the rings, and each sees only what it requested.
import { addressBytes } from '../../base/ip-bytes.ts'
import { fitsProtocol } from '../../path/trace/choose.ts'
import type { PacketFilter, PacketRecord } from '../../path/trace/reader.ts'
import { ETHERTYPE_IPV4, ETHERTYPE_IPV6, typeFieldAt } from '../../wire/ether.ts'
import {
  IPV4_HEADER_OCTETS, IPV4_SOURCE, ipv4HeaderOctets, ipv4IsFragment, ipv4Protocol, PROTOCOL_TCP, PROTOCOL_UDP,
} from '../../wire/ipv4.ts'
import { IPV6_HEADER_OCTETS, IPV6_SOURCE, ipv6NextHeader } from '../../wire/ipv6.ts'

/** What is known of a worker's latest frame, starting with its first record. */
type Latest = { from: PacketRecord; isCaptured: boolean; isDropWanted: boolean }

export class RecordChoice {
  readonly #captures: readonly PacketFilter[]
  readonly #drops: readonly PacketFilter[]
  readonly #isTracing: boolean
  readonly #latest = new Map<number, Latest>()

  constructor(filters: readonly PacketFilter[]) {
    this.#captures = filters.filter(({ kind }) => kind === 'capture')
    this.#drops = filters.filter(({ kind }) => kind === 'dropped')
    this.#isTracing = this.#captures.length + this.#drops.length < filters.length || filters.length === 0
  }

  /** @param records those of one worker, in order, and complete except for overwritten ones */
  choose(records: readonly PacketRecord[]): PacketRecord[] {
    const chosen: PacketRecord[] = []
    for (const record of records) {
      const { hop, traceId, worker } = record
      if (hop === 'from-task' || hop === 'from-tunnel') {
        const isCaptured = this.#captures.some(filter => fitsFilter(filter, record))
        this.#latest.set(worker, { from: record, isCaptured,
          isDropWanted: !isCaptured && this.#drops.some(filter => fitsFilter(filter, record)) })
        if (isCaptured || (traceId !== 0 && this.#isTracing)) chosen.push(record)
        continue
      }
      const latest = this.#latest.get(worker)
      if (latest?.isCaptured === true || (traceId !== 0 && this.#isTracing)) chosen.push(record)
      else if (hop === 'dropped' && latest?.isDropWanted === true) {
        latest.isDropWanted = false
        chosen.push(latest.from, record)
      }
    }
    return chosen
  }
}

/** Whether a frame, as its sender wrote it, matches the filter. The filter's count is ignored. */
export function fitsFilter(filter: PacketFilter, { head, vni }: PacketRecord): boolean {
  const { from, port, protocol, to } = filter
  if (filter.vni !== undefined && filter.vni !== vni) return false
  if (from === undefined && port === undefined && protocol === undefined && to === undefined) return true
  const view = new DataView(head.buffer, head.byteOffset, head.byteLength)
  const packet = ipHeaderOf(view)
  if (packet === null) return false
  const { addressBytes: size, carried, l4At, sourceAt } = packet
  const hasAt = (at: number, address: string): boolean =>
    Buffer.from(addressBytes(address).buffer).equals(head.subarray(at, at + size))
  if (from !== undefined && !hasAt(sourceAt, from)) return false
  if (to !== undefined && !hasAt(sourceAt + size, to)) return false
  if (!fitsProtocol(protocol ?? -1, carried, filter.kind === 'capture')) return false
  if (port === undefined) return true
  return (carried === PROTOCOL_TCP || carried === PROTOCOL_UDP) && l4At + 4 <= head.length
    && view.getUint16(l4At + 2) === port
}

/** The destination address follows the source address. `carried` is -1 in an IPv4 fragment. */
type IpHeader = Readonly<{ sourceAt: number; addressBytes: number; carried: number; l4At: number }>

function ipHeaderOf(view: DataView): IpHeader | null {
  const typeAt = typeFieldAt(view, 0, view.byteLength)
  const type = typeAt < 0 ? -1 : view.getUint16(typeAt)
  const at = typeAt + 2
  if (type === ETHERTYPE_IPV6 && at + IPV6_HEADER_OCTETS <= view.byteLength) {
    return { sourceAt: at + IPV6_SOURCE, addressBytes: 16, carried: ipv6NextHeader(view, at),
      l4At: at + IPV6_HEADER_OCTETS }
  }
  const headerBytes = type === ETHERTYPE_IPV4 && at + IPV4_HEADER_OCTETS <= view.byteLength
    ? ipv4HeaderOctets(view, at, Infinity) : -1
  return headerBytes < 0 ? null : { sourceAt: at + IPV4_SOURCE, addressBytes: 4, l4At: at + headerBytes,
    carried: ipv4IsFragment(view, at) ? -1 : ipv4Protocol(view, at) }
}
