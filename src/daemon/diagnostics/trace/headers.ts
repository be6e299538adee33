// Decodes the headers of a packet record, outermost first. A field that lies beyond the recorded bytes is omitted.
import { readIpv6 } from '../../../base/ip-bytes.ts'
import { familyOf } from '../../../base/ip.ts'
import { formatIpv4, formatMac } from '../../../base/text.ts'
import type { Frame } from '../../../path/frame.ts'
import { ARP_OCTETS, arpOperation, arpSenderAddress, arpTargetAddress } from '../../../wire/arp.ts'
import { ETHER_HEADER_OCTETS, ETHERTYPE_ARP, ETHERTYPE_IPV4 } from '../../../wire/ether.ts'
import { ICMP_ECHO_REPLY, ICMP_ECHO_REQUEST, ICMPV6_ECHO_REPLY, ICMPV6_ECHO_REQUEST } from '../../../wire/icmp.ts'
import { ipv4Destination, ipv4Protocol, ipv4Source, PROTOCOL_ICMP, PROTOCOL_TCP,
  PROTOCOL_UDP } from '../../../wire/ipv4.ts'
import { IPV6_DESTINATION, IPV6_SOURCE, ipv6NextHeader, PROTOCOL_ICMPV6 } from '../../../wire/ipv6.ts'
import { tcpMssAt } from '../../../wire/tcp-options.ts'
import { tcpHeaderOctets } from '../../../wire/tcp.ts'
import type { TraceRecord } from './order.ts'
import { parseHead } from './packet.ts'
import type { TraceFieldView, TraceHeaderView } from './views.ts'

type Values = Partial<Record<TraceFieldView['name'], string | number | undefined>>

/** From the lowest bit: RFC 9293 section 3.1. */
const TCP_FLAGS = ['FIN', 'SYN', 'RST', 'PSH', 'ACK', 'URG', 'ECE', 'CWR']
const VLAN_ID_MASK = 0xfff

export function headersOf(record: TraceRecord): TraceHeaderView[] {
  return [...outerHeaders(record), ...frameHeaders(record)]
}

function header(protocol: TraceHeaderView['protocol'], values: Values, isOuter = false): TraceHeaderView {
  const fields = Object.entries(values).filter(([, value]) => value !== undefined)
    .map(([name, value]) => ({ name: name as TraceFieldView['name'], value: String(value) }))
  return { protocol, isOuter, fields }
}

const hex = (value: number, digits: number): string => `0x${value.toString(16).padStart(digits, '0')}`

/** The record's `vtep` is no substitute for missing details: behind NAT, it is not the address in the header. */
function outerHeaders({ details, hop, vni }: TraceRecord): TraceHeaderView[] {
  if (hop !== 'to-tunnel' && hop !== 'from-tunnel') return []
  const vxlan = header('VXLAN', { vni }, true)
  if (details?.outer === undefined) return [vxlan]
  const { from, fromPort, isEncrypted, to, toPort } = details.outer
  return [
    header(`IPv${familyOf(to)}`, { source: from, destination: to }, true),
    header('UDP', { source: fromPort || undefined, destination: toPort }, true),
    { ...vxlan, isEncrypted },
  ]
}

function frameHeaders({ head, lengthOctets }: TraceRecord): TraceHeaderView[] {
  const { frame, isValid, view } = parseHead(head, lengthOctets)
  if (!isValid || frame.l3At > head.length) return []
  const payload = frame.etherType === ETHERTYPE_ARP ? arpHeaders(view, frame, head.length)
    : ipHeaders(view, frame, head.length)
  return [header('Ethernet', {
    source: formatMac(frame.sourceHigh, frame.sourceLow),
    destination: formatMac(frame.destinationHigh, frame.destinationLow),
    vlan: frame.l3At > ETHER_HEADER_OCTETS ? view.getUint16(ETHER_HEADER_OCTETS) & VLAN_ID_MASK : undefined,
    etherType: payload.length === 0 ? hex(frame.etherType, 4) : undefined,
  }), ...payload]
}

function arpHeaders(view: DataView, { l3At, l3Octets }: Frame, end: number): TraceHeaderView[] {
  const operation = arpOperation(view, l3At, l3Octets)
  if (operation <= 0 || l3At + ARP_OCTETS > end) return []
  return [
    header('ARP', { operation, sender: formatIpv4(arpSenderAddress(view, l3At)),
      target: formatIpv4(arpTargetAddress(view, l3At)) }),
  ]
}

/** Offsets: RFC 791 section 3.1 and RFC 8200 section 3. */
function ipHeaders(view: DataView, frame: Frame, end: number): TraceHeaderView[] {
  const { ipHeaderOctets, l3At, l4At, l4Octets } = frame
  if (ipHeaderOctets === 0 || l4At > end) return []
  const isIpv4 = frame.etherType === ETHERTYPE_IPV4
  const transport = transportHeaders(view, frame, Math.min(end, l4At + l4Octets))
  const tos = isIpv4 ? view.getUint8(l3At + 1) : view.getUint16(l3At) >> 4 & 0xff
  const common = { tos: tos === 0 ? undefined : hex(tos, 2),
    protocol: transport.length > 0 ? undefined : (isIpv4 ? ipv4Protocol : ipv6NextHeader)(view, l3At) }
  const ip = isIpv4
    ? header('IPv4', { source: formatIpv4(ipv4Source(view, l3At)), destination: formatIpv4(ipv4Destination(view, l3At)),
      ttl: view.getUint8(l3At + 8), ...common })
    : header('IPv6', { source: readIpv6(view, l3At + IPV6_SOURCE), destination: readIpv6(view, l3At + IPV6_DESTINATION),
      hopLimit: view.getUint8(l3At + 7), ...common })
  return [ip, ...transport]
}

/** Offsets: RFC 9293 section 3.1, RFC 768, RFC 792 and RFC 4443 section 4.1. */
function transportHeaders(view: DataView, frame: Frame, end: number): TraceHeaderView[] {
  const { isLaterFragment, transportAt: at, upperProtocol: protocol } = frame
  if (isLaterFragment || at + 4 > end) return []
  const read = (offset: number, bytes: number): number | undefined =>
    at + offset + bytes > end ? undefined : view.getUint32(at + offset) >>> 32 - 8 * bytes
  if (protocol === PROTOCOL_ICMP || protocol === PROTOCOL_ICMPV6) {
    const type = read(0, 1)!
    const isIpv4 = protocol === PROTOCOL_ICMP
    const echoes = isIpv4 ? [ICMP_ECHO_REQUEST, ICMP_ECHO_REPLY] : [ICMPV6_ECHO_REQUEST, ICMPV6_ECHO_REPLY]
    return [header(isIpv4 ? 'ICMP' : 'ICMPv6',
      { type, ...echoes.includes(type) ? { id: read(4, 2), sequence: read(6, 2) } : { code: read(1, 1) } })]
  }
  const ports = { source: read(0, 2), destination: read(2, 2) }
  if (protocol === PROTOCOL_UDP) return [header('UDP', { ...ports, length: read(4, 2) })]
  if (protocol !== PROTOCOL_TCP) return []
  const flags = TCP_FLAGS.filter((_, bit) => (read(13, 1) ?? 0) >> bit & 1).join('+') || undefined
  const headerBytes = tcpHeaderOctets(view, at, frame.l4At + frame.l4Octets - at)
  const mssAt = headerBytes < 0 ? -1 : tcpMssAt(view, at, headerBytes)
  return [header('TCP', { ...ports, flags, sequence: read(4, 4), mss: mssAt < 0 ? undefined : read(mssAt - at, 2) })]
}
