// Which address family of the underlay reaches a VTEP.
import { familyOf } from '../../../base/ip.ts'

type Addresses = Readonly<{ address: string; address6?: string | undefined }>

/** This node's address in the family of `peer`, if it has one. */
export function sourceFor({ address, address6 }: Addresses, peer: string): string | undefined {
  return familyOf(peer) === familyOf(address) ? address : familyOf(peer) === 6 ? address6 : undefined
}
