// Plans the networks of the services, the ingress network, and the pool from which later networks get their subnets.
import { isDeepStrictEqual } from 'node:util'
import { Prefix } from '../../../../base/ip.ts'
import { DEFAULT_POOL, type SubnetPool, subnetPoolOf } from '../../../../cluster/networks/subnet-pool.ts'
import { INGRESS_SUBNET } from '../../../../cluster/networks/subnets.ts'
import type { Client, NetworkCreate, NetworkView } from '../../../client.ts'
import { networkSpecOf } from '../../../docker/network-spec.ts'
import { networksOf, type SwarmNetwork } from '../engine.ts'
import type { Swarm } from '../swarm.ts'
import { type Findings, refusalOf } from './findings.ts'
import { isInScope, type Scope } from './objects.ts'

const isEncrypted = ({ Options }: SwarmNetwork): boolean => (Options?.['encrypted'] ?? 'false') !== 'false'
const subnetOf = ({ IPAM }: SwarmNetwork): string | undefined =>
  IPAM?.Config?.map(({ Subnet }) => Subnet).find(subnet => subnet?.includes('.'))

/** People choose a pool because the default one has addresses of their LAN. @returns the one that tapmesh gets */
export async function planPool({ pool }: Swarm, client: Client,
  { notes, steps }: Findings): Promise<{ ranges: string[]; subnetSize: number } | undefined> {
  const own = (await client.cluster())?.addressPool
  if (isDeepStrictEqual(pool, DEFAULT_POOL) || isDeepStrictEqual(pool, own)) return undefined
  const textOf = ({ ranges, subnetSize }: SubnetPool): string => `${ranges.join(', ')} (/${subnetSize} subnets)`
  const obstacle = own !== undefined ? `tapmesh keeps its own, ${textOf(own)}`
    : await refusalOf(() => subnetPoolOf(pool.ranges, pool.subnetSize))
  if (obstacle !== null) {
    notes.push(`address pool ${textOf(pool)}: ${obstacle}; give each later network a subnet if that does not suit`)
    return undefined
  }
  steps.push(`set the address pool to ${textOf(pool)}`)
  return { ranges: [...pool.ranges], subnetSize: pool.subnetSize }
}

export async function planNetworks(scope: Scope, client: Client, findings: Findings): Promise<NetworkCreate[]> {
  const { notes, problems, steps } = findings
  const existing = await client.networks()
  const used = new Set(scope.members.flatMap(({ spec }) => networksOf(spec).map(({ Target }) => Target)))
  const wanted = scope.swarm.networks.filter(network =>
    // tapmesh creates an ordinary ingress network by itself.
    network.Ingress === true ? isEncrypted(network) || (subnetOf(network) ?? INGRESS_SUBNET) !== INGRESS_SUBNET
      : network.Name !== 'host'
        && (used.has(network.Id) || (network.Scope === 'swarm' && isInScope(scope, network.Labels)))
  )
  const planned: NetworkCreate[] = []
  for (const network of wanted) {
    const what = `network ${network.Name}`
    for (const { node, report } of scope.hosts) {
      for (const { name } of report?.containers.filter(one => !one.service && one.networks.includes(network.Name))
        ?? []) {
        notes.push(`container ${name} on ${node.name}: it stays in Docker, and will not reach the services of ${what}`)
      }
    }
    const own = existing.find(({ ingress, name }) => (network.Ingress === true ? ingress : name === network.Name))
    const remarks: string[] = []
    const result = network.Driver !== 'overlay'
      ? `its driver "${network.Driver}" is not supported; use an overlay network`
      : own === undefined ? await requestFor(network, client, remarks) : compare(network, own, remarks)
    notes.push(...remarks.map(text => `${what}: ${text}`))
    if (typeof result === 'string') {
      ;(used.has(network.Id) || (network.Ingress === true && isEncrypted(network)) ? problems : notes).push(
        `${what}: ${result}`,
      )
    } else if (result !== null) {
      steps.push(`create ${what}${network.Ingress === true && result.subnet ? ` (${result.subnet})` : ''}`)
      planned.push(result)
    }
  }
  return planned
}

/** @returns why tapmesh's network cannot stand for Swarm's */
function compare(network: SwarmNetwork, own: NetworkView, remarks: string[]): string | null {
  const isSame = own.scope === 'swarm' && (own.encrypted === true) === isEncrypted(network)
    && own.internal === (network.Internal === true) && (own.subnet6 !== undefined) === (network.EnableIPv6 === true)
  if (!isSame) return `tapmesh already has one with other options; run \`tapmesh network rm ${own.name}\``
  const subnet = subnetOf(network) ?? own.subnet
  if (String(Prefix.tryParse(subnet)) === own.subnet) return null
  remarks.push(`tapmesh already has it, with the subnet ${own.subnet} instead of ${subnet}${
    !own.ingress ? ''
      : `; if your LAN uses that, run \`tapmesh network create --ingress --replace --subnet ${subnet} ingress\``
  }`)
  return null
}

/** With Swarm's subnets if the daemon accepts them. @returns or why it refuses the network */
async function requestFor(network: SwarmNetwork, client: Client, remarks: string[]): Promise<NetworkCreate | string> {
  let request: NetworkCreate | undefined
  const attempt = (pools: readonly object[]): Promise<string | null> => refusalOf(async () => {
    const { spec: { bridge: _, driverOptions: __, ...spec }, warnings } = networkSpecOf(bodyOf(network, pools))
    await client.createNetwork({ ...spec, dryRun: true })
    remarks.push(...warnings)
    request = spec
  })
  const conflict = await attempt(network.IPAM?.Config ?? [])
  if (conflict === null) return request!
  const refusal = await attempt([])
  if (refusal === null) remarks.push(`it gets another subnet, because ${conflict.split('; ')[0]}`)
  return refusal ?? request!
}

/** Without the VXLAN ID, which Swarm has chosen. */
function bodyOf(network: SwarmNetwork, pools: readonly object[]): object {
  const { Attachable, Driver, EnableIPv6, Ingress, Internal, IPAM, Labels, Name } = network
  const Options = Object.fromEntries(
    Object.entries(network.Options ?? {}).filter(([key]) => !key.endsWith('.vxlanid_list')),
  )
  return { Name, Driver, Attachable, EnableIPv6, Ingress, Internal, Options, Labels: Labels ?? {},
    IPAM: { Driver: IPAM?.Driver, Config: pools } }
}
