// hot: writes a TCP GSO packet, behind one set of outer headers, to a TAP with TUN_F_UDP_TUNNEL_GSO. The host routes
// it, and the NIC or the kernel segments it into standard VXLAN datagrams.
import { foldSum, pseudoSumIpv4, pseudoSumIpv6 } from '../../wire/checksum.ts'
import { ETHER_HEADER_OCTETS, ETHERTYPE_IPV4, ETHERTYPE_IPV6, writeEtherHeader } from '../../wire/ether.ts'
import { IPV4_HEADER_OCTETS, PROTOCOL_UDP, writeIpv4Header } from '../../wire/ipv4.ts'
import { IPV6_DESTINATION, IPV6_HEADER_OCTETS, IPV6_SOURCE, writeIpv6Header } from '../../wire/ipv6.ts'
import { TCP_CHECKSUM_FIELD } from '../../wire/tcp.ts'
import { UDP_HEADER_OCTETS } from '../../wire/udp.ts'
import { virtioChecksumStart, virtioGsoSize, writeVirtioGso } from '../../wire/virtio.ts'
import { VXLAN_HEADER_OCTETS } from '../../wire/vxlan.ts'
import { EAFNOSUPPORT } from '../constants.ts'
import { writev } from '../syscalls.ts'
import { type Ipv6Vteps, isHandle } from './ipv6-vteps.ts'
import { IOVEC_LENGTH, IOVEC_OCTETS, writePointer, writePointerLow } from './message-header.ts'
import { type GsoPort, senderOf } from './port.ts'
import { ADDRESS_STEP_OCTETS, makeAddressedRoom, type Ring } from './ring.ts'

// struct virtio_net_hdr_v1_hash_tunnel, linux/virtio_net.h
export const TUNNEL_VNET_BYTES = 24
const GSO_TYPE = 1
const OUTER_TRANSPORT_OFFSET = 20
const INNER_NETWORK_OFFSET = 22
const NEEDS_BOTH_CHECKSUMS = 0x09
const GSO_UDP_TUNNEL_IPV4 = 0x20
const GSO_UDP_TUNNEL_IPV6 = 0x40

/** The host routes only frames for the device's own MAC, which is 02:"tmGSO". */
export const GSO_DEVICE_MAC = '02:74:6d:47:53:4f'
const MAC_HIGH = 0x0274
const MAC_LOW = 0x6d47534f

const TUNNEL_BYTES = UDP_HEADER_OCTETS + VXLAN_HEADER_OCTETS

/** The outer source address, and the source ports of the sending sockets. */
type Source<Address> = Readonly<{ address: Address; ports: readonly number[]; bulkPorts?: readonly number[] | undefined }>

export type GsoDeviceSpec = Readonly<{
  fd: number
  /** null: the device cannot send in this family. */
  ipv4: Source<number> | null
  ipv6: Source<Uint8Array> | null
  ttl: number
}>

export class GsoDevicePort implements GsoPort {
  spec: GsoDeviceSpec = { fd: -1, ipv4: null, ipv6: null, ttl: 0 }
  readonly #vteps: Ipv6Vteps
  readonly #ring: Ring
  readonly #low: number
  readonly #head: number
  readonly #vectors: number

  constructor(ring: Ring, vteps: Ipv6Vteps) {
    this.#vteps = vteps
    this.#ring = ring
    this.#low = (ring.base % 2 ** 32) | 0
    this.#head = makeAddressedRoom(ring, TUNNEL_VNET_BYTES + ETHER_HEADER_OCTETS + IPV6_HEADER_OCTETS + TUNNEL_BYTES)
    this.#vectors = makeAddressedRoom(ring, 2 * IOVEC_OCTETS)
    writePointer(ring, this.#vectors, this.#head)
    writePointer(ring, this.#vectors + IOVEC_OCTETS, 0)
  }

  reaches(address: number): boolean {
    return (isHandle(address) ? this.spec.ipv6 : this.spec.ipv4) !== null
  }

  send(address: number, port: number, flow: number, tos: number, vxlanAt: number, vnetAt: number, at: number,
    bytes: number, headBytes: number): number {
    const { addresses, octets, view } = this.#ring
    const { fd, ipv4, ipv6, ttl } = this.spec
    const isIpv6 = isHandle(address)
    const ether = this.#head + TUNNEL_VNET_BYTES
    const ip = ether + ETHER_HEADER_OCTETS
    const ipBytes = isIpv6 ? IPV6_HEADER_OCTETS : IPV4_HEADER_OCTETS
    const outerBytes = ETHER_HEADER_OCTETS + ipBytes + TUNNEL_BYTES
    const udp = ip + ipBytes
    const udpBytes = TUNNEL_BYTES + bytes
    // The host decrements it when it forwards the packet.
    const hops = ttl < 255 ? ttl + 1 : ttl
    if (!isIpv6 && ipv4 !== null) {
      writeIpv4Header(view, ip, ipBytes + udpBytes, PROTOCOL_UDP, hops, tos, ipv4.address, address, 0, true)
      view.setUint16(udp, senderOf(flow, ipv4.ports, ipv4.bulkPorts))
      view.setUint16(udp + 6, foldSum(pseudoSumIpv4(view, ip, PROTOCOL_UDP, udpBytes)))
    } else if (ipv6 !== null && this.#vteps.write(address, view, ip + IPV6_DESTINATION)) {
      octets.set(ipv6.address, ip + IPV6_SOURCE)
      writeIpv6Header(view, ip, udpBytes, PROTOCOL_UDP, hops, tos, 0, ip + IPV6_SOURCE, ip + IPV6_DESTINATION)
      view.setUint16(udp, senderOf(flow, ipv6.ports, ipv6.bulkPorts))
      view.setUint16(udp + 6, foldSum(pseudoSumIpv6(view, ip, PROTOCOL_UDP, udpBytes)))
    } else return -EAFNOSUPPORT
    writeEtherHeader(view, ether, MAC_HIGH, MAC_LOW, MAC_HIGH, MAC_LOW, isIpv6 ? ETHERTYPE_IPV6 : ETHERTYPE_IPV4)
    writeVirtioGso(view, this.#head,
      view.getUint8(vnetAt + GSO_TYPE) | (isIpv6 ? GSO_UDP_TUNNEL_IPV6 : GSO_UDP_TUNNEL_IPV4),
      virtioGsoSize(view, vnetAt), outerBytes + headBytes, outerBytes + virtioChecksumStart(view, vnetAt),
      TCP_CHECKSUM_FIELD)
    view.setUint8(this.#head, NEEDS_BOTH_CHECKSUMS)
    view.setUint16(this.#head + OUTER_TRANSPORT_OFFSET, udp - ether, true)
    view.setUint16(this.#head + INNER_NETWORK_OFFSET, outerBytes + ETHER_HEADER_OCTETS, true)
    view.setUint16(udp + 2, port)
    view.setUint16(udp + 4, udpBytes)
    view.setInt32(udp + UDP_HEADER_OCTETS, view.getInt32(vxlanAt))
    view.setInt32(udp + UDP_HEADER_OCTETS + 4, view.getInt32(vxlanAt + 4))
    view.setInt32(this.#vectors + IOVEC_LENGTH, TUNNEL_VNET_BYTES + outerBytes, true)
    writePointerLow(view, this.#vectors + IOVEC_OCTETS, this.#low + at)
    view.setInt32(this.#vectors + IOVEC_OCTETS + IOVEC_LENGTH, bytes, true)
    const result = writev(fd, addresses[this.#vectors / ADDRESS_STEP_OCTETS] as number, 2)
    return result < 0 ? result : 0
  }
}
