// One line of text per frame, much as `tcpdump -e` writes it: for captures, errors and tests.
// Whatever the octets are, a line comes back: nothing is read outside the frame, nothing is thrown.
import {
  arpOperation, ARP_OCTETS, ARP_REPLY, ARP_REQUEST, ARP_SENDER_ADDRESS, ARP_SENDER_MAC,
  ARP_TARGET_ADDRESS,
} from './arp.ts'
import {
  typeFieldAt, vlanIdentifier, vlanPriority, ETHER_HEADER_OCTETS, ETHER_SOURCE, ETHER_TYPE,
  ETHERTYPE_ARP, ETHERTYPE_IPV4, ETHERTYPE_IPV6, VLAN_TAG_OCTETS,
} from './ether.ts'
import {
  icmpCode, icmpIdentifier, icmpMtu, icmpSequence, icmpType, icmpv6Mtu, ICMP_ECHO_REPLY,
  ICMP_ECHO_REQUEST, ICMP_FRAGMENTATION_NEEDED_CODE, ICMP_HEADER_OCTETS, ICMP_REDIRECT,
  ICMP_TIME_EXCEEDED, ICMP_UNREACHABLE, ICMPV6_ECHO_REPLY, ICMPV6_ECHO_REQUEST,
  ICMPV6_NEIGHBOUR_ADVERTISEMENT, ICMPV6_NEIGHBOUR_SOLICITATION, ICMPV6_PACKET_TOO_BIG,
} from './icmp.ts'
import {
  IPV4_DESTINATION, IPV4_HEADER_OCTETS, IPV4_SOURCE, ipv4FragmentOffset, ipv4Identification,
  ipv4IsFragment, ipv4MoreFragments, ipv4Protocol, ipv4Tos, ipv4TotalOctets, PROTOCOL_ICMP,
  PROTOCOL_TCP, PROTOCOL_UDP,
} from './ipv4.ts'
import {
  IPV6_DESTINATION, IPV6_FRAGMENT, IPV6_HEADER_OCTETS, IPV6_PAYLOAD, IPV6_SOURCE, ipv6TrafficClass,
  ipv6Upper, PROTOCOL_ICMPV6,
} from './ipv6.ts'
import {
  pieceNumber, pieceOctets, recordOctets, recordPieces, SEALED_FLAG, SEALED_HEADER_OCTETS, sealedSpi, sealedVni,
} from './sealed.ts'
import {
  tcpAcknowledgment, tcpDestinationPort, tcpFlags, tcpHeaderOctets, tcpSequence, tcpSourcePort,
  tcpWindow, TCP_ACK, TCP_HEADER_OCTETS,
} from './tcp.ts'
import { udpDestinationPort, udpSourcePort, UDP_HEADER_OCTETS } from './udp.ts'
import { vxlanVni, VXLAN_HEADER_OCTETS, VXLAN_PORT } from './vxlan.ts'

/** Below this the field is the length of an IEEE 802.3 frame, not an EtherType. */
const ETHERTYPE_MIN = 0x0600
/** Where the length field of an IPv6 header ends, from the EtherType field. */
const IPV6_LENGTH_END = 8
/** Datagrams of a train that are shown: UDP_MAX_SEGMENTS of linux/udp.h. */
const TRAIN_MAX = 128

/** Ends a line when octets are missing. */
const TRUNCATED = '[truncated]'
/** Stands where a field contradicts itself or its neighbours. */
const MALFORMED = '[malformed]'

/** Text for what UDP carries to `port`, or undefined when only its length is to be shown. */
type UdpPayloadText =
  (dv: DataView, at: number, octets: number, port: number) => string | undefined

/** The frame that the sealed datagram at `at` holds or completes; null when it cannot be had. */
export type OpenSealed = (dv: DataView, at: number) => Uint8Array | null

