// Nodes, services and tasks that wait for an address in a network of the cluster.
import { until } from '../../../../base/until.ts'
import { isHeld } from '../../../../cluster/leases/allocator.ts'
import { VNI_INGRESS } from '../../../../cluster/networks/subnets.ts'
import { shortList } from '../../../../cluster/services/placement/minority.ts'
import { type Holder, parseLeaseKey } from '../../../../cluster/services/rows.ts'
import { holderName } from '../../../network/networks/networks.ts'
import type { ClusterRecords } from '../../../store/records/records.ts'
import { type Check, described, type DoctorParts, findingsOf, IN_NO_CLUSTER, NAME_IN_USE,
  type Problem } from '../check.ts'
import { enlargement } from './subnets.ts'

const NAME = 'addresses'
/** An allocator that works serves some request in this time, however many there are. */
const PROGRESS = { pollMs: 100, timeoutMs: 5000 }

type Parts = Pick<DoctorParts, 'clock' | 'config'>

export const addresses: Check = {
  ...described(NAME),
  run: async (parts, signal) => {
    const records = parts.state.link?.records
    if (records === undefined) return IN_NO_CLUSTER
    if (parts.cluster.view()?.nameHolder !== undefined) return NAME_IN_USE
    const found = await Promise.all([...records.networks.keys()].map(id => awaited(parts, records, id, signal)))
    signal.throwIfAborted()
    return findingsOf(NAME, parts, found.flat())
  },
}

/** The keys of the leases that are wanted and not held. */
function waitingIn({ leaseBook, leases }: ClusterRecords, network: string): string[] {
  return leaseBook.factsOf(network).wants.flatMap(({ isAway, key }) => isAway || isHeld(leases.get(key)) ? [] : key)
}

async function awaited({ clock, config }: Parts, records: ClusterRecords, id: string,
  signal: AbortSignal): Promise<Problem[]> {
  const before = waitingIn(records, id)
  if (before.length === 0) return []
  const isServed = (key: string): boolean => isHeld(records.leases.get(key))
  const hasProgressed = await until(clock, () => before.some(isServed), { ...PROGRESS, signal }) !== null
  const network = records.networks.get(id)
  if (hasProgressed || network === undefined) return []

  const { leaseBook, nodes } = records
  const [wallMs, restMs] = [clock.wallMs(), config.addresses.restSeconds * 1000]
  const reasons = leaseBook.lacksOf(id, wallMs, restMs)
  const allocator = nodes.get(leaseBook.allocatorOf(id) ?? '')?.name
  const { capacity, resting, used } = leaseBook.usageOf(id, wallMs, restMs)
  const isIngress = network.vni === VNI_INGRESS
  const stillWaiting = new Set(waitingIn(records, id))
  const keys = before.filter(key => stillWaiting.has(key))
  return [...Map.groupBy(keys, key => reasons.get(key))].map(([reason, same]) => {
    const holders = same.map(key => parseLeaseKey(key)!.holder)
    const names = [...new Set(holders.map(holder => describe(records, holder)))]
    const effect = isIngress && holders.some(({ kind }) => kind === 'node' || kind === 'vip')
      ? ', so published ports are not served' : ''
    const waiting = `${shortList(names)} ${names.length === 1 ? 'has' : 'have'} no address on network ${network.name}`
    if (reason === undefined) {
      return { text: `${waiting}${effect}: ${allocator}, which allocates them, has not assigned one`,
        mend: `tapmesh doctor   # on ${allocator}; also check its disk, its load and its log` }
    }
    const isFull = allocator !== undefined && used + resting >= capacity
    return { text: `${waiting}${effect}: ${reason}`,
      mend: isFull ? enlargement({ ingress: isIngress, name: network.name })
        : `tapmesh network inspect ${network.name}   # shows the addresses that are in use, and those that are awaited` }
  })
}

function describe(records: ClusterRecords, holder: Holder): string {
  const prefix = { node: 'node ', vip: 'service ', slot: 'task ', ask: '' }[holder.kind]
  return prefix + holderName(records, holder)
}
