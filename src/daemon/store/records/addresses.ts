// The addresses of a node. Behind 1:1 NAT, the address that it advertises is not the local one that it binds.
import type { Family } from '../../../base/ip.ts'
import type { MeshAddress } from '../../../cluster/mesh/address.ts'
import type { NodeRow } from './shapes.ts'

/** The two are equal without NAT. Nodes of different sites may have the same `local` address. */
export type AddressPair = Readonly<{ advertised: string; local: string }>

/** The VTEP of a node. `current` is where to send: `local` once that node has replied there, else `advertised`. */
export type DataAddresses = AddressPair & Readonly<{ current: string }>

/** The advertised gossip address. */
export function meshAddressOf(node: NodeRow): MeshAddress {
  return { host: node.meshAddress ?? node.address, port: node.meshPort }
}

/** The gossip address at which a node with a main address of `family` reaches this one. */
export function meshAddressFor(node: NodeRow, family: Family): MeshAddress {
  return family === 6 && node.address6 !== undefined ? { host: node.address6, port: node.meshPort } : meshAddressOf(node)
}

/** The addresses that the node binds. */
export function localAddressesOf(node: NodeRow | undefined): string[] {
  if (node === undefined) return []
  return [node.localAddress ?? node.address, node.localMeshAddress ?? meshAddressOf(node).host, node.address6 ?? []].flat()
}

/** The addresses that the node advertises or binds. */
export function allAddressesOf(node: NodeRow): string[] {
  return [...new Set([node.address, meshAddressOf(node).host, ...localAddressesOf(node)])]
}

/**
 * Two nodes that both have IPv4 use it.
 * @param family     of the main address of this node
 * @param localPaths the local addresses in use, by advertised gossip address
 */
export function dataAddressesOf(node: NodeRow, family: Family, localPaths: ReadonlyMap<string, string>): DataAddresses {
  const { address: advertised, address6, localAddress: local = advertised } = node
  if (family === 6 && address6 !== undefined) return { advertised: address6, local: address6, current: address6 }
  return { advertised, local, current: localPaths.get(meshAddressOf(node).host) === local ? local : advertised }
}
