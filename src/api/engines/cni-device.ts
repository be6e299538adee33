// CHECK's inspection of the real device in a container. It is loaded only for CHECK, because it needs the native
// modules.
import { closeSync, constants, openSync } from 'node:fs'
import { primeThreadPool, withNetns } from '../../kernel/namespace/netns.ts'
import { addresses } from '../../kernel/netlink/address.ts'
import { linkByName } from '../../kernel/netlink/link.ts'
import { routes } from '../../kernel/netlink/route.ts'
import { openRtnetlink, type Rtnetlink } from '../../kernel/netlink/rtnetlink.ts'
import type { EndpointView } from '../client.ts'
import { cidrsOf } from './containers.ts'

/**
 * @param hostEnd the host's end of the veth pair, in routed mode
 * @returns how the device differs from the endpoint, or null
 */
export async function deviceFault(netns: string, endpoint: EndpointView, hostEnd?: string): Promise<string | null> {
  await primeThreadPool()
  const fd = openSync(netns, constants.O_RDONLY | constants.O_NONBLOCK)
  let rt: Rtnetlink | undefined
  try {
    rt = withNetns(fd, openRtnetlink)
    return await compare(rt, endpoint) ?? (hostEnd === undefined ? null : await hostFault(hostEnd))
  } finally {
    rt?.close()
    closeSync(fd)
  }
}

async function compare(rt: Rtnetlink, endpoint: EndpointView): Promise<string | null> {
  const { interface: name, mac, mtu } = endpoint
  const link = await linkByName(rt, name)
  if (link === null) return 'does not exist'
  if (!link.up) return 'is down'
  if (link.mac !== mac) return `has MAC address ${link.mac}, but tapmesh requires ${mac}`
  if (link.mtu > mtu) return `has MTU ${link.mtu}, but the network allows at most ${mtu}`
  const own = (await addresses(rt)).filter(({ index }) => index === link.index)
  const missing = cidrsOf(endpoint).find(cidr => !own.some(({ address, prefix }) => `${address}/${prefix}` === cidr))
  if (missing !== undefined) return `does not have the address ${missing}`
  return (await routes(rt)).some(({ device }) => device === link.index) ? null : 'has no route'
}

async function hostFault(name: string): Promise<string | null> {
  const rt = openRtnetlink()
  try {
    return (await linkByName(rt, name))?.up === true ? null : `has a host end, ${name}, that is missing or down`
  } finally {
    rt.close()
  }
}
