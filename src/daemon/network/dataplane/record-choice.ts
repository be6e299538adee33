// Which records are whose: all who look at packets share the rings, and each sees what it has asked for.
import { parseIpv4 } from '../../../base/text.ts'
import type { PacketFilter, PacketRecord } from '../../../path/trace/reader.ts'
import { ETHERTYPE_IPV4, typeFieldAt } from '../../../wire/ether.ts'
import {
  ipv4Destination, ipv4HeaderOctets, ipv4IsFragment, ipv4Protocol, ipv4Source, PROTOCOL_TCP, PROTOCOL_UDP,
} from '../../../wire/ipv4.ts'

/** What is known of a worker's latest frame from its first record on. */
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

  /** @param records of one worker, in their order, none left out but those that were written over */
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

/** Whether a frame, as it came from its sender, is what the filter asks for; its count apart. */
export function fitsFilter(filter: PacketFilter, { head, vni }: PacketRecord): boolean {
  const { from, port, protocol, to } = filter
  if (filter.vni !== undefined && filter.vni !== vni) return false
  if (from === undefined && port === undefined && protocol === undefined && to === undefined) return true
  const view = new DataView(head.buffer, head.byteOffset, head.byteLength)
  const typeAt = typeFieldAt(view, 0, head.length)
  const l3At = typeAt + 2
  const headerOctets = typeAt < 0 || view.getUint16(typeAt) !== ETHERTYPE_IPV4 ? -1
    : ipv4HeaderOctets(view, l3At, Infinity)
  if (headerOctets < 0) return false
  if (from !== undefined && (parseIpv4(from) | 0) !== ipv4Source(view, l3At)) return false
  if (to !== undefined && (parseIpv4(to) | 0) !== ipv4Destination(view, l3At)) return false
  const carried = ipv4IsFragment(view, l3At) ? -1 : ipv4Protocol(view, l3At)
  if (protocol !== undefined && protocol !== carried) return false
  if (port === undefined) return true
  const portAt = l3At + headerOctets + 2
  return (carried === PROTOCOL_TCP || carried === PROTOCOL_UDP) && portAt + 2 <= head.length
    && view.getUint16(portAt) === port
}
