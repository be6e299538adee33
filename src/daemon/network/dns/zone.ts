// The zone of a link-local name server. systemd-resolved writes it as an interface index; Node's UDP sockets need a name.
import { networkInterfaces } from 'node:os'

type Interfaces = Readonly<Record<string, readonly Readonly<{ scopeid?: number | undefined }>[] | undefined>>

/** "fe80::1%2" -> "fe80::1%eth0". Any other address is returned as it is. */
export function withZoneName(address: string, interfaces: () => Interfaces = networkInterfaces): string {
  return address.replace(/(?<=%)[1-9]\d*$/, index => Object.entries(interfaces())
    .find(([, addresses]) => addresses?.some(({ scopeid }) => scopeid === Number(index)))?.[0] ?? index)
}