/** What an IP header says: its payload is at `at`, `octets` long, of which `present` are there. */
type Payload = Readonly<{
  at: number
  octets: number
  present: number
  protocol: number
  /** It is a later part of a datagram, without transport header. */
  continues: boolean
  source: string
  destination: string
  /** What is special about the packet, each with a space in front. */
  marks: string
}>

const PROTOCOL_NAMES: Readonly<Record<number, string>> = {
  1: 'ICMP', 2: 'IGMP', 6: 'TCP', 17: 'UDP', 47: 'GRE', 50: 'ESP', 51: 'AH', 58: 'ICMPv6',
  59: 'no next header', 89: 'OSPF', 112: 'VRRP', 132: 'SCTP',
}

/** RFC 792 and RFC 1812 section 5.2.7.1, by code. */
const UNREACHABLE_NAMES: Readonly<Record<number, string>> = {
  0: 'net unreachable', 1: 'host unreachable', 2: 'protocol unreachable', 3: 'port unreachable',
  13: 'administratively prohibited',
}

/** RFC 792, by type, those without a line of their own. */
const ICMP_NAMES: Readonly<Record<number, string>> = {
  4: 'source quench', 9: 'router advertisement', 10: 'router solicitation',
  12: 'parameter problem', 13: 'time stamp query', 14: 'time stamp reply',
}

/** RFC 4443, RFC 2710, RFC 4861 and RFC 3810, by type, those without a line of their own. */
const ICMPV6_NAMES: Readonly<Record<number, string>> = {
  1: 'destination unreachable', 3: 'time exceeded', 4: 'parameter problem',
  130: 'multicast listener query', 131: 'multicast listener report',
  132: 'multicast listener done', 133: 'router solicitation', 134: 'router advertisement',
  137: 'redirect', 143: 'multicast listener report v2',
}

/** Control bits from the lowest, as tcpdump writes them. */
const TCP_FLAG_LETTERS = 'FSRP.UEW'

/**
 * "02:42:0a:00:01:08 > 02:42:0a:00:01:09, IPv4 10.0.1.8 > 10.0.1.9: ICMP echo request, id 5, seq 1,
 * length 64". A frame, or a part of it, that is not there is shown as "[truncated]".
 * @param lengthOctets  of the Ethernet frame at `at`, without frame check sequence
 */
export function frameLine(dv: DataView, at: number, lengthOctets: number): string {
  const octets = presentOctets(dv, at, lengthOctets)
  if (octets < ETHER_HEADER_OCTETS) return TRUNCATED
  const macs = `${macText(dv, at + ETHER_SOURCE)} > ${macText(dv, at)}`
  const typeAt = typeFieldAt(dv, at, octets)
  const tags = vlanTags(dv, at + ETHER_TYPE, typeAt < 0 ? at + octets : typeAt)
  if (typeAt < 0) return `${macs}${tags}, ${TRUNCATED}`
  return `${macs}${tags}, ${etherPayloadText(dv, typeAt, at + octets - typeAt - 2)}`
}

/**
 * "192.168.56.11.52341 > 192.168.56.12.4789: VXLAN vni 4097: " and the inner frame as frameLine has
 * it. Of a train of datagrams, which a capture shows as one large packet, each further one has a
 * line of its own that begins with "  + ". A packet that is not UDP to `port` is shown as it is.
 * @param lengthOctets  of the outer IPv4 or IPv6 packet at `at`
 */
export function vxlanLine(
  dv: DataView, at: number, lengthOctets: number, port = VXLAN_PORT, open?: OpenSealed,
): string {
  return packetText(dv, at, presentOctets(dv, at, lengthOctets),
    (view, payloadAt, octets, to) => to === port ? trainText(view, payloadAt, octets, open) : undefined)
}

/** What is declared, cut to what the view holds; 0 for a place that the view does not have. */
function presentOctets(dv: DataView, at: number, lengthOctets: number): number {
  if (!Number.isSafeInteger(at) || at < 0 || !(lengthOctets > 0)) return 0
  return Math.max(0, Math.min(Math.trunc(lengthOctets), dv.byteLength - at))
}

