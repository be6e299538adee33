// The kinds of network attachment of a task. Call every operation in the queue of changes, and store the task first:
// whatever a failed or interrupted attach() has created, detach() finds through the record.
import { parsePrefix } from '../../../base/ip.ts'
import { ipv6CidrOf } from '../../../cluster/networks/dual-stack.ts'
import { deleteNetns } from '../../../kernel/namespace/netns.ts'
import type { NodeState } from '../../store/node-state.ts'
import type { TaskRecord } from '../../store/state.ts'
import { hasTapOnHost } from '../../store/task-record.ts'
import { type Applied, withApplied } from '../endpoints/applied.ts'
import { answerDatagrams, configureEndpoint, dropAddress, netnsOf, openTap, removeTap, setEndpointMtu,
  type TaskPort } from '../endpoints/endpoints.ts'
import { routeMulticast } from '../endpoints/multicast.ts'
import type { Needs } from '../parts.ts'
import { configureRouted, openRouted, removeRouted, updateRouted } from '../routed/devices.ts'
import { ensureGiven, ensureOwn, isAbandoned, leaveGiven, restoreFromPath, restoreFromTaps,
  restoreOwn } from './netns.ts'
import { configureShared, openShared } from './shared-interface.ts'
import { type AttachmentParts, attachAndRepair, openTaps, release, type Steps } from './steps.ts'
import { vethOf } from '../host/names.ts'

export type AttachmentKind = Readonly<{
  /** Whose network namespace the task has. Other programs have processes in a foreign one. */
  netns: 'own' | 'shared' | 'host' | 'foreign' | 'none'
  /** Another program may change it at any time, so it is repaired in every round instead of taking turns. */
  isVolatile: boolean
  /** Creates what is missing. Interfaces that already forward are left as they are. */
  attach(parts: AttachmentParts, task: TaskRecord): Promise<void>
  /** As attach(), and also restores the settings of every interface. */
  repair(parts: AttachmentParts, task: TaskRecord): Promise<void>
  /** @param cleanUp runs when the task is disconnected, while its processes can still be found by their namespace */
  detach(parts: AttachmentParts, task: TaskRecord, cleanUp: () => Promise<void>): Promise<void>
  /** After a restart, reopens only what closed with the last daemon. @returns false: it needs attach() */
  resume?(parts: AttachmentParts, task: TaskRecord): Promise<boolean>
  /** Whether the program that created the namespace has given it up. */
  isAbandoned?(parts: AttachmentParts, task: TaskRecord): boolean
  setMtu?(parts: Needs<'state'>, port: TaskPort): Promise<void>
  /** @param before the address that the endpoint had */
  setAddress?(parts: Needs<'state'>, port: TaskPort, before: string): Promise<void>
}>

export function attachmentOf(task: TaskRecord): AttachmentKind {
  if (task.handedOver !== undefined) return HANDED_OVER
  if (task.hostNetwork === true) return HOST
  if (task.networkContainer !== undefined) return GUEST
  if (task.routed === true) return ROUTED
  return task.givenNetns === null ? OWN : GIVEN
}

const OWN_STEPS: Steps = {
  prepare: async (parts, task) => ensureOwn(parts, task),
  open: async ({ plane }, { endpoint, task }) =>
    hasTapOnHost(task, endpoint) ? openShared(task, plane.tapKind) : openTap(netnsOf(task), endpoint, plane.tapKind),
  configure: ({ state }, port, applied) => configureOwn(state, port, applied),
}

function configureOwn(state: NodeState, port: TaskPort, applied: Applied): Promise<void> {
  const { endpoint, network, task } = port
  return hasTapOnHost(task, endpoint) ? configureShared(state, port, applied)
    : configureEndpoint(netnsOf(task), endpoint, network, applied)
}

/** A namespace that tapmesh creates, with a TAP for each endpoint. The TAPs disappear with it, unless a guest keeps it. */
const OWN: AttachmentKind = {
  netns: 'own',
  isVolatile: false,
  ...attachAndRepair(OWN_STEPS, true),
  async detach(parts, task, cleanUp) {
    if (task.complete) restoreFromTaps(parts, task) // leftover processes are found by the name
    if (task.guests !== undefined) await leaveGuests(parts, task)
    await release(parts, task, cleanUp)
  },
  async resume(parts, task) {
    if (!restoreFromTaps(parts, task)) return false
    await openTaps(OWN_STEPS, parts, task, async () => {}, async () => parts.dns.look(task, true))
    return true
  },
  setMtu: ({ state }, { endpoint, network, task }) =>
    withApplied(state, task,
      applied =>
        hasTapOnHost(task, endpoint) ? configureShared(state, { endpoint, network, task }, applied)
          : setEndpointMtu(netnsOf(task), endpoint, network, applied)),
  async setAddress(parts, { endpoint, network, task }, before) {
    for (const cidr of [`${before}/${parsePrefix(network.subnet).length}`, ipv6CidrOf(network, before)]) {
      if (cidr !== null) await dropAddress(netnsOf(task), endpoint.interface, cidr)
    }
    await withApplied(parts.state, task, async applied => {
      await configureOwn(parts.state, { endpoint, network, task }, applied)
      await answerDatagrams(parts, task)
      await routeMulticast(parts, task, applied)
    })
  },
}

