// The network and IPAM driver for Docker Engine, over its plugin protocol: each call is a name and a JSON body, and
// each response is JSON, whose "Err" field the engine shows to its user.
//
// A Docker network maps to one tapmesh network, which `docker network create` selects separately on each node. Its
// containers are endpoints of that network, and they are the only state that is stored.
import { z } from 'zod'
import { TapmeshError, UsageError } from '../../base/errors.ts'
import { isAddress, isIp, parsePrefix } from '../../base/ip.ts'
import { ipv6CidrOf, ipv6Of, requestedAddress } from '../../cluster/networks/dual-stack.ts'
import type { HandedDevice } from '../../daemon/runtime/engines/endpoints.ts'
import type { NetworkView } from '../../daemon/network/networks/views.ts'
import { AddressPairs } from './docker-pairs.ts'

/** What the driver needs from the daemon. */
export type DockerDaemon = Readonly<{
  networks(): NetworkView[] | Promise<NetworkView[]>
  hold(network: string, address: string | undefined, isReserved: boolean): Promise<string>
  release(network: string, address: string): Promise<void>
  claim(engineId: string, address: string): Promise<string>
  handOver(engineId: string, sandbox: string, name: string | undefined): Promise<HandedDevice>
  leave(engineId: string): Promise<void>
  remove(engineId: string): Promise<void>
  /** The engine's name for the container of an endpoint, or undefined if it reports none. */
  nameOf(network: string, endpoint: string): Promise<string | undefined>
}>

/** Distinguishes networks whose addresses come from tapmesh from those that use Docker's IPAM. */
const ADDRESS_SPACE = 'tapmesh'
const GATEWAY_REQUEST = 'com.docker.network.gateway'
const TEXT_MAX = 4096

const text = z.string().max(TEXT_MAX)
const id = z.string().regex(/^[0-9a-f]{12,64}$/, 'must be a Docker ID')
const address = z.string().refine(value => value === '' || isIp(value), 'must be an IPv4 address or an IPv6 address')
const options = z.record(text, z.unknown()).nullish()
const nothing = z.unknown()

const pool = z.object({ Pool: text.default(''), SubPool: text.default(''), V6: z.boolean().default(false), Options: options })
const poolId = z.object({ PoolID: text.min(1) })
const poolAddress = poolId.extend({ Address: address.default(''), Options: options })
const network = z.object({ NetworkID: id })
const ipData = z.array(z.object({ AddressSpace: text.default(''), Pool: text.default('') })).max(64).nullish()
const newNetwork = network.extend({ IPv4Data: ipData, IPv6Data: ipData })
const endpoint = network.extend({ EndpointID: id })
const newEndpoint = endpoint.extend({
  Interface: z.object({ Address: text.default(''), AddressIPv6: text.default(''), MacAddress: text.default('') }).nullish(),
})
const join = endpoint.extend({ SandboxKey: text.startsWith('/') })

/** Handles a call. Returns undefined if there is no call of that name. */
export type DockerDriver = (call: string, body: unknown) => Promise<object | undefined>

type Call = Readonly<{ body: z.ZodType; run: (body: never) => object | Promise<object> }>

const call = <S extends z.ZodType>(body: S, run: (body: z.output<S>) => object | Promise<object>): Call => ({ body, run })

export function makeDockerDriver(daemon: DockerDaemon): DockerDriver {
  const pairs = new AddressPairs()
  const calls = new Map(Object.entries({
    ...generalCalls(), ...addressCalls(daemon, pairs), ...networkCalls(daemon, pairs) }))
  return async (name, body) => {
    const found = calls.get(name)
    if (found === undefined) return undefined
    const result = found.body.safeParse(body)
    if (!result.success && isEmpty(body)) {
      throw new UsageError('the tapmesh daemon restarted during the request; try again')
    }
    if (!result.success) {
      const [{ message, path }] = result.error.issues as [z.core.$ZodIssue]
      throw new UsageError(`${name}: ${path.join('.')}: ${message}`)
    }
    return found.run(result.data as never)
  }
}

/** When its connection breaks, the engine repeats the call without the body. */
const isEmpty = (body: unknown): boolean => typeof body === 'object' && body !== null && Object.keys(body).length === 0

/** The message for Docker's user. The details of an internal error go only to the log. */
export function errorText(error: unknown): string {
  return error instanceof TapmeshError ? error.message : 'internal error in the tapmesh daemon; see its log'
}

