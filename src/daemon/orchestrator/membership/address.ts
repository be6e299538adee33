// Chooses the addresses with which a node begins or joins a cluster: from the options and the configuration, or else
// from the host, where that leaves no doubt.
import { createSocket } from 'node:dgram'
import { ConflictError } from '../../../base/errors.ts'
import type { Target } from '../../../cluster/mesh/address.ts'
import { addressesText, type HostAddress } from '../../network/underlay/host-addresses.ts'
import { type AddressOptions, ANY_ADDRESS, type Named, readAddressOptions } from './address-options.ts'
import type { ClusterHost } from './host.ts'
import { OwnAddresses } from './own-addresses.ts'
import type { AddressSpec } from './views.ts'

/** Undoes what was changed for the addresses. */
export type WayBack = () => Promise<void>
export type Chosen = Readonly<{ own: OwnAddresses; notices: readonly string[]; goBack: WayBack }>

const NOTHING_DONE: WayBack = async () => {}

/**
 * Moves the tunnels to the local data path address, and stores the other addresses.
 * @param targets the nodes to join; null for `init`
 * @throws UsageError, ConflictError: nothing was changed
 */
export async function chooseAddresses(host: ClusterHost, spec: AddressSpec, targets: readonly Target[] | null,
): Promise<Chosen> {
  const { changes, config, plane, state } = host
  const options = await readAddressOptions(host, spec)
  const { advertise, dataPath, listen } = options
  const gossip = listen?.text ?? (advertise?.local ? advertise.text : await chooseLocal(host, advertise, targets))
  const gossipDevice = listen?.local ?? advertise?.local
  // A configured underlay is the default of --data-path-addr.
  const isSeparate = Boolean(dataPath?.local)
    || (listen !== undefined && !isOpen(host) && listen.local!.address !== plane.underlay.address)
  const { address, device } = gossipDevice
    ?? (gossip === null ? plane.underlay : (await host.addresses()).find(one => one.address === gossip)!)
  const underlay = isSeparate ? dataPath?.local ? dataPath.text : null : gossip
  if ((underlay === null || (gossip === null && isSeparate)) && plane.underlayFault !== null) {
    throw new ConflictError(`this node has no address to advertise: ${plane.underlayFault}`)
  }
  const moveBack = underlay === null ? NOTHING_DONE : await changes.run(() => host.advertise(underlay))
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
  return { own, goBack, notices: noticesOf(options, own, config, targets === null) }
}

/** What to do when the others do not reach this node where it says that it is. */
export function reachHint({ config }: Pick<ClusterHost, 'config'>, { data, mesh }: OwnAddresses,
  found: readonly HostAddress[]): string {
  const others = found.filter(({ address }) => address !== mesh.local)
  const ports = `allow inbound TCP and UDP port ${config.mesh.port} and UDP port ${config.underlay.port}`
  const nat = [mesh, data].find(({ advertised, local }) => advertised !== local)
  const checks = [
    ...nat === undefined ? [] : [`1:1 NAT maps ${nat.advertised} to ${nat.local}`],
    ...data.advertised === mesh.advertised ? [] : [`the other nodes have a route to ${data.advertised}`],
  ]
  if (checks.length > 0) return `check that ${checks.join(' and that ')}, and ${ports}`
  if (others.length === 0) return ports
  const how = isOpen({ config }) ? '--advertise-addr' : 'underlay.address in the configuration file'
  return `${ports}, or specify another address of this host with ${how}: ${addressesText(others)}`
}

/**
 * The local address of gossip when none was named; null: that of the underlay.
 * @param advertise not an address of this host
 */
async function chooseLocal(host: ClusterHost, advertise: Named | undefined, targets: readonly Target[] | null,
): Promise<string | null> {
  const { config, plane, state } = host
  const towards = [...targets ?? [], ...advertise === undefined ? [] : [{ ...config.mesh, host: advertise.text }]]
  if (!isOpen(host) || (towards.length === 0 && state.advertise !== null)) return null
  const found = await host.addresses()
  if (found.length === 1 && found[0]!.address === plane.underlay.address) return null
  for (const target of towards) {
    const source = await sourceTowards(target)
    if (found.some(({ address }) => address === source)) return source
  }
  if (towards.length > 0) return null
  if (found.length <= 1) return found[0]?.address ?? null
  throw new ConflictError('could not choose an IP address to advertise since this host has multiple addresses: '
    + `${addressesText(found)}; specify one with --advertise-addr`)
}

/** A setting is not stored, so that removing it has an effect. */
function foreignOption(named: Named | undefined): string | null {
  return named === undefined || named.local !== null || named.isSetting ? null : named.text
}

/** A join tests the advertised addresses; `init` cannot. */
function noticesOf({ isAnyAddress }: AddressOptions, { data, mesh }: OwnAddresses, config: ClusterHost['config'],
  isInit: boolean): string[] {
  const pairs = data.advertised === mesh.advertised ? [mesh] : [mesh, data]
  return [
    ...pairs.filter(({ advertised, local }) => isInit && advertised !== local).map(({ advertised, local }) =>
      `${advertised} is not an address of this host; assuming that 1:1 NAT maps it to ${local}. `
      + 'If it is mistyped, run `tapmesh leave --force`, then `tapmesh init` again'),
    ...isAnyAddress ? [`listening on ${mesh.local}:${config.mesh.port} instead of ${ANY_ADDRESS}, `
      + 'because gossip binds one address'] : [],
  ]
}

/** The configuration leaves the choice. */
function isOpen({ config }: Pick<ClusterHost, 'config'>): boolean {
  const { address, device } = config.underlay
  return address === undefined && device === undefined
}

/** As the kernel chooses it; nothing is sent. Null: there is no way, or no such name. */
async function sourceTowards({ host, port }: Target): Promise<string | null> {
  const socket = createSocket('udp4')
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
