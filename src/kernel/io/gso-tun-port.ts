// hot: writes a TCP GSO packet, behind one set of outer headers, to a TUN with TUN_F_UDP_TUNNEL_GSO. The host routes
// it, and the NIC or the kernel segments it into standard VXLAN datagrams.
import { foldSum, pseudoSumIpv4 } from '../../wire/checksum.ts'
import { ETHER_HEADER_OCTETS } from '../../wire/ether.ts'
import { IPV4_HEADER_OCTETS, PROTOCOL_UDP, writeIpv4Header } from '../../wire/ipv4.ts'
import { TCP_CHECKSUM_FIELD } from '../../wire/tcp.ts'
import { UDP_HEADER_OCTETS } from '../../wire/udp.ts'
import { virtioChecksumStart, virtioGsoSize, writeVirtioGso } from '../../wire/virtio.ts'
import { VXLAN_HEADER_OCTETS } from '../../wire/vxlan.ts'
import { writev } from '../syscalls.ts'
import { IOVEC_LENGTH, IOVEC_OCTETS, writePointer, writePointerLow } from './message-header.ts'
import type { GsoPort } from './port.ts'
import { ADDRESS_STEP_OCTETS, makeAddressedRoom, type Ring } from './ring.ts'

// struct virtio_net_hdr_v1_hash_tunnel, linux/virtio_net.h
export const TUNNEL_VNET_BYTES = 24
const GSO_TYPE = 1
const OUTER_TRANSPORT_OFFSET = 20
const INNER_NETWORK_OFFSET = 22
const NEEDS_BOTH_CHECKSUMS = 0x09
const GSO_UDP_TUNNEL_IPV4 = 0x20

const OUTER_BYTES = IPV4_HEADER_OCTETS + UDP_HEADER_OCTETS + VXLAN_HEADER_OCTETS

export type GsoTunSpec = Readonly<{
  fd: number
  /** The outer source address, and the source ports of the sending sockets. */
  source: number
  ports: readonly number[]
  ttl: number
}>

export class GsoTunPort implements GsoPort {
  spec: GsoTunSpec = { fd: -1, source: 0, ports: [0], ttl: 0 }
  readonly #ring: Ring
  readonly #low: number
  readonly #head: number
  readonly #vectors: number

  constructor(ring: Ring) {
    this.#ring = ring
    this.#low = (ring.base % 2 ** 32) | 0
    this.#head = makeAddressedRoom(ring, TUNNEL_VNET_BYTES + OUTER_BYTES)
    this.#vectors = makeAddressedRoom(ring, 2 * IOVEC_OCTETS)
    writePointer(ring, this.#vectors, this.#head)
    writePointer(ring, this.#vectors + IOVEC_OCTETS, 0)
    ring.view.setInt32(this.#vectors + IOVEC_LENGTH, TUNNEL_VNET_BYTES + OUTER_BYTES, true)
    ring.view.setUint16(this.#head + OUTER_TRANSPORT_OFFSET, IPV4_HEADER_OCTETS, true)
    ring.view.setUint16(this.#head + INNER_NETWORK_OFFSET, OUTER_BYTES + ETHER_HEADER_OCTETS, true)
  }

  send(address: number, port: number, flow: number, tos: number, vxlanAt: number, vnetAt: number, at: number,
    bytes: number, headBytes: number): number {
    const { addresses, view } = this.#ring
    const { fd, ports, source, ttl } = this.spec
    const ip = this.#head + TUNNEL_VNET_BYTES
    const udp = ip + IPV4_HEADER_OCTETS
    const udpBytes = UDP_HEADER_OCTETS + VXLAN_HEADER_OCTETS + bytes
    writeVirtioGso(view, this.#head, view.getUint8(vnetAt + GSO_TYPE) | GSO_UDP_TUNNEL_IPV4,
      virtioGsoSize(view, vnetAt), OUTER_BYTES + headBytes, OUTER_BYTES + virtioChecksumStart(view, vnetAt),
      TCP_CHECKSUM_FIELD)
    view.setUint8(this.#head, NEEDS_BOTH_CHECKSUMS)
    // The host decrements the TTL when it forwards the packet.
    writeIpv4Header(view, ip, OUTER_BYTES + bytes, PROTOCOL_UDP, ttl < 255 ? ttl + 1 : ttl, tos, source, address, 0,
      true)
    view.setUint16(udp, ports[flow & (ports.length - 1)]!)
    view.setUint16(udp + 2, port)
    view.setUint16(udp + 4, udpBytes)
    view.setUint16(udp + 6, foldSum(pseudoSumIpv4(view, ip, PROTOCOL_UDP, udpBytes)))
    view.setInt32(udp + UDP_HEADER_OCTETS, view.getInt32(vxlanAt))
    view.setInt32(udp + UDP_HEADER_OCTETS + 4, view.getInt32(vxlanAt + 4))
    writePointerLow(view, this.#vectors + IOVEC_OCTETS, this.#low + at)
    view.setInt32(this.#vectors + IOVEC_OCTETS + IOVEC_LENGTH, bytes, true)
    const result = writev(fd, addresses[this.#vectors / ADDRESS_STEP_OCTETS] as number, 2)
    return result < 0 ? result : 0
  }
}
