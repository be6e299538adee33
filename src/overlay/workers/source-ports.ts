// Lets services and containers publish a UDP port from which the tunnel sends.
import { familyOf } from '../../base/ip.ts'
import type { UnderlaySockets } from '../../kernel/io/underlay.ts'

type Port = Readonly<{ protocol: 'tcp' | 'udp'; published: number }>

/**
 * The address on which to reserve a port that is published on `address`. The tunnel receives nothing on its source ports,
 * and already holds them on its own address. A socket on loopback then keeps a second publisher out.
 */
export function reservationAddress(tunnel: UnderlaySockets | undefined, port: Port, address: string): string {
  const family = familyOf(address)
  const sockets = [tunnel, tunnel?.second].find(one => one !== undefined && familyOf(one.address) === family)
  if (sockets === undefined || port.protocol !== 'udp') return address
  const isSourcePort = sockets.ports.includes(port.published) || sockets.bulk?.ports.includes(port.published) === true
  if (!isSourcePort || !['0.0.0.0', '::', sockets.address].includes(address)) return address
  return family === 4 ? '127.0.0.1' : '::1'
}