function generalCalls(): Record<string, Call> {
  const none = call(nothing, () => ({}))
  return {
    'Plugin.Activate': call(nothing, () => ({ Implements: ['NetworkDriver', 'IpamDriver'] })),
    // Containers reach those on other nodes, but each engine defines its networks locally.
    'NetworkDriver.GetCapabilities': call(nothing, () => ({ Scope: 'local', ConnectivityScope: 'global' })),
    'NetworkDriver.DiscoverNew': none,
    'NetworkDriver.DiscoverDelete': none,
    // Docker publishes ports through its own gateway network, which it attaches containers to as well.
    'NetworkDriver.ProgramExternalConnectivity': none,
    'NetworkDriver.RevokeExternalConnectivity': none,
    'IpamDriver.GetCapabilities': call(nothing, () => ({ RequiresMACAddress: false, RequiresRequestReplay: false })),
    'IpamDriver.GetDefaultAddressSpaces': call(nothing, () =>
      ({ LocalDefaultAddressSpace: ADDRESS_SPACE, GlobalDefaultAddressSpace: ADDRESS_SPACE })),
  }
}

function addressCalls(daemon: DockerDaemon, pairs: AddressPairs): Record<string, Call> {
  /** Pools whose network Docker has not created yet. Addresses requested meanwhile are not for containers. */
  const fresh = new Set<string>()
  return {
    'IpamDriver.RequestPool': call(pool, async ({ Options, Pool, SubPool, V6 }) => {
      if (SubPool !== '') throw new UsageError('tapmesh allocates from the whole subnet; remove --ip-range')
      const { name, subnet: subnet4, subnet6 } = await networkFor(daemon, Options?.['network'], Pool)
      const subnet = V6 ? subnet6 : subnet4
      if (subnet === undefined) {
        throw new UsageError(`tapmesh network "${name}" has no IPv6 subnet; remove --ipv6, or recreate that network with it`)
      }
      const PoolID = `${name}/${subnet}`
      fresh.add(PoolID)
      return { PoolID, Pool: subnet, Data: {} }
    }),
    'IpamDriver.ReleasePool': call(poolId, ({ PoolID }) => {
      fresh.delete(PoolID)
      return {}
    }),
    'IpamDriver.RequestAddress': call(poolAddress, async ({ Address, Options, PoolID }) => {
      const found = await networkOfPool(daemon, PoolID)
      const { gateway, name, subnet, subnet6 } = found
      const isGateway = Options?.['RequestAddressType'] === GATEWAY_REQUEST
      if (splitPool(PoolID)[1] === subnet6) {
        if (!isGateway && fresh.has(PoolID)) {
          throw new UsageError('tapmesh reserves an IPv6 address with its IPv4 address; give that one to --aux-address')
        }
        return { Address: isGateway ? gateway6For(found, Address) : address6For(found, Address, pairs), Data: {} }
      }
      const prefix = parsePrefix(subnet).length
      if (isGateway) {
        if (Address === '' || Address === gateway) return { Address: `${gateway}/${prefix}`, Data: {} }
        throw new UsageError(`the gateway of network "${name}" is ${gateway}; remove --gateway`)
      }
      const hold = (): Promise<string> => daemon.hold(name, Address === '' ? undefined : Address, fresh.has(PoolID))
      const held = await (subnet6 === undefined || fresh.has(PoolID) ? hold() : pairs.begin(name, hold))
      return { Address: `${held}/${prefix}`, Data: {} }
    }),
    'IpamDriver.ReleaseAddress': call(poolAddress, async ({ Address, PoolID }) => {
      const [name] = splitPool(PoolID)
      // A removed network has no addresses left to release.
      const isThere = (await daemon.networks()).some(one => one.name === name)
      pairs.end(Address, name)
      if (isThere && isAddress(Address)) await daemon.release(name, Address)
      return {}
    }),
    'NetworkDriver.CreateNetwork': call(newNetwork, async ({ IPv4Data, IPv6Data }) => {
      if ((IPv4Data ?? []).length === 0 && (IPv6Data ?? []).length > 0) {
        throw new UsageError('a tapmesh network always has IPv4; remove --ipv4=false')
      }
      const [first, ...others] = IPv4Data ?? []
      if (first?.AddressSpace !== ADDRESS_SPACE) {
        throw new UsageError('the tapmesh network driver requires the tapmesh IPAM driver; add --ipam-driver tapmesh '
          + '--ipam-opt network=NAME')
      }
      if (others.length > 0 || (IPv6Data ?? []).length > 1) {
        throw new UsageError('a tapmesh network has only one subnet of each family; remove the extra --subnet')
      }
      const { name, subnet } = await networkFor(daemon, undefined, first.Pool)
      fresh.delete(`${name}/${subnet}`)
      for (const { Pool } of IPv6Data ?? []) {
        await networkFor(daemon, name, Pool) // both subnets must belong to one network
        fresh.delete(`${name}/${Pool}`)
      }
      return {}
    }),
  }
}

