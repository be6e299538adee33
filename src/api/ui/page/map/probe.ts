// Which packet to trace for a flow, and which one to simulate until a real one is seen.
import type { ClusterFlowView } from '../../../client.ts'
import type { Port } from '../../model.ts'
import type { Probe } from '../following.ts'
import { withPort } from '../format.ts'

/** Stands for a client in a simulation (RFC 5737). */
const ANY_CLIENT = '192.0.2.1'

/**
 * @param node where a client connects, if the flow does not specify that
 * @param count more than 1 if only some of the edge's connections fail
 * @param ports those that the destination publishes on floating addresses
 * @returns null for what traces cannot describe, such as other protocols or many ports
 */
export function probeOf(flow: ClusterFlowView, node: string, count: number, ports: readonly Port[] = []): Probe | null {
  const { destination, latest, network, protocol, publishedPort, source } = flow
  const port = publishedPort ?? flow.port
  if (protocol !== 'icmp' && (port === null || (protocol !== 'tcp' && protocol !== 'udp'))) return null
  // A NodePort or hostPort, which tapmesh does not forward.
  if (destination.kind === 'pod' && network === null) return null
  const [from, to] = (['source', 'destination'] as const).map(end =>
    flow[end].service ?? latest[end].address ?? flow[end].task
  )
  if (to == null) return null
  const at = (host: string): string => port === null ? host : withPort(host, port)
  const trace = { protocol, to, count, ...port !== null && { port } } as const
  if (publishedPort !== null) {
    const floating = ports.find(one => one.published === publishedPort && one.protocol === protocol)?.hostIp
    return { trace,
      whatIf: {
        packet: `${protocol} ${source.address ?? ANY_CLIENT} > ${at(floating ?? latest.source.node ?? node)}`,
      } }
  }
  if (from == null) return null
  const isIpv6 = latest.destination.address?.includes(':') === true
  const packet = `${protocol}${isIpv6 ? '6' : ''} ${from} > ${at(count > 1 ? destination.address ?? to : to)}`
  const isLocalPod = destination.kind === 'pod' && latest.source.node === latest.destination.node
  // The kernel forwards what uses the egress interface or stays on a pod's node, so a trace would never see it.
  return network === null || isLocalPod ? { trace: null, whatIf: { packet } }
    : { trace: { ...trace, from, network }, whatIf: { packet, network } }
}
