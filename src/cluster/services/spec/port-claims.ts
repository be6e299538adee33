// Which published ports overlap, and which service gets a port that several claim. As with bind(2), two ports overlap
// if they have the same number and protocol and share an address family, unless both have an address and the addresses
// differ.
import { type Family, ipv6Problem, isIp } from '../../../base/ip.ts'
import type { PublishedPort } from '../rows.ts'

export type PortFamily = NonNullable<PublishedPort['family']>

/** The host addresses on which a port is published. */
export type Binding = Readonly<{ hostIp?: string | undefined; family?: PortFamily | undefined }>
export type HostPort = Binding & Readonly<{ protocol: string; published: number }>

const FAMILIES = { ipv4: [4], ipv6: [6], both: [4, 6] } as const
const MULTICAST6 = /^ff[\da-f]{2}:/i

/** A host address determines the family. A port with neither was published by an older release, for IPv4. */
export function portFamily({ family = 'ipv4', hostIp }: Binding): PortFamily {
  return hostIp === undefined ? family : hostIp.includes(':') ? 'ipv6' : 'ipv4'
}

/** Why a port cannot be published on this host address; null if it can. */
export function hostIpProblem(text: string): string | null {
  if (isIp(text) && MULTICAST6.test(text)) return 'a multicast address is not supported; use an address of the host'
  return ipv6Problem(text) ?? (isIp(text) ? null : 'expected an IP address, such as 127.0.0.1 or ::1')
}

/** Replaces "0.0.0.0" and "::" with their family. */
export function withoutWildcard(port: Binding): Binding {
  return port.hostIp === '0.0.0.0' || port.hostIp === '::' ? { family: portFamily(port) } : port
}

export function familiesOf(port: Binding): readonly Family[] {
  return FAMILIES[portFamily(port)]
}

export function accepts(port: Binding, family: Family): boolean {
  return familiesOf(port).includes(family)
}

/** The ports that accept this family, restricted to it. */
export function portsOfFamily<T extends Binding>(ports: readonly T[], family: Family): T[] {
  return ports.filter(port => accepts(port, family))
    .map(port => portFamily(port) === 'both' ? { ...port, family: `ipv${family}` } : port)
}

/** Each port once for each of its families, IPv4 first. */
export function perFamily<T extends Binding>(ports: readonly T[]): T[] {
  return [...portsOfFamily(ports, 4), ...portsOfFamily(ports, 6)]
}

/** "127.0.0.1", "[::1]", "0.0.0.0" or "[::]"; "*" for all addresses of both families. */
export function hostLabel(port: Binding): string {
  const family = portFamily(port)
  return family === 'both' ? '*' : family === 'ipv4' ? port.hostIp ?? '0.0.0.0' : `[${port.hostIp ?? '::'}]`
}

/** "8080/tcp" if the port is on all IPv4 addresses; otherwise "127.0.0.1:8080/tcp" or "[::]:8080/tcp". */
export function portLabel(port: HostPort): string {
  return `${port.hostIp === undefined && accepts(port, 4) ? '' : `${hostLabel(port)}:`}${numberKey(port)}`
}

/** A collection of ports that can be searched for overlaps. */
export class PortClaims<T extends HostPort> {
  readonly #byNumber = new Map<string, T[]>()

  constructor(ports: Iterable<T> = []) {
    for (const port of ports) this.add(port)
  }

  add(port: T): void {
    const key = numberKey(port)
    const claims = this.#byNumber.get(key)
    if (claims === undefined) this.#byNumber.set(key, [port])
    else claims.push(port)
  }

  overlapping(port: HostPort): T[] {
    return this.#byNumber.get(numberKey(port))?.filter(other => familiesOf(other).some(one => accepts(port, one))
      && (other.hostIp === undefined || port.hostIp === undefined || other.hostIp === port.hostIp)) ?? []
  }
}

/** "8080/tcp" */
export function numberKey({ protocol, published }: HostPort): string {
  return `${published}/${protocol}`
}

/** As unique as numberKey(), and cheap enough for every port of the cluster. */
export function numberOf({ published, protocol }: HostPort): number {
  return protocol === 'udp' ? -published : published
}

/** Overlapping ports of two services can coexist only in host mode, where placement keeps them on different nodes. */
export function canCoexist(a: Pick<PublishedPort, 'mode'>, b: Pick<PublishedPort, 'mode'>): boolean {
  return a.mode === 'host' && b.mode === 'host'
}

/** `port` of `service` is not served because it overlaps a port of `holder`. `id` is that of `service`. */
export type PortConflict = Readonly<{ id: string; service: string; port: PublishedPort; holder: string }>

type Claimant = Readonly<{
  id: string
  createdAt: number
  spec: Readonly<{ name: string; ports: readonly PublishedPort[] }>
}>

/**
 * A manager refuses an overlap, but two managers can each accept one side of it. The older service then gets the
 * port, whatever the order in which a node received the rows.
 */
export function portConflicts(services: readonly Claimant[]): PortConflict[] {
  const served = new PortClaims<PublishedPort & { holder: string }>()
  const conflicts: PortConflict[] = []
  for (const { id, spec } of services.toSorted((a, b) => a.createdAt - b.createdAt || (a.id < b.id ? -1 : 1))) {
    for (const port of spec.ports) {
      const other = served.overlapping(port).find(claim => !canCoexist(claim, port))
      if (other === undefined) served.add({ ...port, holder: spec.name })
      else conflicts.push({ id, service: spec.name, port, holder: other.holder })
    }
  }
  return conflicts
}
