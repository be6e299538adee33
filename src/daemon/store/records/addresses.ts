// The addresses of a node. Behind 1:1 NAT, the address that it advertises is not the local one that it binds.
import type { MeshAddress } from '../../../cluster/mesh/address.ts'
import type { NodeRow } from './shapes.ts'

/** The two are equal without NAT. Nodes of different sites may have the same `local` address. */
export type AddressPair = Readonly<{ advertised: string; local: string }>

/** The VTEP of a node. `current` is where to send: `local` once that node has answered there, else `advertised`. */
export type DataAddresses = AddressPair & Readonly<{ current: string }>

/** The advertised gossip address. */
export function meshAddressOf(node: NodeRow): MeshAddress {
  return { host: node.meshAddress ?? node.address, port: node.meshPort }
}

/** The addresses that the node binds. */
export function localAddressesOf(node: NodeRow | undefined): string[] {
  if (node === undefined) return []
  return [node.localAddress ?? node.address, node.localMeshAddress ?? meshAddressOf(node).host]
}

/** @param localPaths the local addresses in use, by advertised gossip address */
export function dataAddressesOf(node: NodeRow, localPaths: ReadonlyMap<string, string>): DataAddresses {
  const { address: advertised, localAddress: local = advertised } = node
  return { advertised, local, current: localPaths.get(meshAddressOf(node).host) === local ? local : advertised }
}
