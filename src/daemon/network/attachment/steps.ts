// The steps that all tasks with a named network namespace share, in the order that they must have. Each is idempotent.
import { nextTurn } from '../../../base/next-turn.ts'
import { closeTap, type Tap } from '../../../kernel/device/tap-device.ts'
import { deleteNetns, netnsInode } from '../../../kernel/namespace/netns.ts'
import { NETNS_DIRECTORY } from '../../../kernel/namespace/netns-directory.ts'
import { setLoopbackUp } from '../../../overlay/interfaces.ts'
import type { NetworkRecord, TaskRecord } from '../../store/state.ts'
import { withoutEndpoints } from '../../store/task-record.ts'
import type { DnsServers } from '../dns/servers.ts'
import type { Egress } from '../egress/egress.ts'
import type { HostReconciler } from '../host/reconciler.ts'
import { type Applied, withApplied } from '../endpoints/applied.ts'
import { answerDatagrams, netnsOf, type TaskPort } from '../endpoints/endpoints.ts'
import { datagramPorts } from '../endpoints/ingress-routes.ts'
import { routeMulticast } from '../endpoints/multicast.ts'
import { checkTaskIpv6 } from '../networks/task-ipv6.ts'
import type { Needs } from '../parts.ts'
import type { Drift } from './drift.ts'
import { divertFirstDatagrams } from './first-datagrams.ts'
import { portNatFingerprint } from './port-nat.ts'
import { routeRepliesPastNetworks } from './shared-interface.ts'
import { setNetworkSysctls } from './sysctls.ts'

export type AttachmentParts = Needs<'log' | 'state' | 'plane'> & Readonly<{
  networks: { find(which: string): NetworkRecord; releaseAddress(network: string, address: string): void }
  dns: DnsServers
  drift: Drift
  egress: Egress
  policy: Readonly<{ protect(task: TaskRecord): Promise<void> }>
  reconciler: HostReconciler
}>

/** Netlink requests block the main thread, which also serves DNS queries and the probes of other nodes. */
const INTERFACES_PER_TURN = 8

const startsTurn = (index: number): boolean => index > 0 && index % INTERFACES_PER_TURN === 0

/** The steps that differ between kinds. */
export type Steps = Readonly<{
  /** Afterwards the task's name leads to its namespace. @returns true if that is a new one */
  prepare(parts: AttachmentParts, task: TaskRecord): Promise<boolean | void>
  open(parts: AttachmentParts, port: TaskPort): Promise<Tap>
  configure(parts: AttachmentParts, port: TaskPort, applied: Applied): Promise<void>
}>

/** @param isWatched repairs are skipped while nothing changes: see drift.ts */
export function attachAndRepair(steps: Steps, isWatched = false) {
  const setUp = async (parts: AttachmentParts, task: TaskRecord, isRepair: boolean): Promise<void> => {
    const isNew = await steps.prepare(parts, task) === true
    const run = () => withApplied(parts.state, task, applied => configure(parts, task, isRepair, isNew, applied))
    await (isRepair && isWatched ? repairIfNeeded(parts, task, run) : run())
  }
  const configure = async (parts: AttachmentParts, task: TaskRecord, isRepair: boolean, isNew: boolean,
    applied: Applied) => {
    await setLoopbackUp(netnsOf(task))
    try {
      if (isRepair) await configureHeld(steps, parts, task, applied) // the routes need their interface up
    } finally {
      // One broken interface must not keep the missing ones, egress and DNS from being repaired.
      await openTaps(steps, parts, task, port => steps.configure(parts, port, applied),
        () => configureNamespace(parts, task, isNew, applied))
    }
  }
  return {
    attach: (parts: AttachmentParts, task: TaskRecord) => setUp(parts, task, false),
    repair: (parts: AttachmentParts, task: TaskRecord) => setUp(parts, task, true),
  }
}

