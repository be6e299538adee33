// Guests: tasks with `--network container:NAME`, which run in the network namespace of another task, the owner.
//
// A guest has no endpoint, egress interface or resolver. All its packets pass through the owner's, so the owner's policies
// and routes apply. The guest has its own name for the namespace, and its end removes only that name. When the owner
// ends, its interfaces are deleted before its addresses are released. As in Docker, the guest then runs on with only
// the loopback interface, and joins the owner's next namespace at its own next start.
import { ConflictError, NotFoundError, UsageError } from '../../../base/errors.ts'
import { containerNamedIn } from '../../../cluster/networks/container-network.ts'
import { checkHostNetwork } from '../../../cluster/networks/host-network.ts'
import { hasProcess } from '../../../cluster/services/spec/task-template.ts'
import { attachmentOf } from '../../network/attachment/kinds.ts'
import { shareNetns } from '../../network/attachment/netns.ts'
import { isNetworkSysctl, setNetworkSysctls } from '../../network/attachment/sysctls.ts'
import { hasNetAdmin } from '../../network/endpoints/applied.ts'
import { netnsOf } from '../../network/endpoints/endpoints.ts'
import type { Needs } from '../../network/parts.ts'
import { namedByGuest, networkOwnerOf } from '../../store/network-owner.ts'
import { phaseOf } from '../../store/task-phase.ts'
import type { TaskRecord } from '../../store/task-record.ts'
import { shareTaskFiles } from './files.ts'
import { hostnameOf } from './view.ts'
import type { TaskSpec } from './views.ts'

type Parts = Needs<'config' | 'log' | 'state'>

/** The request of `run`, with "container:NAME" as the option `networkContainer`. @throws UsageError or NotFoundError */
export function withContainerNetwork(spec: TaskSpec, find: (which: string) => TaskRecord): TaskSpec {
  const wanted = spec.networks.find(({ network }) => containerNamedIn(network) !== undefined)
  if (wanted === undefined) return spec
  if (!hasProcess(spec)) throw new UsageError(`--network ${wanted.network} requires a command or an image`)
  const conflicts = {
    'another --network': spec.networks.length > 1,
    'an address or interface name': wanted.address ?? wanted.address6 ?? wanted.interface,
    '--hostname': spec.hostname,
    '--host': spec.hosts?.length,
    '--dns': spec.dns?.length,
    '--dns-search': spec.dnsSearch?.length,
    '--dns-option': spec.dnsOptions?.length,
    '--permit-address': spec.permittedAddresses?.length,
    '--promiscuous': spec.promiscuous,
  }
  const [option] = Object.entries(conflicts).find(([, value]) => value) ?? []
  if (option !== undefined) {
    throw new UsageError(`conflicting options: ${option} and --network ${wanted.network}; the task gets its network `
      + 'settings from that task, so specify them there')
  }
  return { ...spec, networks: [], isIsolated: true, networkContainer: find(containerNamedIn(wanted.network)!).id }
}

/** The task that the guest names. Docker's clients recognize the first words of the errors. */
export function findJoinable({ state: { tasks } }: Needs<'state'>, guest: TaskRecord): TaskRecord {
  const target = namedByGuest(tasks, guest)
  const facts = { task: guest.name }
  if (target === undefined) {
    throw new NotFoundError(
      `No such container: ${guest.networkContainer}; "${guest.name}" uses its network, so recreate `
        + `"${guest.name}" with a container that exists`,
      facts,
    )
  }
  if (target === guest) throw new UsageError('cannot join own network; specify another container', facts)
  if (phaseOf(target) === 'restarting') {
    throw new ConflictError(`container "${target.name}" is restarting, wait until the container is running`, facts)
  }
  if (phaseOf(target) !== 'running' && phaseOf(target) !== 'paused') {
    throw new ConflictError(`cannot join network of a non running container: ${target.name}; start it first`, facts)
  }
  if (['foreign', 'none'].includes(attachmentOf(target).netns)) {
    throw new ConflictError(`cannot join network of task "${target.name}": another program manages its network `
      + 'namespace; start the container with that program', facts)
  }
  return target
}

/**
 * Gives a starting guest the namespace, hostname and files of the task that it names. Call it in the queue of changes.
 * @param onShared called when the owner's record has changed, before the guest can change anything
 */
export async function joinNetwork(parts: Parts, guest: TaskRecord,
  onShared: (owner: TaskRecord) => Promise<void>): Promise<void> {
  const { tasks } = parts.state
  const target = findJoinable(parts, guest)
  const { hostNetwork } = target
  if (hostNetwork === true) checkHostNetwork({ networks: [], sysctls: guest.sysctls })
  const last = networkOwnerOf(tasks, target)
  const owner = attachmentOf(last).netns === 'own' ? last : undefined
  tasks.commit(guest, { hostname: hostnameOf(target), hostNetwork, netnsOwner: owner?.id })
  shareTaskFiles(parts, guest, target)
  if (hostNetwork === true) return
  const configures = hasNetAdmin(guest) || Object.keys(guest.sysctls ?? {}).some(isNetworkSysctl)
  const guests = configures ? 'configuring' : owner?.guests ?? 'plain'
  if (owner !== undefined && owner.guests !== guests) {
    tasks.commit(owner, { guests })
    await onShared(owner)
  }
  shareNetns(parts, guest, target)
  setNetworkSysctls(netnsOf(guest), guest, {})
}