function trainText(dv: DataView, at: number, octets: number, open?: OpenSealed): string {
  const segment = segmentOctets(dv, at, octets)
  const texts: string[] = []
  for (let offset = 0; offset < octets || offset === 0; offset += segment) {
    texts.push(vxlanText(dv, at + offset, Math.min(segment, octets - offset), open))
    if (texts.length === TRAIN_MAX) break
  }
  return texts.join('\n  + ')
}

/**
 * Octets of the first datagram in a UDP payload that may be a train: as the inner IP header says,
 * if the same VXLAN header stands behind it. The kernel does not tell a capture.
 */
function segmentOctets(dv: DataView, at: number, octets: number): number {
  if (isSealed(dv, at, octets)) return SEALED_HEADER_OCTETS + pieceOctets(dv, at)
  const frameAt = at + VXLAN_HEADER_OCTETS
  const typeAt = typeFieldAt(dv, frameAt, octets - VXLAN_HEADER_OCTETS)
  if (typeAt < 0 || typeAt + IPV6_LENGTH_END > at + octets) return Math.max(octets, 1)
  const type = dv.getUint16(typeAt)
  const ipOctets = type === ETHERTYPE_IPV4 ? dv.getUint16(typeAt + 4)
    : type === ETHERTYPE_IPV6 ? dv.getUint16(typeAt + 6) + IPV6_HEADER_OCTETS : octets
  const next = typeAt + 2 + ipOctets
  const isTrain = next + VXLAN_HEADER_OCTETS <= at + octets
    && dv.getInt32(next) === dv.getInt32(at) && dv.getInt32(next + 4) === dv.getInt32(at + 4)
  return isTrain ? next - at : Math.max(octets, 1)
}

function isSealed(dv: DataView, at: number, octets: number): boolean {
  return octets >= SEALED_HEADER_OCTETS && dv.getUint8(at) === SEALED_FLAG && pieceOctets(dv, at) > 0
}

function sealedText(dv: DataView, at: number, octets: number, open?: OpenSealed): string {
  const piece = recordPieces(dv, at) === 1 ? '' : `, fragment ${pieceNumber(dv, at) + 1} of ${recordPieces(dv, at)}`
  const start = `VXLAN vni ${sealedVni(dv, at)}`
  const frame = octets === SEALED_HEADER_OCTETS + pieceOctets(dv, at) ? open?.(dv, at) ?? null : null
  if (frame !== null) {
    return `${start}, decrypted${piece}: ${frameLine(new DataView(frame.buffer), frame.byteOffset, frame.length)}`
  }
  const spi = (sealedSpi(dv, at) >>> 0).toString(16).padStart(8, '0')
  return `${start}: encrypted, spi ${spi}, length ${recordOctets(dv, at)}${piece}`
}

function vxlanText(dv: DataView, at: number, octets: number, open?: OpenSealed): string {
  if (isSealed(dv, at, octets)) return sealedText(dv, at, octets, open)
  if (octets < VXLAN_HEADER_OCTETS) return `VXLAN ${TRUNCATED}`
  const vni = vxlanVni(dv, at)
  const network = vni < 0 ? 'without I flag' : `vni ${vni}`
  const frame = frameLine(dv, at + VXLAN_HEADER_OCTETS, octets - VXLAN_HEADER_OCTETS)
  return `VXLAN ${network}: ${frame}`
}

/** ", VLAN 7" for each tag between the first EtherType field and the last one. */
function vlanTags(dv: DataView, firstTypeAt: number, lastTypeAt: number): string {
  let text = ''
  for (let at = firstTypeAt; at + VLAN_TAG_OCTETS <= lastTypeAt; at += VLAN_TAG_OCTETS) {
    const priority = vlanPriority(dv, at)
    text += `, VLAN ${vlanIdentifier(dv, at)}${priority === 0 ? '' : ` priority ${priority}`}`
  }
  return text
}

