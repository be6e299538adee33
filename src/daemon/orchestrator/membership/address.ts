// At which of its addresses a node begins or joins a cluster. The configuration or the person says
// so; else it follows from the machine, where that leaves no doubt.
import { createSocket } from 'node:dgram'
import { ConflictError } from '../../../base/errors.ts'
import type { Target } from '../../../cluster/mesh/address.ts'
import { addressesText, type HostAddress } from '../../network/underlay/host-addresses.ts'
import type { ClusterHost } from './host.ts'

/** Undoes what was changed for the address. */
export type WayBack = () => Promise<void>

const NOTHING_DONE: WayBack = async () => {}

/**
 * For the first node of a cluster, to which no other one shows the way.
 * @param wanted an address or a device of this machine
 * @throws ConflictError several addresses, or none; UsageError no such one
 */
export async function addressForInit(host: ClusterHost, wanted?: string): Promise<WayBack> {
  const { plane, state } = host
  if (wanted !== undefined) return advertise(host, wanted)
  if (!isOpen(host) || state.advertise !== null) return present(host)
  const found = await host.addresses()
  if (found.length > 1) {
    throw new ConflictError('could not choose an IP address to advertise since this host has multiple addresses: '
      + `${addressesText(found)}; specify one with --advertise-addr`)
  }
  const [only] = found
  return only === undefined || only.address === plane.underlay.address ? present(host)
    : advertise(host, only.address)
}

/**
 * The address by which this machine reaches the first of the named nodes that it has a way to.
 * @throws ConflictError there is none; UsageError no such one
 */
export async function addressForJoin(host: ClusterHost, targets: readonly Target[], wanted?: string,
): Promise<WayBack> {
  if (wanted !== undefined) return advertise(host, wanted)
  if (!isOpen(host)) return present(host)
  const found = await host.addresses()
  if (found.length === 1 && found[0]!.address === host.plane.underlay.address) return present(host)
  for (const target of targets) {
    const source = await sourceTowards(target)
    if (found.some(({ address }) => address === source)) return advertise(host, source!)
  }
  return present(host)
}

/** What to do when the others do not reach this node where it says that it is. */
export function reachHint({ config, plane: { underlay } }: Pick<ClusterHost, 'config' | 'plane'>,
  found: readonly HostAddress[]): string {
  const others = found.filter(({ address }) => address !== underlay.address)
  const ports = `allow inbound TCP and UDP port ${config.mesh.port} and UDP port ${config.underlay.port}`
  if (others.length === 0) return ports
  const how = isOpen({ config }) ? '--advertise-addr' : 'underlay.address in the configuration file'
  return `${ports}, or specify another address of this host with ${how}: ${addressesText(others)}`
}

/** The configuration leaves the choice. */
function isOpen({ config }: Pick<ClusterHost, 'config'>): boolean {
  const { address, device } = config.underlay
  return address === undefined && device === undefined
}

function advertise({ advertise, changes }: ClusterHost, wanted: string): Promise<WayBack> {
  return changes.run(() => advertise(wanted))
}

function present({ plane }: ClusterHost): WayBack {
  if (plane.underlayFault === null) return NOTHING_DONE
  throw new ConflictError(`this node has no address to advertise: ${plane.underlayFault}`)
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
