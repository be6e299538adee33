// Where a member of the mesh is spoken to: one address for datagrams and streams alike. In messages
// it is octets, for a transport text.
import { formatHostPort } from '../../base/ip.ts'
import { addressText } from '../../wire/memberlist/address.ts'

/** memberlist's default; a message without a port (protocol 1) means it. */
export const MESH_PORT = 7946

/** `host` is an IPv4 or IPv6 literal, never a name. */
export type MeshAddress = Readonly<{ host: string; port: number }>
/** Where somebody is called: `host` may be a name here, for people type it. */
export type Target = Readonly<{ host: string; port: number }>

export function formatMeshAddress({ host, port }: Target): string {
  return formatHostPort(host, port)
}

/** For a printed command. Some shells take unquoted brackets for a pattern. */
export function shellWordOf(target: Target): string {
  return formatMeshAddress(target).replace(/^\[.*/, "'$&'")
}

/** The host of "192.168.56.11:7946" or "[fd00::11]:7946". */
export function hostOf(place: string): string {
  return /^\[(.*)\]|^([^:]*):\d+$/.exec(place)?.slice(1).find(Boolean) ?? place
}

/** @param octets 4 or 16 of them */
export function addressOf(octets: Uint8Array, port: number): MeshAddress {
  return { host: addressText(octets), port: port === 0 ? MESH_PORT : port }
}

export function sameAddress(a: MeshAddress, b: MeshAddress): boolean {
  return a.port === b.port && a.host === b.host
}

export function sameOctets(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((octet, i) => octet === b[i])
}