function etherPayloadText(dv: DataView, typeAt: number, octets: number): string {
  const type = dv.getUint16(typeAt)
  const at = typeAt + 2
  if (type === ETHERTYPE_IPV4) return `IPv4 ${packetText(dv, at, octets)}`
  if (type === ETHERTYPE_IPV6) return `IPv6 ${packetText(dv, at, octets)}`
  if (type === ETHERTYPE_ARP) return `ARP ${arpText(dv, at, octets)}`
  if (type < ETHERTYPE_MIN) return `802.3 length ${type}, length ${octets}`
  return `ethertype 0x${hex(type, 4)}, length ${octets}`
}

function arpText(dv: DataView, at: number, octets: number): string {
  if (octets < ARP_OCTETS) return TRUNCATED
  const operation = arpOperation(dv, at, octets)
  if (operation < 0) return `not IPv4 over Ethernet, length ${octets}`
  const sender = ipv4AddressText(dv, at + ARP_SENDER_ADDRESS)
  const target = ipv4AddressText(dv, at + ARP_TARGET_ADDRESS)
  if (operation === ARP_REQUEST) return `who-has ${target} tell ${sender}`
  if (operation === ARP_REPLY) return `${sender} is-at ${macText(dv, at + ARP_SENDER_MAC)}`
  return `operation ${operation}, ${sender} to ${target}`
}

/** The IPv4 or IPv6 packet at `at`, of which `present` octets are there. */
function packetText(
  dv: DataView, at: number, present: number, udpPayload?: UdpPayloadText,
): string {
  if (present < 1) return TRUNCATED
  const version = dv.getUint8(at) >>> 4
  if (version !== 4 && version !== 6) return MALFORMED
  const payload = version === 4 ? ipv4Payload(dv, at, present) : ipv6Payload(dv, at, present)
  if (typeof payload === 'string') return payload
  const text = payloadText(dv, payload, udpPayload)
  return payload.present < payload.octets ? withTruncated(text) : text
}

function ipv4Payload(dv: DataView, at: number, present: number): Payload | string {
  if (present < IPV4_HEADER_OCTETS) return TRUNCATED
  const headerOctets = (dv.getUint8(at) & 15) * 4
  const octets = ipv4TotalOctets(dv, at) - headerOctets
  if (headerOctets < IPV4_HEADER_OCTETS || octets < 0) return MALFORMED
  const offset = ipv4FragmentOffset(dv, at)
  const place = `${ipv4Identification(dv, at)}@${offset}${ipv4MoreFragments(dv, at) ? '+' : ''}`
  return {
    at: at + headerOctets,
    octets,
    present: Math.max(0, Math.min(octets, present - headerOctets)),
    protocol: ipv4Protocol(dv, at),
    continues: offset > 0,
    source: ipv4AddressText(dv, at + IPV4_SOURCE),
    destination: ipv4AddressText(dv, at + IPV4_DESTINATION),
    marks: `${tosMark(ipv4Tos(dv, at))}${ipv4IsFragment(dv, at) ? ` fragment ${place}` : ''}`,
  }
}

function ipv6Payload(dv: DataView, at: number, present: number): Payload | string {
  if (present < IPV6_HEADER_OCTETS) return TRUNCATED
  const payloadOctets = dv.getUint16(at + IPV6_PAYLOAD)
  const presentOctets = Math.min(payloadOctets, present - IPV6_HEADER_OCTETS)
  const source = ipv6AddressText(dv, at + IPV6_SOURCE)
  const destination = ipv6AddressText(dv, at + IPV6_DESTINATION)
  const upper = ipv6Upper(dv, at, presentOctets)
  if (upper < 0) {
    const fault = presentOctets < payloadOctets ? TRUNCATED : MALFORMED
    return `${source} > ${destination}: ${fault}`
  }
  const offset = upper >>> 8
  const continues = (upper & 255) === IPV6_FRAGMENT
  return {
    at: at + offset,
    octets: payloadOctets + IPV6_HEADER_OCTETS - offset,
    present: presentOctets + IPV6_HEADER_OCTETS - offset,
    protocol: continues ? dv.getUint8(at + offset) : upper & 255,
    continues,
    source,
    destination,
    marks: tosMark(ipv6TrafficClass(dv, at)),
  }
}

