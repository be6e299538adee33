// Published ports that promise the client's address, but translate IPv6 clients.
import { accepts, portLabel } from '../../../cluster/services/spec/port-claims.ts'
import type { PublishedPort, ServiceSpec } from '../../../cluster/services/rows.ts'

type Networks = ReadonlyMap<string, Readonly<{ subnet6?: string | undefined }>>

/** @param before the definition that `spec` replaces, whose ports are not reported again */
export function lostAddressWarnings(spec: ServiceSpec, before: ServiceSpec | undefined, networks: Networks): string[] {
  const known = new Set(before === undefined ? [] : translatingPorts(before, networks).map(portLabel))
  const [first, ...others] = translatingPorts(spec, networks).filter(port => !known.has(portLabel(port)))
  if (first === undefined) return []
  const steps = [...first.source === 'preserve' ? [] : ['add source=preserve'],
    ...isDualStack(spec, networks) ? [] : ['attach the service to an --ipv6 network']]
  return [
    `IPv6 clients of published port ${portLabel(first)}${others.length > 0 ? ` (and ${others.length} more)` : ''} `
    + `appear to service ${spec.name} as the node's ingress address; to see their own, ${steps.join(' and ')}, `
    + 'or publish with family=ipv4 to refuse them',
  ]
}

function translatingPorts(spec: ServiceSpec, networks: Networks): PublishedPort[] {
  if (spec.task.hostNetwork === true) return []
  const canKeep = isDualStack(spec, networks)
  return spec.ports.filter(port => accepts(port, 6) && (port.source === 'preserve' ? !canKeep : port.mode === 'host'))
}

function isDualStack({ task }: ServiceSpec, networks: Networks): boolean {
  return task.networks.some(({ id }) => networks.get(id)?.subnet6 !== undefined)
}
