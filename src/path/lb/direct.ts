// hot: packets that a client sends to a backend's own address
//
// The backend cannot distinguish them from those that came through a VIP, so both kinds share one set of source ports.
// The conversation that has a port keeps it. A direct one that comes second gets a flow, which changes only its source
// port.
import { PROTOCOL_UDP } from '../../wire/ipv4.ts'
import { swapPorts } from '../../wire/rewrite.ts'
import { isInitialSyn, tcpAcknowledgment, tcpSequence } from '../../wire/tcp.ts'
import { revalidateFlow } from '../conntrack/ageing.ts'
import { noteDirect } from '../conntrack/direct.ts'
import { FLOW_REPLY_PORTS, PHASE_DATAGRAMS, PHASE_OPENING } from '../conntrack/memory.ts'
import { flowWord, NO_FLOW } from '../conntrack/table.ts'
import { discardFlow, isFlowOver, touchFlow, trackForward } from '../conntrack/tracking.ts'
import { DROP_VIP_NO_FLOW, DROP_VIP_PORTS } from '../counters.ts'
import { findBackendAt } from '../fib/tables.ts'
import { drop, type Plane } from '../plane.ts'
import { openFlow } from './new-flow.ts'
import { destinationKey, findByReply, findByRequest, hasPartialChecksum, kindOf, quotedTransport, setPorts,
  setQuotedPorts, sourceKey } from './packet.ts'
import { yieldsPorts } from './source-port.ts'
import { findQuotedReply } from './vip.ts'

/** Gives plane.frame the source port of its conversation. Returns false if it was dropped. */
export function mapDirect(plane: Plane, network: number): boolean {
  const { flows, frame } = plane
  const { view } = plane.ring
  const protocol = frame.portedProtocol
  if (protocol < 0) return mapError(plane, network)
  const kind = kindOf(plane, network, protocol)
  const l4At = frame.transportAt
  let flow = findByRequest(plane, kind)
  if (!revalidateFlow(flows, flow, plane.tables)) flow = NO_FLOW
  else if (protocol === PROTOCOL_UDP) touchFlow(flows, flow, plane.nowSeconds)
  else if (yieldsPorts(plane, network, flow)) return refuse(plane, DROP_VIP_NO_FLOW)
  else if (!trackForward(flows, flow, frame.tcpFlags, tcpSequence(view, l4At), tcpAcknowledgment(view, l4At),
    plane.nowSeconds)) flow = NO_FLOW
  if (flow === NO_FLOW) {
    if (protocol !== PROTOCOL_UDP && !isInitialSyn(frame.tcpFlags)) return true
    const backend = destinationKey(plane, network)
    const client = sourceKey(plane, network)
    const wanted = swapPorts(view.getInt32(l4At))
    if (claimPorts(plane, kind, backend, client, wanted)) return true
    const id = findBackendAt(plane.tables, network, backend)
    if (id < 0) return true
    flow = openFlow(plane, network, kind, id, client, wanted,
      protocol === PROTOCOL_UDP ? PHASE_DATAGRAMS : PHASE_OPENING)
    if (flow === NO_FLOW) return refuse(plane, DROP_VIP_PORTS)
  }
  setPorts(plane, swapPorts(flowWord(flows, flow, FLOW_REPLY_PORTS)), hasPartialChecksum(view, frame))
  return true
}

function refuse(plane: Plane, reason: number): boolean {
  drop(plane, reason)
  return false
}

/** Keeps new flows away from these ports. Returns false if an open flow already has them. */
function claimPorts(plane: Plane, kind: number, backend: number, client: number, ports: number): boolean {
  const { flows } = plane
  noteDirect(flows, kind, backend, client, ports, plane.nowSeconds)
  const holder = findByReply(plane, kind, backend, client, ports, 0)
  if (!revalidateFlow(flows, holder, plane.tables)) return true
  if (!isFlowOver(flows, holder)) return false
  discardFlow(flows, holder, plane.nowSeconds)
  return true
}

/** An ICMP error must quote the reply as the backend sent it, or it would concern the other conversation. */
function mapError(plane: Plane, network: number): boolean {
  const quoted = quotedTransport(plane)
  const flow = quoted < 0 ? NO_FLOW : findQuotedReply(plane, network)
  if (flow !== NO_FLOW) setQuotedPorts(plane, quoted, flowWord(plane.flows, flow, FLOW_REPLY_PORTS))
  return true
}