async function repairIfNeeded(parts: AttachmentParts, task: TaskRecord, repair: () => Promise<void>): Promise<void> {
  const { dns, drift, egress, plane, state } = parts
  const netns = netnsOf(task)
  const ports = task.endpoints.map(endpoint => {
    const network = state.networks.get(endpoint.network)
    return [endpoint, state.taps.has(endpoint.portId), network && plane.inUse(network)]
  })
  const udpPorts = datagramPorts(state, task)
  const hasPortNat = Boolean(udpPorts?.length) || task.wayOut?.ingress !== undefined
  const wanted = [ports, udpPorts, hasPortNat ? await portNatFingerprint(netns) : null, egress.inputsOf(task),
    task.guests]
  const hasRun = await drift.repairIfNeeded(netns, netnsInode(`${NETNS_DIRECTORY}/${netns}`), wanted, async () => {
    await repair()
    return egress.isSettled(task)
  })
  if (hasRun) return
  plane.queueDrops.look(task, task.endpoints)
  dns.look(task)
}

async function configureHeld(steps: Steps, parts: AttachmentParts, task: TaskRecord, applied: Applied): Promise<void> {
  const { plane, state } = parts
  plane.queueDrops.look(task, task.endpoints)
  for (const [index, endpoint] of task.endpoints.entries()) {
    if (startsTurn(index)) await nextTurn()
    const network = state.networks.get(endpoint.network)
    if (network === undefined || !state.taps.has(endpoint.portId)) continue
    await steps.configure(parts, { task, endpoint, network: plane.inUse(network) }, applied)
  }
}

async function configureNamespace(parts: AttachmentParts, task: TaskRecord, isNew: boolean,
  applied: Applied): Promise<void> {
  await routeMulticast(parts, task, applied)
  await parts.egress.attach(task, applied)
  await divertFirstDatagrams(parts, task, parts.egress.hasIpv6(task))
  await answerDatagrams(parts, task)
  await routeRepliesPastNetworks(parts.state, task)
  if (isNew) setNetworkSysctls(netnsOf(task), task) // they may name any interface, and may disable IPv6
  checkTaskIpv6(parts, task)
  parts.dns.look(task)
}

/** Opens the TAPs that the packet workers do not hold. They get them only after `finish` has succeeded. */
export async function openTaps(steps: Steps, parts: AttachmentParts, task: TaskRecord,
  configure: (port: TaskPort) => Promise<void>, finish: () => Promise<void>): Promise<void> {
  const { log, networks, plane, state } = parts
  const opened = new Map<number, Tap>()
  try {
    for (const endpoint of task.endpoints) {
      if (state.taps.has(endpoint.portId)) continue
      if (startsTurn(opened.size)) await nextTurn()
      const port = { task, endpoint, network: plane.inUse(networks.find(endpoint.network)) }
      const tap = await steps.open(parts, port)
      opened.set(endpoint.portId, tap)
      await configure(port)
      if (tap.isMultiQueue || plane.tapKind.count === 1 || plane.tapKind.steering < 0) continue
      const message = 'existing TAP device is single-queue; one packet worker serves it until the task is recreated'
      log.info({ task: task.name, device: endpoint.interface }, message)
    }
    await finish()
  } catch (error) {
    for (const tap of opened.values()) closeTap(tap)
    throw error
  }
  if (opened.size > 0) plane.queueDrops.look(task, task.endpoints)
  for (const [portId, tap] of opened) state.taps.set(portId, tap)
}

/**
 * Releases the task's endpoints, resolver, egress and the name of its namespace. Devices that would outlive the
 * namespace must be gone already, because the next daemon finds them only through the endpoints.
 */
export async function release(parts: AttachmentParts, task: TaskRecord, cleanUp: () => Promise<void>): Promise<void> {
  const { dns, egress, networks, plane, state } = parts
  const { endpoints } = task
  state.tasks.update(task, { ...withoutEndpoints(task), appliedSettings: undefined }) // first, or the TAPs would be replaced
  plane.queueDrops.end(task, endpoints)
  parts.drift.forget(netnsOf(task))
  dns.end(task)
  await egress.detach(task)
  for (const endpoint of endpoints) {
    networks.releaseAddress(endpoint.network, endpoint.address)
    state.taps.delete(endpoint.portId)
  }
  await cleanUp()
  deleteNetns(netnsOf(task))
}
