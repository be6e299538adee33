// Describes the problems of the tunnels between this node and another, with their fixes. Pure.
import type { TunnelView } from '../cluster/path-probing/tunnel-probe.ts'

/** One end of a tunnel. */
export type TunnelEnd = Readonly<{
  name: string
  /** Its advertised data path address. */
  address: string
  /** The address that it binds, which is another one behind NAT. */
  local?: string
  /** The port on which it receives frames. */
  port: number
  meshPort: number
}>

/** A problem with the path from one node to another. */
export type TunnelFault = Readonly<{
  from: TunnelEnd
  to: TunnelEnd
  /** The unexpected source address for which datagrams are dropped; null if none arrive at all. */
  source: string | null
}>

/** The problems in both directions; empty if the tunnel works, or its state is unknown. */
export function tunnelFaults(own: TunnelEnd, other: TunnelEnd, view: TunnelView): TunnelFault[] {
  return [
    ...faultsOf(own, other, view.out, view.seenFrom), ...faultsOf(other, own, view.in, view.heardFrom),
  ]
}

/** A closed tunnel stays so while its peer is too slow to respond to probes. */
export function isTunnelClosed(faults: readonly TunnelFault[], view: TunnelView | null, wasClosed: boolean): boolean {
  return faults.length > 0 || (wasClosed && [view?.in, view?.out].includes('unknown'))
}

/** "node1 -> node3: UDP 4789 is closed, …" */
export function tunnelSentence({ from, source, to }: TunnelFault): string {
  const title = `${from.name} -> ${to.name}: UDP ${to.port}`
  return source === null
    ? `${title} is blocked, although port ${to.meshPort} is open. Tasks on these nodes cannot communicate. `
      + `Open the port on ${to.name} for ${from.name}.`
    : `${title} arrives from ${source} instead of ${from.address}, so the frames are dropped. `
      + (isBehindNat(from) ? `Make the NAT translate ${from.local} to ${from.address} only.`
        : `Disable source NAT for UDP ${to.port} on ${from.name} and along the path.`)
}

export function isBehindNat({ address, local = address }: TunnelEnd): boolean {
  return local !== address
}

function faultsOf(from: TunnelEnd, to: TunnelEnd, way: TunnelView['out'], source: string): TunnelFault[] {
  if (way === 'closed') return [{ from, to, source: null }]
  const isOther = way === 'open' && source !== '' && ![from.address, from.local].includes(source)
  return isOther ? [{ from, to, source }] : []
}
