// hot: tunnel GSO: a task's TCP GSO packet leaves whole through tm-gso, and the NIC or the kernel segments it
//
// Such packets cross the host's forward chain, and nothing reports their loss. So a peer gets them only under a short
// lease, which probes renew while bulk traffic flows. Without a lease, gso.ts segments them.
import { GSO_FRAME_BYTES_MAX } from '../../kernel/io/port.ts'
import { ETHER_HEADER_OCTETS, ETHERTYPE_IPV6 } from '../../wire/ether.ts'
import { IPV6_HEADER_OCTETS } from '../../wire/ipv6.ts'
import { tcpHeaderOctets } from '../../wire/tcp.ts'
import { virtioGsoSize } from '../../wire/virtio.ts'
import { COUNT_SEGMENTED, COUNT_TUNNEL_GSO, COUNT_UNDERLAY_OUT } from '../counters.ts'
import {
  MEMBER_ADDRESS, MEMBER_MARKS_PARTIAL, MEMBER_PORT, MEMBER_SEALED, MEMBER_TRAFFIC, NETWORK_MTU,
} from '../fib/image.ts'
import { memberWord, networkWord } from '../fib/tables.ts'
import { flush } from '../flush.ts'
import { hash3 } from '../hash.ts'
import { destinationOf, headerOf, type Plane } from '../plane.ts'
import { countTraffic, TRAFFIC_OUT_FRAMES } from '../traffic.ts'
import { isLeftPartial } from './partial-checksum.ts'
import { HELLOS, sendHellos, sendProbe } from './tunnel-gso-probe.ts'
import {
  FORCED, type GsoSender, LOST, NO_FAMILY, NO_GAIN, NO_REPLY, NOT_SENT, PASSED, PEER_ADDRESS, PEER_BATCHED, PEER_BYTES,
  PEER_EXPECTED, PEER_FAILURES, PEER_LEASED, PEER_LEASED_MS, PEER_NONCE, PEER_PHASE, PEER_RECEIVED, PEER_SENT_MS,
  PEER_SOCKETS_BATCH, PEER_WORDS, peerAt, PHASE_HELLO, PHASE_IDLE, PHASE_PROBE, PROBING, REFUSED, setVerdict,
} from './tunnel-gso-state.ts'

/** The longest time for which a broken path is still used. */
export const LEASE_MS = 1000
export const PROBE_INTERVAL_MS = 250
/** Probing starts only after this much traffic, so it adds at most a few percent. */
export const PROBE_AFTER_BYTES = 256 << 10
/** After this many failures in a row, the interval is RETRY_MS. */
export const FAILURES_MAX = 5
export const RETRY_MS = 10_000
/** Times wrap around. */
const MS_MASK = 0x3fff_ffff

/** Sends plane.frame, a TCP GSO packet that passed enforceMtu(). Returns false if the caller must segment it. */
export function sendWhole(plane: Plane, sender: GsoSender, network: number, member: number, flow: number,
  tos: number): boolean {
  const { counters, frame, tables } = plane
  const { view } = plane.ring
  const bytes = frame.lengthOctets
  if (plane.underlay !== sender.underlay || frame.mark !== 0 || memberWord(tables, member, MEMBER_SEALED) !== 0
    || frame.l3At !== frame.at + ETHER_HEADER_OCTETS || frame.l4At + frame.l4Octets !== frame.at + bytes
    || bytes > GSO_FRAME_BYTES_MAX
    || (frame.etherType === ETHERTYPE_IPV6 && frame.l4At !== frame.l3At + IPV6_HEADER_OCTETS)) return false
  const headBytes = frame.l4At - frame.at + tcpHeaderOctets(view, frame.l4At, frame.l4Octets)
  const size = virtioGsoSize(view, frame.vnetAt)
  const fullBytes = networkWord(tables, network, NETWORK_MTU) + ETHER_HEADER_OCTETS
  // A receiver of the unsegmented packet assumes full segments, which a client with a smaller MSS could not take.
  if (headBytes + size !== fullBytes || bytes <= fullBytes || !isLeftPartial(view, frame)) return false
  if (!isAllowed(plane, sender, member, flow)) return false
  flush(plane) // queued frames must not be overtaken
  if (sender.port.send(destinationOf(plane, member), memberWord(tables, member, MEMBER_PORT), flow, tos,
    headerOf(plane, network), frame.vnetAt, frame.at, bytes, headBytes) < 0) return false
  const segments = (bytes - headBytes + size - 1) / size | 0
  const wireBytes = bytes + (segments - 1) * headBytes
  counters[COUNT_TUNNEL_GSO]! += segments
  counters[COUNT_SEGMENTED]! += segments - 1
  counters[COUNT_UNDERLAY_OUT]! += segments
  counters[COUNT_UNDERLAY_OUT + 1]! += wireBytes
  countTraffic(plane.traffic, memberWord(tables, member, MEMBER_TRAFFIC), TRAFFIC_OUT_FRAMES, segments, wireBytes)
  return true
}

