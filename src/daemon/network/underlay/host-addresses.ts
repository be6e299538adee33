// The addresses at which other hosts may reach this one: one per interface, and IPv6 only on a host without IPv4. The
// interfaces of tapmesh, Docker and containers are left out.
import { familyOf } from '../../../base/ip.ts'
import type { AddressedDevice } from '../../../kernel/netlink/device.ts'
import { GATEWAY_DEVICE, HOST_END_PREFIX, INGRESS_DEVICE, isOverlayDevice } from '../host/names.ts'

export type HostAddress = Readonly<{ device: string; address: string }>

/** The host-side interfaces of containers, and the bridges and tunnels between them. */
const OF_CONTAINERS = new RegExp(`^(?:${[
  'docker\\d+$', 'docker_gwbridge$', 'br-[0-9a-f]{12}$', 'podman\\d+$', 'cni-podman', 'nerdctl',
  'veth', 'lxc', 'lxdbr', 'incusbr', 'virbr', 'vnet\\d', 'cni\\d', 'cali', 'vxlan\\.calico$',
  'tunl\\d', 'flannel', 'cilium_', 'kube-', 'nodelocaldns$', 'weave$',
].join('|')})`)
const LINK_LOCAL = '169.254.'
const LOOPBACK = '127.'

/** @param there all addresses of this host, IPv4 first */
export function hostAddresses(there: readonly AddressedDevice[]): HostAddress[] {
  const found = new Map<string, HostAddress>()
  for (const { address, device, isUp } of there) {
    const isOurs = [INGRESS_DEVICE, GATEWAY_DEVICE].includes(device)
      || device.startsWith(HOST_END_PREFIX) || isOverlayDevice(device)
    const isLocal = address.startsWith(LOOPBACK) || address.startsWith(LINK_LOCAL)
    if (!isUp || isOurs || isLocal || OF_CONTAINERS.test(device) || found.has(device)) continue
    found.set(device, { device, address })
  }
  const all = [...found.values()]
  return all.filter(({ address }) => familyOf(address) === familyOf(all[0]!.address))
}

/** "10.0.2.15 (eth0) and 192.168.56.11 (eth1)" */
export function addressesText(found: readonly HostAddress[]): string {
  const texts = found.map(({ address, device }) => `${address} (${device})`)
  const last = texts.pop() ?? 'none'
  return texts.length === 0 ? last : `${texts.join(', ')} and ${last}`
}
