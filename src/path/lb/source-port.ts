// hot: the source port that a backend sees: the client's own, unless another conversation with that backend has it
import { PROTOCOL_UDP } from '../../wire/ipv4.ts'
import { TCP_RST } from '../../wire/tcp.ts'
import { datagramRank, RANK_ENDED, RANK_IN_USE } from '../conntrack/datagrams.ts'
import { isUsedDirectly, noteDirect } from '../conntrack/direct.ts'
import { FLOW_BACKEND, FLOW_KIND, FLOW_REPLY_PORTS, FLOW_SEEN_SECONDS, FLOW_SOURCE,
  protocolOf } from '../conntrack/memory.ts'
import { flowWord, isOwnFlow, NO_FLOW } from '../conntrack/table.ts'
import { discardFlow, isFlowOver, isMistakenByBackend } from '../conntrack/tracking.ts'
import { COUNT_FLOWS_AGED } from '../counters.ts'
import { hash3 } from '../hash.ts'
import type { Plane } from '../plane.ts'
import { findByReply, isIngress } from './packet.ts'

/** Source ports that are tried for a new flow. */
export const PORT_TRIES_MAX = 64
/** After so many tries, a port that is probably free will do. */
const THOROUGH_TRIES = 8
/** The end of a UDP flow is only a guess, so the search for a free port goes on for longer. */
const THOROUGH_UDP_TRIES = 24
/** Below all that two ports can be as a word, which has 32 bits. */
export const NO_PORTS = -(2 ** 40)

const PORTS = 0x10000
const FIRST_UNPRIVILEGED = 1024
const UNPRIVILEGED_PORTS = PORTS - FIRST_UNPRIVILEGED
/** Linux's NAT uses the same privileged ports. */
const FIRST_PRIVILEGED = 600
/** Just above the default net.ipv4.ip_local_port_range. */
const FIRST_SPARE = 61_000

/**
 * The ports of a reply, with the n-th source port to try; 0 is the client's own.
 * @param salt distinguishes clients that have the same port
 */
export function candidatePorts(wanted: number, n: number, salt: number): number {
  return n === 0 ? wanted : wanted & ~0xffff | otherPort(wanted & 0xffff, n, salt)
}

function otherPort(port: number, n: number, salt: number): number {
  // hash3() combines its first two words by XOR, so neighboring ports share their first tries. Those must stay as they
  // are, because relayed.ts finds the flows of earlier releases by them.
  const random = hash3(n < THOROUGH_TRIES ? n : n << 16, port, salt, 0) >>> 2
  // Servers such as NFS require a privileged port.
  if (port < FIRST_UNPRIVILEGED && n < THOROUGH_TRIES)
    return FIRST_PRIVILEGED + random % (FIRST_UNPRIVILEGED - FIRST_PRIVILEGED)
  // The client's kernel does not choose these, and they still look like a client's to the policy guard.
  if (n === 1) return FIRST_SPARE + port % (PORTS - FIRST_SPARE)
  // The opposite port: each port has its own, outside any ephemeral range that is at most half of all ports.
  const offset = n === 2 ? port - FIRST_UNPRIVILEGED + (UNPRIVILEGED_PORTS >> 1) : random
  return FIRST_UNPRIVILEGED + offset % UNPRIVILEGED_PORTS
}

/**
 * The ports of a reply that no other conversation has, or NO_PORTS. If none is found quickly, a port that may be in direct
 * use is taken, or else that of the flow with the highest rank: so ended flows set no limit on the rate of new ones.
 */
export function freePorts(plane: Plane, kind: number, backend: number, source: number, wanted: number,
  salt: number): number {
  const { flows } = plane
  const isUdp = protocolOf(kind) === PROTOCOL_UDP
  let doubtful = -1
  let best = -1
  let bestFlow = NO_FLOW
  let bestRank = RANK_IN_USE
  for (let n = 0; n < PORT_TRIES_MAX; n++) {
    if (doubtful >= 0 && n >= THOROUGH_TRIES) break
    if (bestRank >= RANK_ENDED && n >= (isUdp ? THOROUGH_UDP_TRIES : THOROUGH_TRIES)) break
    const ports = candidatePorts(wanted, n, salt)
    const flow = findByReply(plane, kind, backend, source, ports, 0)
    if (flow === NO_FLOW) {
      if (!isUsedDirectly(flows, kind, backend, source, ports)) return ports
      if (n > 0 && doubtful < 0) doubtful = n
      continue
    }
    const rank = isUdp ? datagramRank(flows, flow, plane.nowSeconds) : connectionRank(plane, flow)
    if (rank <= bestRank) continue
    best = n
    bestFlow = flow
    bestRank = rank
  }
  if (doubtful >= 0) return candidatePorts(wanted, doubtful, salt)
  if (best < 0) return NO_PORTS
  if (isUdp && isOwnFlow(flows, bestFlow)) plane.counters[COUNT_FLOWS_AGED]! += 1
  discardFlow(flows, bestFlow, plane.nowSeconds)
  return candidatePorts(wanted, best, salt)
}

/** As datagramRank(), for TCP. Another worker's clock can be ahead, so the idle time can be negative. */
function connectionRank(plane: Plane, flow: number): number {
  const { flows, nowSeconds } = plane
  return isFlowOver(flows, flow) ? 2 * RANK_ENDED + nowSeconds - flowWord(flows, flow, FLOW_SEEN_SECONDS)
    : RANK_IN_USE
}

/**
 * Ends the flow if plane.frame, from its client, shows that its ports belong to a direct connection whose marks are
 * gone. The backend has then replied to the SYN with a plain ACK (RFC 5961 section 4.2). The client resets that, which
 * would end the direct connection, so the frame must be dropped. It then repeats its SYN at once, and gets other ports.
 */
export function yieldsPorts(plane: Plane, network: number, flow: number): boolean {
  const { flows } = plane
  if ((plane.frame.tcpFlags & TCP_RST) === 0 || !isMistakenByBackend(flows, flow) || isIngress(plane, network))
    return false
  noteDirect(flows, flowWord(flows, flow, FLOW_KIND), flowWord(flows, flow, FLOW_BACKEND),
    flowWord(flows, flow, FLOW_SOURCE),
    flowWord(flows, flow, FLOW_REPLY_PORTS), plane.nowSeconds)
  discardFlow(flows, flow, plane.nowSeconds)
  return true
}