/** Advances the probing of this member, and returns whether it has a lease. */
function isAllowed(plane: Plane, sender: GsoSender, member: number, flow: number): boolean {
  const { words } = sender
  const address = memberWord(plane.tables, member, MEMBER_ADDRESS)
  if (!sender.port.reaches(address)) {
    setVerdict(sender, member, address, NO_FAMILY)
    return false
  }
  // Cluster nodes are always probed, because older ones reject partial checksums.
  if (sender.isForced && memberWord(plane.tables, member, MEMBER_MARKS_PARTIAL) === 0) {
    setVerdict(sender, member, address, FORCED)
    return true
  }
  const peer = peerAt(sender, member, sender.worker)
  const nowMs = plane.nowMs[0]! & MS_MASK
  if (words[peer + PEER_ADDRESS] !== address) {
    words.fill(0, peer, peer + PEER_WORDS)
    words[peer + PEER_ADDRESS] = address
    words[peer + PEER_SENT_MS] = nowMs - PROBE_INTERVAL_MS
  }
  if (words[peer + PEER_BYTES]! < PROBE_AFTER_BYTES) words[peer + PEER_BYTES]! += plane.frame.lengthOctets
  const verdict = probe(plane, sender, member, peer, flow, nowMs)
  if (verdict === PASSED) {
    words[peer + PEER_LEASED] = 1
    words[peer + PEER_LEASED_MS] = words[peer + PEER_SENT_MS]!
  }
  if ((nowMs - words[peer + PEER_LEASED_MS]! & MS_MASK) >= LEASE_MS) words[peer + PEER_LEASED] = 0
  const isLeased = words[peer + PEER_LEASED] === 1
  if (verdict !== PROBING) {
    words[peer + PEER_PHASE] = PHASE_IDLE
    words[peer + PEER_FAILURES] = verdict === PASSED ? 0 : Math.min(FAILURES_MAX, words[peer + PEER_FAILURES]! + 1)
    setVerdict(sender, member, address, isLeased ? PASSED : verdict)
  }
  return isLeased
}

/** One step of a round: hellos, then probe. Returns the verdict if the round has just ended, otherwise PROBING. */
function probe(plane: Plane, sender: GsoSender, member: number, peer: number, flow: number, nowMs: number): number {
  const { words } = sender
  const phase = words[peer + PEER_PHASE]!
  const received = Atomics.load(words, peer + PEER_RECEIVED)
  const ageMs = nowMs - words[peer + PEER_SENT_MS]! & MS_MASK
  if (phase === PHASE_IDLE) {
    const intervalMs = words[peer + PEER_FAILURES] === FAILURES_MAX ? RETRY_MS : PROBE_INTERVAL_MS
    if (ageMs < intervalMs || words[peer + PEER_BYTES]! < PROBE_AFTER_BYTES) return PROBING
    words[peer + PEER_BYTES] = 0
    sendHellos(plane, sender, member, beginPhase(plane, words, peer, PHASE_HELLO, nowMs))
    return PROBING
  }
  if (phase === PHASE_PROBE) {
    if (received < words[peer + PEER_EXPECTED]!) return ageMs < PROBE_INTERVAL_MS ? PROBING : LOST
    // On a veth with TSO off, only the sockets' datagrams arrive in batches, and they are much faster.
    return words[peer + PEER_BATCHED]! >= words[peer + PEER_SOCKETS_BATCH]! || sender.isForced ? PASSED : NO_GAIN
  }
  if (received < HELLOS) return ageMs < PROBE_INTERVAL_MS ? PROBING : NO_REPLY
  if (received > HELLOS) return REFUSED
  // After a pause the reply is outdated: the peer may run another version by now.
  if (ageMs >= LEASE_MS) words[peer + PEER_PHASE] = PHASE_IDLE
  else {
    words[peer + PEER_SOCKETS_BATCH] = words[peer + PEER_BATCHED]!
    const nonce = beginPhase(plane, words, peer, PHASE_PROBE, nowMs)
    words[peer + PEER_EXPECTED] = sendProbe(plane, sender, member, flow, nonce)
    if (words[peer + PEER_EXPECTED]! < 0) return NOT_SENT
  }
  return PROBING
}

/** Returns the nonce that replies must carry. */
function beginPhase(plane: Plane, words: Int32Array, peer: number, phase: number, nowMs: number): number {
  words[peer + PEER_NONCE] = hash3(plane.tables.seed, words[peer + PEER_NONCE]!, peer + phase, nowMs)
  words[peer + PEER_PHASE] = phase
  words[peer + PEER_SENT_MS] = nowMs
  words[peer + PEER_BATCHED] = 0
  Atomics.store(words, peer + PEER_RECEIVED, 0)
  return words[peer + PEER_NONCE]!
}
