// hot: clients of a port with source=preserve that have connected to another node, as the backend's node sees them
//
// Only that other node can translate the replies, so a flow remembers it, in FLOW_VIRTUAL. A client can use one source
// port towards two nodes, which know nothing of each other. The second conversation then gets another port here.
import { PROTOCOL_UDP } from '../../wire/ipv4.ts'
import { swapPorts } from '../../wire/rewrite.ts'
import { isInitialSyn, tcpAcknowledgment, tcpSequence } from '../../wire/tcp.ts'
import { revalidateFlow } from '../conntrack/ageing.ts'
import { STATE_FIRST_DATAGRAM, trackDatagram } from '../conntrack/datagrams.ts'
import { FLOW_PORTS, FLOW_REPLY_PORTS, FLOW_VIRTUAL, PHASE_OPENING, STATE_RELAYED } from '../conntrack/memory.ts'
import { flowWord, NO_FLOW } from '../conntrack/table.ts'
import { discardFlow, isFlowOver, STATE_IN_MIDDLE, trackForward } from '../conntrack/tracking.ts'
import { STATION_ADDRESS } from '../fib/image.ts'
import { BACKEND_IS_PINNED, backendWord, findBackendAt, stationWord } from '../fib/tables.ts'
import { arrivedPartial } from '../offload/partial-checksum.ts'
import type { Plane } from '../plane.ts'
import { addFlow } from './new-flow.ts'
import { destinationKey, findByReply, kindOf, quotedPorts, quotedTransport, setPorts, setQuotedPorts,
  sourceKey } from './packet.ts'
import { candidatePorts } from './source-port.ts'

/** A flow is found by trying its possible ports in turn, so there are few. */
export const PORT_TRIES = 5

/**
 * plane.frame comes from the node frame.sourceStation, with the address of a client. Returns false if it needs another
 * source port and none is free.
 */
export function noteClient(plane: Plane, network: number): boolean {
  const { flows, frame } = plane
  const { view } = plane.ring
  const protocol = frame.portedProtocol
  if (protocol < 0) return mapError(plane, network)
  const l4At = frame.transportAt
  const kind = kindOf(plane, network, protocol)
  const wanted = swapPorts(view.getInt32(l4At))
  let flow = findRelayed(plane, network, kind, wanted)
  if (flow !== NO_FLOW) {
    if (protocol === PROTOCOL_UDP) trackDatagram(flows, flow, false, plane.nowSeconds)
    else if (!trackForward(flows, flow, frame.tcpFlags, tcpSequence(view, l4At), tcpAcknowledgment(view, l4At),
      plane.nowSeconds)) flow = NO_FLOW
  }
  if (flow === NO_FLOW) {
    const backend = findBackendAt(plane.tables, network, destinationKey(plane, network))
    if (backend < 0) return true
    flow = beginRelayed(plane, network, kind, backend, wanted)
    if (flow === NO_FLOW) return false
  }
  const ports = flowWord(flows, flow, FLOW_REPLY_PORTS)
  frame.isRemapped = ports !== wanted
  if (frame.isRemapped) setPorts(plane, swapPorts(ports), arrivedPartial(view, frame))
  return true
}

function nodeOf(plane: Plane): number {
  return stationWord(plane.tables, plane.frame.sourceStation, STATION_ADDRESS)
}

/** The flow of plane.frame's client through its node, or NO_FLOW. @param wanted the ports of a reply to that node */
function findRelayed(plane: Plane, network: number, kind: number, wanted: number): number {
  const { flows } = plane
  const node = nodeOf(plane)
  const backend = destinationKey(plane, network)
  const client = sourceKey(plane, network)
  for (let n = 0; n < PORT_TRIES; n++) {
    const flow = findByReply(plane, kind, backend, client, candidatePorts(wanted, n, node), 0)
    if (revalidateFlow(flows, flow, plane.tables) && flowWord(flows, flow, FLOW_VIRTUAL) === node
      && flowWord(flows, flow, FLOW_PORTS) === swapPorts(wanted)) return flow
  }
  return NO_FLOW
}

function beginRelayed(plane: Plane, network: number, kind: number, backend: number, wanted: number): number {
  const { flows, frame } = plane
  const node = nodeOf(plane)
  const client = sourceKey(plane, network)
  const isStart = isInitialSyn(frame.tcpFlags)
  // With Maglev, a conversation can move from one node to another.
  const hasMoved = !isStart && backendWord(plane.tables, backend, BACKEND_IS_PINNED) === 0
  for (let n = 0; n < PORT_TRIES; n++) {
    const ports = candidatePorts(wanted, n, node)
    const holder = findByReply(plane, kind, destinationKey(plane, network), client, ports, 0)
    if (holder !== NO_FLOW) {
      if (!hasMoved && !isFlowOver(flows, holder)) continue
      discardFlow(flows, holder, plane.nowSeconds)
    }
    const state = frame.portedProtocol === PROTOCOL_UDP ? STATE_FIRST_DATAGRAM
      : isStart ? PHASE_OPENING : STATE_IN_MIDDLE
    return addFlow(plane, kind, client, node, backend, client, ports, state | STATE_RELAYED)
  }
  return NO_FLOW
}

/** An ICMP error must quote the reply as the backend sent it. */
function mapError(plane: Plane, network: number): boolean {
  const quoted = quotedTransport(plane)
  const flow = quoted < 0 ? NO_FLOW
    : findRelayed(plane, network, kindOf(plane, network, quoted & 0xff), quotedPorts(plane, quoted))
  if (flow !== NO_FLOW) setQuotedPorts(plane, quoted, flowWord(plane.flows, flow, FLOW_REPLY_PORTS))
  return true
}
