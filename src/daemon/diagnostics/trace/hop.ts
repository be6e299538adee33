// What one hop did to a packet: the headers and fields that it changed, and the table rows that decided.
import { clientHeaders, isAtIngressDevice } from './client-side.ts'
import { headersOf } from './headers.ts'
import type { NameResolver } from './names.ts'
import type { Step, TraceRecord } from './order.ts'
import type { TraceBalancerView, TraceFdbView, TraceFieldView, TraceHeaderView, TraceStepView } from './views.ts'

/** The other fields of a simulated packet have arbitrary values. */
const SIMULATED_FIELDS: readonly TraceFieldView['name'][] = ['source', 'destination', 'vni', 'flags', 'type',
  'operation', 'sender', 'target']
/** The destination of a simulated packet that never gets an Ethernet header in the overlay. */
const NO_MAC = '00:00:00:00:00:00'

/** @param earlier the steps before this one */
export function describeHop(step: Step, earlier: readonly Step[], resolver: NameResolver,
  isSimulated: boolean): Pick<TraceStepView, 'headers' | 'balancer' | 'fdb'> {
  const { packet, record } = step
  // When a node generates a reply, the record has the request. Only an echo reply is built in its place.
  if (record.hop === 'answered' && packet.kind !== 'pong') return { headers: [] }
  const input = inputOf(record, earlier)
  const decode = (one: Step): TraceHeaderView[] => {
    const headers = isSimulated ? simulatedHeaders(one) : headersOf(one.record)
    // A dropped packet is still where it entered.
    const place = one.record.hop === 'dropped' ? input ?? one : one
    return isAtIngressDevice(place, resolver) ? clientHeaders(headers, one, resolver) : headers
  }
  const [balancer, fdb] = [balancerOf(record, resolver), fdbOf(step, resolver)]
  return { headers: input === undefined ? decode(step) : compare(decode(input), decode(step), record.hop),
    ...balancer && { balancer }, ...fdb && { fdb } }
}

function simulatedHeaders({ packet, record }: Step): TraceHeaderView[] {
  return headersOf(record).filter(({ protocol }) => protocol !== 'Ethernet' || packet.toMac !== NO_MAC)
    .map(header => ({ ...header, fields: header.fields.filter(({ name }) => SIMULATED_FIELDS.includes(name)) }))
}

/** The step at which the packet entered this node or, for an arrival, left the previous one. */
function inputOf({ hop, isAnswer, node }: TraceRecord, earlier: readonly Step[]): Step | undefined {
  if (hop === 'from-task') return undefined
  return earlier.findLast(({ record }) =>
    record.isAnswer === isAnswer
    && (hop === 'from-tunnel' ? record.hop === 'to-tunnel' : record.node === node && record.hop.startsWith('from-'))
  )
}

/** Translation between IPv4 and IPv6 replaces a header with one of the same layer. */
const layerOf = ({ isOuter, protocol }: TraceHeaderView): string => `${isOuter} ${protocol.replace(/v[46]$/, '')}`

function compare(before: readonly TraceHeaderView[], after: readonly TraceHeaderView[],
  hop: TraceRecord['hop']): TraceHeaderView[] {
  const lacks = (headers: readonly TraceHeaderView[], { protocol }: TraceHeaderView): boolean =>
    protocol === 'Ethernet' && headers.length > 0 && !headers.some(one => one.protocol === protocol)
  const removed = before.filter(header => hop === 'to-task' && (header.isOuter || lacks(after, header)))
    .map(({ isOuter, protocol }): TraceHeaderView => ({ protocol, isOuter, change: 'removed', fields: [] }))
  return removed.concat(after.map(header => {
    if ((header.isOuter && hop === 'to-tunnel') || lacks(before, header)) return { ...header, change: 'added' }
    const earlier = before.find(one => layerOf(one) === layerOf(header))
    return { ...header, fields: header.fields.map(field => {
      const previous = earlier?.fields.find(({ name }) => name === field.name)?.value ?? field.value
      return previous === field.value ? field : { ...field, previous }
    }) }
  }))
}

function balancerOf({ details, vni }: TraceRecord, resolver: NameResolver): TraceBalancerView | undefined {
  if (details?.balancer === undefined) return undefined
  const { choice, ...service } = details.balancer
  if (choice === undefined) return service
  const { backends, first, scheduler, turn, turns } = choice
  return { ...service,
    choice: { scheduler, position: turn + 1, positions: turns,
      backends: backends.map((address, n) => ({ position: first + n + 1, address,
        task: resolver.task(vni, address)?.name ?? null })
      ) } }
}

/** A flooded frame has no entry, so its record names neither a VTEP nor a port. */
function fdbOf({ packet, record }: Step, resolver: NameResolver): TraceFdbView | undefined {
  const { hop, isLearned, portId = -1, vtep } = record
  const entry = { mac: packet.toMac, isLearned }
  if (hop === 'to-tunnel' && vtep !== '') return { ...entry, vtep, name: resolver.node(vtep) ?? null }
  if (hop !== 'to-task' || portId < 0) return undefined
  return { ...entry, vtep: null, name: resolver.port(record.node, portId) ?? null }
}
