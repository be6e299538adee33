// Chooses the addresses with which a node creates or joins a cluster: from the options and the configuration, or else
// from the host's addresses if the choice is unambiguous.
import { createSocket } from 'node:dgram'
import { ConflictError, messageOf, UsageError } from '../../../base/errors.ts'
import { familyOf, formatHostPort, IpAddress, isAddress, Prefix } from '../../../base/ip.ts'
import type { Target } from '../../../cluster/mesh/address.ts'
import type { AddressedDevice } from '../../../kernel/netlink/device.ts'
import { findAddress6 } from '../../network/underlay/address.ts'
import { addressesText, hostAddresses, type HostAddress } from '../../network/underlay/host-addresses.ts'
import { type AddressOptions, type Named, readAddressOptions } from './address-options.ts'
import type { ClusterHost } from './host.ts'
import { OwnAddresses } from './own-addresses.ts'
import type { AddressSpec } from './views.ts'

/** Undoes what was changed for the addresses. */
export type WayBack = () => Promise<void>
export type Chosen = Readonly<{ own: OwnAddresses; notices: readonly string[]; goBack: WayBack }>

/**
 * Moves the tunnels to the local data path address, and stores the other addresses.
 * @param targets the nodes to join; null for `init`
 * @throws UsageError or ConflictError, before anything is changed
 */
export async function chooseAddresses(host: ClusterHost, spec: AddressSpec, targets: readonly Target[] | null,
): Promise<Chosen> {
  const { changes, config, plane, state } = host
  const options = await readAddressOptions(host, spec)
  const { advertise, dataPath, listen } = options
  const devices = await host.devices()
  const sources = await sourcesTowards(devices,
    [...targets ?? [], ...advertise?.local === null ? [{ ...config.mesh, host: advertise.text }] : []])
  const gossip = localText(listen) ?? localText(advertise)
    ?? chooseLocal(host, devices, sources, targets !== null || advertise !== undefined)
  const gossipDevice = listen?.local ?? advertise?.local
  // A configured underlay is the default of --data-path-addr.
  const isSeparate = Boolean(dataPath?.local)
    || (listen !== undefined && !isOpen(host) && listen.local!.address !== plane.underlay.address)
  const { address, device } = gossipDevice
    ?? (gossip === null ? plane.underlay : devices.find(one => one.address === gossip)!)
  const underlay = isSeparate ? localText(dataPath) ?? null : gossip
  if ((underlay === null || (gossip === null && isSeparate)) && plane.underlayFault !== null) {
    throw new ConflictError(`this node has no address to advertise: ${plane.underlayFault}`)
  }
  const data = isSeparate ? dataPath?.local ?? plane.underlay : { address, device }
  const other = [advertise?.local?.address ?? advertise?.text, dataPath?.local?.address ?? dataPath?.text, data.address]
    .find(one => one !== undefined && familyOf(one) !== familyOf(address))
  if (other !== undefined) {
    throw new UsageError(`cannot use both ${address} and ${other}: gossip and the data path need the same address `
      + 'family; specify addresses of one family. A node with IPv4 addresses also serves IPv6: see underlay.address6')
  }
  // Gossip and the data path share the IPv6 address, so a node that separates them has none by default.
  const address6 = findAddress6(devices, data, config.underlay.address6 ?? (data.address === address ? 'auto' : 'off'),
    sources.find(source => familyOf(source.address) === 6)?.address ?? null)
  const notices: string[] = []
  const moveBack = await changes.run(() => host.advertise({ address: underlay, address6 }).catch(async error => {
    if (address6 === undefined) throw error
    const back = await host.advertise({ address: underlay, address6: undefined })
    notices.push(`this node uses only IPv4: ${messageOf(error)}`)
    return back
  }))
  const stored = { advertise: foreignOption(advertise), dataPath: foreignOption(dataPath),
    listen: isSeparate ? { address, device } : null }
  state.set({ clusterAddresses: Object.values(stored).some(value => value !== null) ? stored : null })
  const goBack = (): Promise<void> => {
    state.set({ clusterAddresses: null })
    return moveBack()
  }
  const own = new OwnAddresses(host)
  await own.refresh().catch(async error => {
    await goBack()
    throw error
  })
  return { own, goBack, notices: [...notices, ...own.faults, ...noticesOf(options, own, config, targets === null)] }
}

