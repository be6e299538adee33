// Reads the new connections that the rules of gateway-rules.ts log.
import { messageOf } from '../../../base/errors.ts'
import { LogOnce } from '../../../base/log-once.ts'
import { type LoggedPacket, openPacketLog, type PacketLog } from '../../../kernel/firewall/nflog.ts'
import { ipOfOctets } from '../../../kernel/ip-octets.ts'
import { usesPorts } from '../../../path/policy/packet.ts'
import { IPV6_DESTINATION, IPV6_HEADER_OCTETS, IPV6_SOURCE, ipv6Upper } from '../../../wire/ipv6.ts'
import type { Needs } from '../parts.ts'
import { LOG_GROUPS, type LogLabel, parseLogLabel } from './gateway-rules.ts'

const IPV4_HEADER_BYTES = 20
export const PROTOCOLS: Readonly<Record<number, string>> = { 1: 'icmp', 6: 'tcp', 17: 'udp', 58: 'icmp', 132: 'sctp' }

/** `task` and `peer` are addresses. */
export type LoggedConnection = LogLabel & Readonly<{ task: string; peer: string; protocol: string; port: number | null }>

/** `sourcePort` distinguishes a retransmission from another connection. For ICMP it is the identifier. */
export type LoggedAttempt = LoggedConnection & Readonly<{ sourcePort: number }>
export type LoggedBatch = { attempts: LoggedAttempt[]; lost: number }

type Listener = Readonly<{ record(connection: LoggedConnection, count: number): void; lose(count: number): void }>

export class GatewayLog {
  readonly #parts: Needs<'log'>
  readonly #listener: Listener
  readonly #logs = new Map<number, PacketLog>()
  readonly #once = new LogOnce()

  constructor(parts: Needs<'log'>, listener: Listener) {
    this.#parts = parts
    this.#listener = listener
  }

  /** Never rejects: the rules are enforced without a reader too. */
  async open(): Promise<void> {
    try {
      for (const group of Object.values(LOG_GROUPS)) {
        if (!this.#logs.has(group)) this.#logs.set(group, await openPacketLog(group))
      }
    } catch (error) {
      const reason = messageOf(error)
      if (this.#once.isNew('open', reason)) this.#parts.log.warn({ reason }, 'cannot record connections on egress interfaces')
    }
  }

  close(): void {
    this.read()
    for (const log of this.#logs.values()) log.close()
    this.#logs.clear()
  }

  /** Passes everything that has been logged so far to the listener, and returns it. */
  read(): LoggedBatch {
    const batch: LoggedBatch = { attempts: [], lost: 0 }
    for (const log of this.#logs.values()) {
      const { lost, packets } = log.read()
      if (lost > 0) this.#listener.lose(lost)
      const attempts = packets.flatMap(packet => connectionOf(packet) ?? [])
      batch.attempts.push(...attempts)
      batch.lost += lost
      const connections = attempts.map(attempt => {
        const { sourcePort: _, ...connection } = attempt
        return connection
      })
      for (const equal of Map.groupBy(connections, connection => JSON.stringify(connection)).values()) {
        this.#listener.record(equal[0]!, equal.length)
      }
    }
    return batch
  }
}

/** null: the packet is too short, or another program logged it. Conntrack has reassembled fragments. */
export function connectionOf({ packet, prefix }: LoggedPacket): LoggedAttempt | null {
  const label = parseLogLabel(prefix)
  const isIpv6 = packet[0]! >> 4 === 6
  if (label === null || packet.length < (isIpv6 ? IPV6_HEADER_OCTETS : IPV4_HEADER_BYTES)) return null
  const upper = !isIpv6 ? (packet[0]! & 0xf) << 10 | packet[9]!
    : ipv6Upper(new DataView(packet.buffer, packet.byteOffset, packet.length), 0, packet.length - IPV6_HEADER_OCTETS)
  if (upper < 0) return null
  const [source, destination] = (isIpv6 ? [IPV6_SOURCE, IPV6_DESTINATION] : [12, 16])
    .map(at => ipOfOctets(packet.subarray(at, at + (isIpv6 ? 16 : 4)))) as [string, string]
  const protocol = PROTOCOLS[upper & 0xff] ?? String(upper & 0xff)
  const portAt = (upper >> 8) + 2
  const port = usesPorts(upper & 0xff) && portAt + 2 <= packet.length ? packet.readUInt16BE(portAt) : null
  const [task, peer] = label.direction === 'egress' ? [source, destination] : [destination, source]
  const sourceAt = protocol === 'icmp' ? portAt + 2 : portAt - 2
  const sourcePort = (port !== null || protocol === 'icmp') && sourceAt + 2 <= packet.length ? packet.readUInt16BE(sourceAt) : 0
  return { ...label, task, peer, protocol, port, sourcePort }
}
