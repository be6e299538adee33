// The host's TAP in an exposed network. Every step is idempotent.
import { parsePrefix } from '../../../base/ip.ts'
import { linkLocalOfMac } from '../../../base/text.ts'
import { ipv6Of } from '../../../cluster/networks/dual-stack.ts'
import { isIpv6Enabled, switchIpv6On } from '../../../kernel/device/ipv6-settings.ts'
import { readSysctl, switchIpv6Off, writeSysctl } from '../../../kernel/device/sysctl.ts'
import { addresses, deleteAddress, setAddress } from '../../../kernel/netlink/address.ts'
import { deleteLink, linkByName, links, setLink } from '../../../kernel/netlink/link.ts'
import { setRoute } from '../../../kernel/netlink/route.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import type { ExposureRecord, NetworkRecord } from '../../store/state.ts'
import { EXPOSURE_PREFIX } from '../host/names.ts'

/** Replies to routed and mapped connections are forwarded, and the route back to a sender may use a pod's TAP. */
const SETTINGS = [['forwarding', 1], ['rp_filter', 2]] as const
const DEVICE_NAME = new RegExp(`^${EXPOSURE_PREFIX}[0-9a-z]{12}$`)

export async function configureDevice(host: Rtnetlink, { address, interface: name, mac }: ExposureRecord,
  network: NetworkRecord): Promise<void> {
  const { mtu, subnet, subnet6 } = network
  // Tasks must not send the host router advertisements. A larger MTU can reset this setting, so it comes first.
  await setLink(host, name, { mac, mtu })
  if (subnet6 !== undefined && isIpv6Enabled()) switchIpv6On(name)
  else switchIpv6Off(name)
  for (const [knob, value] of SETTINGS) {
    if (readSysctl(['ipv4', 'conf', name, knob]) !== value) writeSysctl(['ipv4', 'conf', name, knob], value)
  }
  await setLink(host, name, { up: true })
  const link = await linkByName(host, name)
  if (link === null) return // just deleted; a packet worker reports that
  // The kernel probes its neighbors from a link-local address.
  const cidrs6 = subnet6 === undefined || !isIpv6Enabled(name) ? []
    : [`${ipv6Of(network, address)}/${subnet6.split('/')[1]}`, `${linkLocalOfMac(mac)}/64`]
  for (const old of await addresses(host)) {
    if (old.index !== link.index || old.address === address || cidrs6.includes(`${old.address}/${old.prefix}`)) continue
    await deleteAddress(host, link.index, `${old.address}/${old.prefix}`)
  }
  await setAddress(host, link.index, `${address}/${parsePrefix(subnet).length}`)
  await setRoute(host, { destination: subnet, device: link.index, source: address })
  for (const cidr of cidrs6) await setAddress(host, link.index, cidr, { noDad: true })
}

/** Deletes the devices of networks that are no longer exposed. */
export async function removeDevices(host: Rtnetlink, kept: readonly string[]): Promise<void> {
  for (const { kind, name } of await links(host)) {
    if (kind === 'tun' && DEVICE_NAME.test(name) && !kept.includes(name)) await deleteLink(host, name)
  }
}