function tosMark(tos: number): string {
  return tos === 0 ? '' : ` tos 0x${hex(tos, 2)}`
}

/** "10.0.1.8 > 10.0.1.9: ICMP echo request, …"; ports, if any, follow the addresses. */
function payloadText(dv: DataView, payload: Payload, udpPayload?: UdpPayloadText): string {
  const { protocol } = payload
  const name = PROTOCOL_NAMES[protocol] ?? `protocol ${protocol}`
  if (payload.continues) return `${between(payload)}${name}, length ${payload.octets}`
  if (protocol === PROTOCOL_TCP) return tcpText(dv, payload)
  if (protocol === PROTOCOL_UDP) return udpText(dv, payload, udpPayload)
  if (protocol === PROTOCOL_ICMP) return `${between(payload)}ICMP ${icmpText(dv, payload)}`
  if (protocol === PROTOCOL_ICMPV6) return `${between(payload)}ICMPv6 ${icmpv6Text(dv, payload)}`
  return `${between(payload)}${name}, length ${payload.octets}`
}

function between(payload: Payload): string {
  return `${payload.source} > ${payload.destination}${payload.marks}: `
}

function betweenPorts(payload: Payload, sourcePort: number, destinationPort: number): string {
  return between({
    ...payload,
    source: `${payload.source}.${sourcePort}`,
    destination: `${payload.destination}.${destinationPort}`,
  })
}

function tcpText(dv: DataView, payload: Payload): string {
  const { at, octets, present } = payload
  if (present < TCP_HEADER_OCTETS) return `${between(payload)}TCP ${TRUNCATED}`
  const ends = betweenPorts(payload, tcpSourcePort(dv, at), tcpDestinationPort(dv, at))
  const flags = tcpFlags(dv, at)
  const letters = [...TCP_FLAG_LETTERS].filter((_, bit) => (flags & (1 << bit)) !== 0).join('')
  const acknowledgment = (flags & TCP_ACK) === 0 ? '' : `, ack ${tcpAcknowledgment(dv, at) >>> 0}`
  const headerOctets = tcpHeaderOctets(dv, at, octets)
  const length = headerOctets < 0 ? 'bad header length' : `length ${octets - headerOctets}`
  return `${ends}TCP [${letters === '' ? 'none' : letters}], seq ${tcpSequence(dv, at) >>> 0}`
    + `${acknowledgment}, win ${tcpWindow(dv, at)}, ${length}`
}

function udpText(dv: DataView, payload: Payload, udpPayload?: UdpPayloadText): string {
  const { at, octets, present } = payload
  if (present < UDP_HEADER_OCTETS) return `${between(payload)}UDP ${TRUNCATED}`
  const port = udpDestinationPort(dv, at)
  const inside = udpPayload?.(dv, at + UDP_HEADER_OCTETS, present - UDP_HEADER_OCTETS, port)
  const text = inside ?? `UDP, length ${octets - UDP_HEADER_OCTETS}`
  return `${betweenPorts(payload, udpSourcePort(dv, at), port)}${text}`
}