/** Advice for when other nodes cannot reach this node at its advertised address. */
export function reachHint({ config }: Pick<ClusterHost, 'config'>, { address6, data, mesh }: OwnAddresses,
  found: readonly HostAddress[]): string {
  const others = found.filter(({ address }) => address !== mesh.local)
  const ipv6 = address6 === undefined ? '' : `, or ${address6} to use only IPv6`
  const ports = `allow inbound TCP and UDP port ${config.mesh.port} and UDP port ${config.underlay.port} `
    + 'from the other nodes'
  const nat = [mesh, data].find(({ advertised, local }) => advertised !== local)
  const checks = [
    ...nat === undefined ? [] : [`1:1 NAT maps ${nat.advertised} to ${nat.local}`],
    ...data.advertised === mesh.advertised ? [] : [`the other nodes have a route to ${data.advertised}`],
  ]
  if (checks.length > 0) return `check that ${checks.join(' and that ')}, and ${ports}`
  if (others.length === 0 && address6 === undefined) return ports
  const how = isOpen({ config }) ? '--advertise-addr' : 'underlay.address in the configuration file'
  return `${ports}, or specify another address of this host with ${how}: `
    + (others.length === 0 ? `${address6}, to use only IPv6` : addressesText(others) + ipv6)
}

/** An interface is passed on by name only if that finds the same address, which prefers IPv4. */
function localText(named: Named | undefined): string | undefined {
  if (!named?.local) return undefined
  return familyOf(named.local.address) === 6 ? named.local.address : named.text
}

/**
 * The local address of gossip when none was named; null: that of the underlay.
 * @param isDirected there are nodes to join, or a NAT address; `sources` lead to them
 */
function chooseLocal(host: ClusterHost, devices: readonly AddressedDevice[], sources: readonly AddressedDevice[],
  isDirected: boolean): string | null {
  const { plane, state } = host
  if (!isOpen(host) || (!isDirected && state.advertise !== null)) return null
  const found = hostAddresses(devices)
  // On a dual-stack interface, the IPv6 source becomes the second address.
  const chosen = sources.flatMap(source => isAddress(source.address)
    ? found.filter(({ address }) => address === source.address)
    : [...found.filter(({ address, device }) => device === source.device && isAddress(address)), ...hostAddresses([source])],
  )[0]?.address
  const current = plane.underlay.address
  if (found.length === 1 && found[0]!.address === current && (chosen ?? current) === current) return null
  if (isDirected) return chosen ?? null
  if (found.length <= 1) return found[0]?.address ?? null
  throw new ConflictError('could not choose an IP address to advertise since this host has multiple addresses: '
    + `${addressesText(found)}; specify one with --advertise-addr`)
}

/** A setting is not stored, so that removing it has an effect. */
function foreignOption(named: Named | undefined): string | null {
  return named === undefined || named.local !== null || named.isSetting ? null : named.text
}

/** A join tests the advertised addresses; `init` cannot. */
function noticesOf({ anyAddress }: AddressOptions, { data, mesh }: OwnAddresses, config: ClusterHost['config'],
  isInit: boolean): string[] {
  const pairs = data.advertised === mesh.advertised ? [mesh] : [mesh, data]
  return [
    ...pairs.filter(({ advertised, local }) => isInit && advertised !== local).map(({ advertised, local }) =>
      `${advertised} is not an address of this host; assuming that 1:1 NAT maps it to ${local}. `
      + 'If it is mistyped, run `tapmesh leave --force`, then `tapmesh init` again'),
    ...anyAddress !== undefined ? [`listening on ${formatHostPort(mesh.local, config.mesh.port)} instead of ${anyAddress}, `
      + 'because gossip binds one address'] : [],
  ]
}

/** Whether the configuration leaves the underlay unspecified. */
function isOpen({ config }: Pick<ClusterHost, 'config'>): boolean {
  const { address, device } = config.underlay
  return address === undefined && device === undefined
}

/** The addresses from which this host reaches the targets. A stable address replaces a temporary one. */
async function sourcesTowards(devices: readonly AddressedDevice[], targets: readonly Target[],
): Promise<AddressedDevice[]> {
  const sources = await Promise.all(targets.flatMap(target =>
    (['udp4', 'udp6'] as const).map(async type => IpAddress.tryParse(await sourceTowards(target, type) ?? ''))))
  return sources.filter(source => source !== null).flatMap(source =>
    devices.find(({ address }) => address === String(source)) ?? devices.find(({ address, prefix }) =>
      source.family === 6 && Prefix.tryParse(`${address}/${prefix}`)!.contains(source)) ?? [])
}

/**
 * The source address that the kernel would choose; nothing is sent. Null if there is no route, or the name does not
 * resolve.
 */
async function sourceTowards({ host, port }: Target, type: 'udp4' | 'udp6'): Promise<string | null> {
  const socket = createSocket(type)
  try {
    return await new Promise(resolve => {
      socket.on('error', () => resolve(null))
      socket.on('connect', () => resolve(socket.address().address))
      socket.connect(port, host)
    })
  } finally {
    socket.close()
  }
}
