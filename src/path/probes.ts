// hot: datagrams with which nodes test whether their tunnels are open. They belong to no network, and carry content
// that gossip has encrypted, which is opaque here. They delay no frame.
import { DESTINATIONS_MAX } from '../kernel/io/port.ts'
import { ETHER_HEADER_OCTETS, ETHER_TYPE, macLow, writeEtherHeader } from '../wire/ether.ts'
import { VXLAN_HEADER_OCTETS, writeVxlan } from '../wire/vxlan.ts'
import { COUNT_UNDERLAY_IN, COUNT_UNDERLAY_OUT, DROP_BAD_VNI } from './counters.ts'
import { flush } from './flush.ts'
import { aimAt, drop, type Plane } from './plane.ts'
import {
  PROBE_CONTENT_MAX, PROBE_HEAD_OCTETS, PROBE_PADDING_OCTETS, PROBES_TOGETHER_MAX,
} from './probes-state.ts'

/** The VNI of probes. No network has it, because theirs start at 1. */
export const PROBE_VNI = 0
/**
 * The Ethernet header after the VXLAN header, so that a probe resembles a frame in transit: an experimental EtherType
 * (IEEE 802-2014, 9.2.3), between unassigned addresses, 02:"tmPr".
 */
export const ETHERTYPE_PROBE = 0x88b5
export const MAC_HIGH = 0x0274
export const MAC_LOW = 0x6d507200
/** The source MAC of the messages in offload/tunnel-gso-probe.ts, 02:"tmGs", without its last byte. */
export const GSO_PROBE_MAC_LOW = 0x6d477300
const LENGTH_AT = ETHER_HEADER_OCTETS
const CONTENT_AT = LENGTH_AT + 2
const SLOT_OCTETS = PROBE_HEAD_OCTETS + PROBE_CONTENT_MAX
/** Decrypting one costs the main thread microseconds, so further ones are dropped. */
export const PROBES_PER_SECOND = 1000
/** The underlay's last destination, which a member uses only when all others are taken. */
const DESTINATION = DESTINATIONS_MAX - 1

/** Whether a datagram has the form of a probe. `lengthOctets` bytes follow the VXLAN header, starting at `frameAt`. */
export function isProbe(view: DataView, vni: number, frameAt: number, lengthOctets: number): boolean {
  return vni === PROBE_VNI && lengthOctets > CONTENT_AT && macLow(view, frameAt) === MAC_LOW
    && (view.getUint16(frameAt + ETHER_TYPE) === ETHERTYPE_PROBE
      || (macLow(view, frameAt + 6) & ~0xff) === GSO_PROBE_MAC_LOW)
}

/** Handles a datagram whose VNI belongs to no network here. `lengthOctets` bytes follow its header. */
export function fromNoNetwork(plane: Plane, vni: number, at: number, lengthOctets: number): void {
  const { counters, probes } = plane
  const { octets, view } = plane.ring
  const from = at + VXLAN_HEADER_OCTETS
  if (!isProbe(view, vni, from, lengthOctets)) return drop(plane, DROP_BAD_VNI)
  const contentOctets = view.getUint16(from + LENGTH_AT)
  if (contentOctets > PROBE_CONTENT_MAX || contentOctets > lengthOctets - CONTENT_AT) {
    return drop(plane, DROP_BAD_VNI)
  }
  if (probes.second !== plane.nowSeconds) {
    probes.second = plane.nowSeconds
    probes.left = PROBES_PER_SECOND
  }
  if (probes.count === PROBES_TOGETHER_MAX || probes.left === 0) {
    probes.isFull = true
    return drop(plane, DROP_BAD_VNI)
  }
  // It was counted as a frame, which it is not.
  counters[COUNT_UNDERLAY_IN]! -= 1
  counters[COUNT_UNDERLAY_IN + 1]! -= lengthOctets
  octets.copyWithin(probes.in + probes.count * PROBE_CONTENT_MAX, from + CONTENT_AT,
    from + CONTENT_AT + contentOctets)
  probes.lengthOctets[probes.count] = contentOctets
  probes.source[probes.count] = plane.privatePeers?.wireSource ?? plane.frame.vtep
  probes.count += 1
  probes.left -= 1
}

/**
 * Sends probes through the same sockets as frames.
 * @param contents at most PROBES_TOGETHER_MAX, each of at most PROBE_CONTENT_MAX bytes
 * @param sizeOctets of each datagram with its VXLAN header; 0 for no padding
 * @param isTrain send them as one UDP GSO batch, if the kernel supports that
 */
export function sendProbes(plane: Plane, address: number, port: number, flow: number,
  contents: readonly Uint8Array[], sizeOctets: number, isTrain: boolean): void {
  const { counters, probes, ring, tables, underlay } = plane
  const frames = counters[COUNT_UNDERLAY_OUT]!
  const octets = counters[COUNT_UNDERLAY_OUT + 1]!
  underlay.setDestination(DESTINATION, address, port)
  for (let i = 0; i < contents.length && i < PROBES_TOGETHER_MAX; i++) {
    const content = contents[i]!
    const at = probes.out + i * SLOT_OCTETS
    const from = at + VXLAN_HEADER_OCTETS
    const headOctets = VXLAN_HEADER_OCTETS + CONTENT_AT + content.length
    writeVxlan(ring.view, at, PROBE_VNI)
    writeEtherHeader(ring.view, from, MAC_HIGH, MAC_LOW, MAC_HIGH, MAC_LOW, ETHERTYPE_PROBE)
    ring.view.setUint16(from + LENGTH_AT, content.length)
    ring.octets.set(content, from + CONTENT_AT)
    const rest = Math.min(PROBE_PADDING_OCTETS, Math.max(0, sizeOctets - headOctets))
    underlay.queue(DESTINATION, flow, 0, at, headOctets, probes.padding, rest)
    if (!isTrain) flush(plane)
  }
  flush(plane)
  // Probes are not counted as frames, but flush() subtracts those that the kernel refused.
  counters[COUNT_UNDERLAY_OUT] = frames
  counters[COUNT_UNDERLAY_OUT + 1] = octets
  if (tables.memberCount > DESTINATION) aimAt(plane, DESTINATION)
}