function icmpText(dv: DataView, payload: Payload): string {
  const { at, octets, present } = payload
  if (present < ICMP_HEADER_OCTETS) return TRUNCATED
  const type = icmpType(dv, at)
  const code = icmpCode(dv, at)
  if (type === ICMP_ECHO_REQUEST) return echoText(dv, payload, 'echo request')
  if (type === ICMP_ECHO_REPLY) return echoText(dv, payload, 'echo reply')
  if (type === ICMP_UNREACHABLE && code === ICMP_FRAGMENTATION_NEEDED_CODE) {
    return `fragmentation needed, mtu ${icmpMtu(dv, at)}, length ${octets}`
  }
  if (type === ICMP_UNREACHABLE) {
    return `${UNREACHABLE_NAMES[code] ?? `unreachable, code ${code}`}, length ${octets}`
  }
  if (type === ICMP_TIME_EXCEEDED) {
    const what = code === 0 ? 'time exceeded in transit' : 'reassembly time exceeded'
    return `${what}, length ${octets}`
  }
  if (type === ICMP_REDIRECT) return `redirect, code ${code}, length ${octets}`
  return `${ICMP_NAMES[type] ?? `type ${type}, code ${code}`}, length ${octets}`
}

function icmpv6Text(dv: DataView, payload: Payload): string {
  const { at, octets, present } = payload
  if (present < ICMP_HEADER_OCTETS) return TRUNCATED
  const type = icmpType(dv, at)
  if (type === ICMPV6_ECHO_REQUEST) return echoText(dv, payload, 'echo request')
  if (type === ICMPV6_ECHO_REPLY) return echoText(dv, payload, 'echo reply')
  if (type === ICMPV6_PACKET_TOO_BIG) {
    return `packet too big, mtu ${icmpv6Mtu(dv, at)}, length ${octets}`
  }
  if (type === ICMPV6_NEIGHBOUR_SOLICITATION || type === ICMPV6_NEIGHBOUR_ADVERTISEMENT) {
    const [name, verb] = type === ICMPV6_NEIGHBOUR_SOLICITATION
      ? ['neighbour solicitation', 'who has'] : ['neighbour advertisement', 'target is']
    const address = present < 24 ? TRUNCATED : ipv6AddressText(dv, at + 8)
    return `${name}, ${verb} ${address}, length ${octets}`
  }
  const name = ICMPV6_NAMES[type] ?? `type ${type}, code ${icmpCode(dv, at)}`
  return `${name}, length ${octets}`
}

function echoText(dv: DataView, payload: Payload, name: string): string {
  const { at, octets } = payload
  return `${name}, id ${icmpIdentifier(dv, at)}, seq ${icmpSequence(dv, at)}, length ${octets}`
}

/** "02:42:0a:00:01:08" */
function macText(dv: DataView, at: number): string {
  return [0, 1, 2, 3, 4, 5].map(i => hex(dv.getUint8(at + i), 2)).join(':')
}

/** "10.0.1.8" */
function ipv4AddressText(dv: DataView, at: number): string {
  return [0, 1, 2, 3].map(i => dv.getUint8(at + i)).join('.')
}

/** "fe80::42:aff:fe00:108", with the longest run of zero groups left out: RFC 5952 section 4. */
function ipv6AddressText(dv: DataView, at: number): string {
  const groups = [0, 1, 2, 3, 4, 5, 6, 7].map(i => dv.getUint16(at + 2 * i))
  let bestFrom = 0
  let bestLength = 0
  for (let from = 0; from < 8; from += 1) {
    let length = 0
    while (from + length < 8 && groups[from + length] === 0) length += 1
    if (length > bestLength) {
      bestFrom = from
      bestLength = length
    }
  }
  const digits = groups.map(group => hex(group, 1))
  if (bestLength < 2) return digits.join(':')
  return `${digits.slice(0, bestFrom).join(':')}::${digits.slice(bestFrom + bestLength).join(':')}`
}

/** `value` in hexadecimal, padded with zeros to `width` digits. */
function hex(value: number, width: number): string {
  return value.toString(16).padStart(width, '0')
}

/** `text`, saying that octets are missing, but not twice. */
function withTruncated(text: string): string {
  return text.endsWith(TRUNCATED) ? text : `${text} ${TRUNCATED}`
}