function networkCalls(daemon: DockerDaemon, pairs: AddressPairs): Record<string, Call> {
  return {
    'NetworkDriver.DeleteNetwork': call(network, () => ({})),
    'NetworkDriver.CreateEndpoint': call(newEndpoint, async ({ EndpointID, Interface }) => {
      const { Address = '', MacAddress = '' } = Interface ?? {}
      const [ipv4 = ''] = Address.split('/')
      pairs.end(ipv4) // without --ipv6, Docker requests no second address
      const mac = await daemon.claim(EndpointID, ipv4)
      if (MacAddress !== '' && MacAddress.toLowerCase() !== mac) {
        throw new UsageError('tapmesh derives the MAC address from the IP address; remove --mac-address')
      }
      // The response may contain only the fields that the request left empty.
      return { Interface: MacAddress === '' ? { MacAddress: mac } : {} }
    }),
    'NetworkDriver.EndpointOperInfo': call(endpoint, () => ({ Value: {} })),
    'NetworkDriver.Join': call(join, async ({ EndpointID, NetworkID, SandboxKey }) => {
      const name = await daemon.nameOf(NetworkID, EndpointID)
      const { device, isInternal } = await daemon.handOver(EndpointID, SandboxKey, name)
      return { InterfaceName: { SrcName: device, DstPrefix: 'eth' }, DisableGatewayService: isInternal }
    }),
    'NetworkDriver.Leave': call(endpoint, async ({ EndpointID }) => {
      await daemon.leave(EndpointID)
      return {}
    }),
    'NetworkDriver.DeleteEndpoint': call(endpoint, async ({ EndpointID }) => {
      await daemon.remove(EndpointID)
      return {}
    }),
  }
}

function gateway6For(found: NetworkView, wanted: string): string {
  const { gateway, name } = found
  if (wanted === '' || wanted === ipv6Of(found, gateway)) return ipv6CidrOf(found, gateway)!
  throw new UsageError(`the IPv6 gateway of network "${name}" is ${ipv6Of(found, gateway)}; remove --gateway`)
}

/** The IPv6 address that goes with the IPv4 address that the container has just been given. */
function address6For(found: NetworkView, wanted: string, pairs: AddressPairs): string {
  const held = pairs.current(found.name)
  if (held === undefined) throw new UsageError('the tapmesh daemon restarted during the request; try again')
  pairs.end(held, found.name)
  const needed = wanted === '' ? held : requestedAddress(found, { address6: wanted })
  if (needed === held) return ipv6CidrOf(found, held)!
  throw new UsageError(`cannot assign ${wanted} with ${held}: both addresses of a container must have the same host `
    + `number; add --ip ${needed}`)
}

/** The network that the user selected with --ipam-opt network=NAME, --subnet, or both. */
async function networkFor(daemon: DockerDaemon, name: unknown, subnet: string): Promise<NetworkView> {
  const networks = await daemon.networks()
  const found = typeof name === 'string' ? networks.find(one => one.name === name || one.id === name)
    : networks.find(one => one.subnet === subnet || one.subnet6 === subnet)
  if (found === undefined) {
    const what = typeof name === 'string' ? `tapmesh network "${name}" not found`
      : subnet === '' ? 'no tapmesh network specified' : `no tapmesh network has subnet ${subnet}`
    throw new UsageError(`${what}; specify --ipam-opt network=NAME with a name from \`tapmesh network ls\`, or run `
      + '`tapmesh network create NAME` first')
  }
  const own = [found.subnet, ...found.subnet6 === undefined ? [] : [found.subnet6]]
  if (subnet === '' || own.includes(subnet)) return found
  throw new UsageError(`network "${found.name}" has subnet ${own.join(' and ')}, not ${subnet}`)
}

async function networkOfPool(daemon: DockerDaemon, poolId: string): Promise<NetworkView> {
  const [name, subnet] = splitPool(poolId)
  const found = (await daemon.networks()).find(one => one.name === name)
  if (found !== undefined && [found.subnet, found.subnet6].includes(subnet)) return found
  throw new UsageError(`tapmesh network "${name}" with subnet ${subnet} no longer exists; run \`docker network rm\`, `
    + 'then recreate both networks')
}

function splitPool(poolId: string): [name: string, subnet: string] {
  const at = poolId.indexOf('/')
  return [poolId.slice(0, at), poolId.slice(at + 1)]
}
