// What is wrong with the tunnels between this node and another one, in sentences that say what to do. Pure.
import type { TunnelView } from '../../../cluster/path-probing/tunnel-probe.ts'

/** One end of a tunnel. */
export type TunnelEnd = Readonly<{
  name: string
  /** Its advertised data path address. */
  address: string
  /** The address that it binds, which is another one behind NAT. */
  local?: string
  /** Where its frames arrive. */
  port: number
  meshPort: number
}>

/** What is wrong with the way from one node to another. */
export type TunnelFault = Readonly<{
  from: TunnelEnd
  to: TunnelEnd
  /** Where datagrams seem to come from, which are dropped for that; null: none gets there. */
  source: string | null
}>

/** What is wrong both ways; nothing: all is well, or nobody knows. */
export function tunnelFaults(own: TunnelEnd, other: TunnelEnd, view: TunnelView): TunnelFault[] {
  return [
    ...faultsOf(own, other, view.out, view.seenFrom), ...faultsOf(other, own, view.in, view.heardFrom),
  ]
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
