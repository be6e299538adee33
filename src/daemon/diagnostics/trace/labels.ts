// The English names of headers, fields and table rows in a trace. The CLI and the web UI both import it, so it imports
// only types.
import type { Scheduler } from '../../../path/fib/rows.ts'
import type { TraceFdbView, TraceFieldView, TraceHeaderView, TraceStepView } from './views.ts'

export const SCHEDULER_NAMES: Readonly<Record<Scheduler, string>> = {
  rr: 'round robin',
  wrr: 'weighted round robin',
  lc: 'least connections',
  sh: 'source hash',
  maglev: 'Maglev hash',
}

export const FIELD_NAMES: Readonly<Record<TraceFieldView['name'], string>> = {
  source: 'source',
  destination: 'destination',
  vni: 'VNI',
  vlan: 'VLAN',
  etherType: 'EtherType',
  ttl: 'TTL',
  hopLimit: 'hop limit',
  tos: 'TOS',
  protocol: 'protocol',
  flags: 'flags',
  sequence: 'seq',
  mss: 'MSS',
  length: 'length',
  type: 'type',
  code: 'code',
  id: 'id',
  operation: 'operation',
  sender: 'sender',
  target: 'target',
}

export const headerName = ({ isOuter, protocol }: TraceHeaderView): string =>
  isOuter && protocol !== 'VXLAN' ? `outer ${protocol}` : protocol

/** As `tapmesh lb rules` prints it. */
export const markText = (mark: number): string => `0x${mark.toString(16)}`

export function fdbTarget({ name, vtep }: TraceFdbView, localPort = 'local port'): string {
  return (vtep === null ? localPort : `VTEP ${vtep}`) + (name === null ? '' : ` (${name})`)
}

/** The packet is in the tunnel, but its outer IP and UDP headers were not recorded. */
export const lacksOuterHeaders = ({ headers, what }: TraceStepView): boolean =>
  (what === 'to-tunnel' || what === 'from-tunnel') && headers?.[0]?.protocol === 'VXLAN'

/** False if nothing was recorded, and outside the overlay, such as between a client and a published port. */
export const hasFrame = ({ headers = [] }: TraceStepView): boolean =>
  headers.some(({ change, protocol }) => protocol === 'Ethernet' && change !== 'removed')

/** As in the ORIGIN column of `tapmesh fdb ls`. */
export function fdbOrigin({ isLearned, vtep }: Pick<TraceFdbView, 'isLearned' | 'vtep'>): FdbOrigin {
  if (isLearned) return 'learned'
  return vtep === null ? 'local' : 'replicated'
}

export type FdbOrigin = 'learned' | 'local' | 'replicated'
