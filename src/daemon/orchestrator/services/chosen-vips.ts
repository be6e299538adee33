// Decides whether a service can have the VIPs that were chosen for it. The allocator then moves its leases.
import { ConflictError, TapmeshError, UsageError } from '../../../base/errors.ts'
import { parseAddress, parsePrefix } from '../../../base/ip.ts'
import { type ClusterLevels, FEATURES, requireLevel } from '../../../cluster/features/level.ts'
import { requestedAddress } from '../../../cluster/networks/dual-stack.ts'
import { AddressPool } from '../../../cluster/networks/ipam.ts'
import { isInRanges, reservedRanges } from '../../../cluster/networks/permitted.ts'
import { parseLeaseKey, serviceIdOf, type ServiceSpec } from '../../../cluster/services/rows.ts'
import type { ServiceLookup } from '../../../cluster/services/service-index.ts'
import type { ServiceInput } from '../../../cluster/services/spec/requests.ts'
import type { ClusterRecords } from '../../store/records/records.ts'

type Service = Pick<ServiceSpec, 'endpointMode' | 'name'>
type Network = Readonly<
  { id: string; name: string } & Partial<Record<'gateway' | 'subnet' | 'subnet6', string | undefined>>
>
type Wanted = Pick<ServiceInput['networks'][number], 'address' | 'address6' | 'isAddressOptional'>

export type VipFacts = Partial<ClusterLevels> & Readonly<{
  services: ServiceLookup
  /** See addressUser(). */
  userOf?: (networkId: string, address: string, serviceId: string) => string | null
  /** Gets what the plan leaves out of the request. */
  warn?: (text: string) => void
}>

/**
 * The IPv4 VIP that an attachment asks for. One that is optional and impossible is reported to `facts.warn`.
 * @throws TapmeshError
 */
export function chosenVip(service: Service, network: Network, wanted: Wanted, facts: VipFacts): string | undefined {
  const { address, address6, isAddressOptional } = wanted
  if (address === undefined && address6 === undefined) return undefined
  try {
    const vip = requestedAddress({ ...network, subnet: subnetOf(network) }, wanted)!
    checkVip(service, network, vip, facts)
    return vip
  } catch (error) {
    if (isAddressOptional !== true || !(error instanceof TapmeshError)) throw error
    facts.warn?.(`ignored: VIP ${address6 ?? address} of service ${service.name}: ${error.message}`)
    return address6 === undefined ? undefined : chosenVip(service, network, { address, isAddressOptional }, facts)
  }
}

/** A VIP that the service has already chosen stays valid, so that it blocks no other update. @throws TapmeshError */
export function checkVip({ endpointMode, name }: Service, network: Network, vip: string, facts: VipFacts): void {
  if (endpointMode === 'dnsrr') {
    throw new UsageError(
      `service "${name}" has no VIP with --endpoint-mode dnsrr, so it cannot have the address ${vip}; `
        + `specify --endpoint-mode vip, or attach network "${network.name}" without an address`,
      { name },
    )
  }
  const id = serviceIdOf(name)
  const choosers = facts.services.choosing(network.id, vip)
  if (choosers.some(one => one.id === id)) return
  requireLevel({ nodes: [], ...facts }, FEATURES.chosenVips, `a chosen VIP for service "${name}"`)
  const gateway = network.gateway === undefined ? undefined : parseAddress(network.gateway)
  new AddressPool(parsePrefix(subnetOf(network)), gateway).claim(parseAddress(vip))
  const user = choosers.length > 0 ? `the VIP of service "${choosers[0]!.spec.name}"`
    : facts.userOf?.(network.id, vip, id)
  if (user == null) return
  throw new ConflictError(`address ${vip} in network "${network.name}" is already in use as ${user}; choose another`,
    { address: vip, network: network.name })
}

/**
 * What keeps a service from getting an address, or null. A lease that is about to be freed or moved does not: the
 * allocator waits for it.
 */
export function addressUser(records: ClusterRecords, networkId: string, address: string, serviceId: string): string
  | null {
  const { inUse, leases, network, permitted = [], wants } = records.leaseBook.factsOf(networkId)
  if (network !== null && isInRanges(reservedRanges(permitted, network), parseAddress(address))) {
    return 'a permitted address of a task or service'
  }
  const lease = leases.find(one => one.address === address && !one.freed)
  if (lease === undefined) return inUse.some(one => one.address === address) ? 'the address of a task' : null
  const want = wants.find(({ key }) => key === lease.key)
  const holder = parseLeaseKey(lease.key)?.holder
  if (want === undefined || holder === undefined) return null
  if (holder.kind !== 'vip' && holder.kind !== 'slot') return 'the address of a task or host'
  const name = records.facts.services.get(holder.service)?.spec.name
  if (name === undefined) return null
  if (holder.kind === 'slot') return `the address of a task of service "${name}"`
  return holder.service === serviceId || (want.named ?? address) !== address ? null : `the VIP of service "${name}"`
}

/** Only a network that a dry run assumes can lack one. */
function subnetOf({ name, subnet }: Network): string {
  if (subnet !== undefined) return subnet
  throw new UsageError(`network "${name}" has no configured subnet; specify one in ipam.config`)
}
