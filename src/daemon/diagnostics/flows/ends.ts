// The ends of flows, and what a node sees between two of them.
import { PROTOCOLS } from '../../network/policy/gateway-log.ts'
import type { FlowEndView, NodeFlowView } from './views.ts'

/** Shared by all addresses of a task on one network, and kept after the task has ended. */
export type Owner = { readonly taskId: string; isGone: boolean }
export type End = Readonly<{ view: FlowEndView; owner?: Owner }>

export type Sighting = Readonly<
  Pick<NodeFlowView,
    'network' | 'protocol' | 'port' | 'publishedPort' | 'verdict' | 'hasNoBackend' | 'isAudited' | 'direction'
      | 'policies' | 'isAtDestination'> & { source: End; destination: End }
>

/** In place of a protocol: the lookup of a service that has no task, and so no address to connect to. */
export const LOOKUP = 'dns'

export function protocolName(protocol: number): string {
  return PROTOCOLS[protocol] ?? String(protocol)
}

export function endView(kind: FlowEndView['kind'], name: string, known: Partial<FlowEndView> = {}): FlowEndView {
  return { kind, name, service: null, stack: null, task: null, pod: null, namespace: null, node: null, address: null,
    dnsName: null, ...known }
}

export const MANY_ADDRESSES: End = { view: endView('outside', '*') }

/** The same for all tasks of a service. */
export function groupKey({ kind, name }: FlowEndView): string {
  return `${kind} ${name}`
}

/** The same on every node that sees this end. */
export function addressKey({ address, name, node }: FlowEndView): string {
  return `${node} ${address ?? name}`
}