/** Guests keep the namespace alive, so its TAPs are deleted before their addresses are released. */
async function leaveGuests(parts: AttachmentParts, task: TaskRecord): Promise<void> {
  const { log, state: { tasks } } = parts
  if (task.endpoints.length > 0 && restoreOwn(parts, task)) await removeTaps(parts, task)
  for (const guest of tasks.list().filter(({ netnsOwner }) => netnsOwner === task.id)) {
    tasks.update(guest, { netnsOwner: undefined })
    log.warn({ task: guest.name, owner: task.name }, 'task has lost the network that it shared; restart it to rejoin')
  }
}

async function removeTaps(parts: AttachmentParts, task: TaskRecord): Promise<void> {
  parts.plane.queueDrops.look(task, task.endpoints) // while the TAPs exist
  for (const endpoint of task.endpoints) await removeTap(netnsOf(task), endpoint.interface)
}

/** A second name for the namespace of another task, which configures it: see runtime/tasks/guests.ts. */
const GUEST: AttachmentKind = {
  netns: 'shared',
  isVolatile: false,
  attach: async (parts, task) => void restoreFromTaps(parts, task),
  repair: async (parts, task) => void restoreFromTaps(parts, task),
  async detach({ state }, task, cleanUp) {
    await cleanUp()
    deleteNetns(netnsOf(task))
    state.tasks.update(task, { netnsOwner: undefined })
  },
}

/** The same TAPs in the namespace of a container engine or a CNI runtime, which outlives the task. */
const GIVEN: AttachmentKind = {
  netns: 'foreign',
  isVolatile: true,
  ...attachAndRepair({ ...OWN_STEPS, prepare: (parts, task) => ensureGiven(parts, task, restoreFromTaps) }),
  async detach(parts, task, cleanUp) {
    if (leaveGiven(parts, task, restoreFromTaps)) await removeTaps(parts, task)
    await release(parts, task, cleanUp)
  },
  isAbandoned: (parts, task) => isAbandoned(parts, task, restoreFromTaps),
  setMtu: OWN.setMtu,
  setAddress: OWN.setAddress,
}

/** A given namespace with a veth pair to the host, which has the TAP. */
const ROUTED: AttachmentKind = {
  netns: 'foreign',
  isVolatile: false, // a node may have hundreds
  ...attachAndRepair({
    async prepare(parts, task) {
      // The routing rules and the policies must be in place before the veth pair is up.
      await parts.reconciler.settled()
      const error = parts.reconciler.errorOf('routed pods', 4, vethOf(task))
      if (error !== null) throw error
      await parts.policy.protect(task)
      await ensureGiven(parts, task, restoreFromPath)
    },
    open: async ({ plane }, port) => openRouted(port, plane.tapKind),
    configure: ({ state }, port, applied) => configureRouted(state, port, applied),
  }),
  async detach(parts, task, cleanUp) {
    leaveGiven(parts, task, restoreFromPath)
    parts.plane.queueDrops.look(task, task.endpoints) // while the TAP exists
    await removeRouted(task)
    await release(parts, task, cleanUp)
    await parts.reconciler.settled()
  },
  isAbandoned: (parts, task) => isAbandoned(parts, task, restoreFromPath),
  setMtu: ({ state }, port) => updateRouted(state, port),
  setAddress: ({ state }, port) => updateRouted(state, port),
}

/** The host's namespace. It has no name here, so nothing that acts on a task's namespace can reach it. */
const HOST: AttachmentKind = {
  netns: 'host',
  isVolatile: false,
  async attach() {},
  async repair() {},
  detach: (_parts, _task, cleanUp) => cleanUp(),
}

/** An endpoint whose container does not exist yet. runtime/engines/ manages its TAP, and makes it GIVEN on arrival. */
const HANDED_OVER: AttachmentKind = {
  netns: 'none',
  isVolatile: true,
  async attach() {},
  async repair() {},
  detach: release,
}
