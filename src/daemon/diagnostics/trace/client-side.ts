// The packets of a published port as they are between the client and the node. They are recorded at the ingress device,
// where the host's routing lies between them and the wire, and where their Ethernet header is only a formality.
import { VNI_INGRESS } from '../../../cluster/networks/subnets.ts'
import type { NameResolver } from './names.ts'
import type { Step } from './order.ts'
import type { TraceFieldView, TraceHeaderView } from './views.ts'

/** Whether the packet comes from the ingress device of its node, or goes to it. */
export function isAtIngressDevice({ record: { node, portId = -1, vni } }: Step, resolver: NameResolver): boolean {
  return vni === VNI_INGRESS && resolver.port(node, portId) === node
}

/** @param headers as recorded at the ingress device */
export function clientHeaders(headers: readonly TraceHeaderView[], step: Step,
  resolver: NameResolver): TraceHeaderView[] {
  const change = ttlChange(step, resolver)
  const onWire = (field: TraceFieldView): TraceFieldView =>
    field.name === 'ttl' || field.name === 'hopLimit' ? { ...field, value: String(Number(field.value) + change) }
      : field
  return headers.filter(({ protocol }) => protocol !== 'Ethernet')
    .map(header => ({ ...header, fields: header.fields.map(onWire) }))
}

/** The host has decremented the TTL of a request, and will decrement that of a reply, unless it is itself the client. */
function ttlChange({ packet: { from, to }, record: { hop, node } }: Step, resolver: NameResolver): number {
  const isReply = hop === 'to-task'
  const client = isReply ? to : from
  if (from === to || client.startsWith('127.') || resolver.node(client) === node) return 0
  return isReply ? -1 : 1
}
