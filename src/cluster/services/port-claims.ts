// Which published ports overlap, and which service gets a port that several claim. As with bind(2), two ports overlap
// if they have the same number and protocol, unless both have an address and the addresses differ.
import type { PublishedPort } from './rows.ts'

export type HostPort = Readonly<{ protocol: string; published: number; hostIp?: string | undefined }>

/** "8080/tcp", or "127.0.0.1:8080/tcp" */
export function portLabel({ hostIp, protocol, published }: HostPort): string {
  return `${hostIp === undefined ? '' : `${hostIp}:`}${published}/${protocol}`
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
    return this.#byNumber.get(numberKey(port))?.filter(({ hostIp }) =>
      hostIp === undefined || port.hostIp === undefined || hostIp === port.hostIp) ?? []
  }
}

function numberKey({ protocol, published }: HostPort): string {
  return `${published}/${protocol}`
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
