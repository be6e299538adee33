// Endpoints for container engines that call a driver for each step, as Docker does: to get an address and a device, and
// to release both. The engine creates the container's namespace only after it has the device, and does not report
// where. So the endpoint is first "handed over": it is a task without a namespace, whose device waits in the host's.
// When the engine has moved and configured the device, the namespace around it becomes the task's, like one given with
// `netns`.
//
// Each step may be repeated, or refer to something that is gone. Steps that were missed while the daemon was down are
// detected afterwards.
import { closeSync, fstatSync } from 'node:fs'
import { ConflictError, NotFoundError } from '../../../base/errors.ts'
import { HOSTNAME_DIGITS } from '../../../base/ids.ts'
import type { Loop } from '../../../base/loop.ts'
import { openNetnsOfTap } from '../../../kernel/device/tap-device.ts'
import { listNetns } from '../../../kernel/namespace/netns.ts'
import { deleteLink } from '../../../kernel/netlink/link.ts'
import type { Egress } from '../../network/egress/egress.ts'
import type { AddressClient } from '../../network/leases/client.ts'
import type { Needs } from '../../network/parts.ts'
import { firstState } from '../../store/task-phase.ts'
import { checkAttachable } from '../tasks/attachments.ts'
import type { Networks } from '../../network/networks/networks.ts'
import type { TaskEndpoint } from '../../store/node-state.ts'
import type { EndpointRecord, NetworkRecord, TaskRecord } from '../../store/state.ts'
import { netnsOf } from '../../network/endpoints/endpoints.ts'
import { adoptNetns, isHostNetns } from '../../network/attachment/netns.ts'
import { planTask } from '../tasks/plan.ts'
import type { Tasks } from '../tasks/tasks.ts'
import type { Attachment } from '../../network/networks/views.ts'
import type { TaskSpec } from '../tasks/views.ts'
import { containerIn, deviceOf, findNetnsOf, openWaiting, reopenWaiting, tapIn, waitingDevices } from './devices.ts'

/**
 * The poll interval for devices that an engine is about to move. It is short, because DNS must work when the container
 * starts.
 */
const WATCH_MS = 10
/** An engine that has not continued after this time is assumed to have died. */
export const HANDOVER_MS_MAX = 300_000
const NAME_DIGITS = 12
/** The label with the engine's ID of the container, as for other engines. */
const CONTAINER_LABEL = 'tapmesh.container'

type HandedOver = NonNullable<TaskRecord['handedOver']>

export type EngineEndpointsParts = Needs<'log' | 'clock' | 'loops' | 'state' | 'plane' | 'host' | 'changes' | 'modules'> & Readonly<{
  networks: Networks
  tasks: Tasks
  egress: Egress
  addresses: AddressClient
}>

/** What the engine needs to know of a device that it is given. */
export type HandedDevice = Readonly<{ device: string; isInternal: boolean }>

export class EngineEndpoints {
  readonly #parts: EngineEndpointsParts
  readonly #watching: Loop
  /** The IDs of the tasks for which a check of the device is queued. */
  readonly #looking = new Set<string>()

  constructor(parts: EngineEndpointsParts) {
    this.#parts = parts
    this.#watching = parts.loops.add({ what: 'find the devices of new containers', everyMs: WATCH_MS },
      () => this.#lookAtWaiting())
  }

  stop(): void {
    this.#watching.stop()
  }

  /**
   * Holds the requested address of the network, or else the next free one.
   * @param isReserved no container is to get it
   * @throws ConflictError with the reason if it cannot be allocated
   */
  async hold(network: string, address: string | undefined, isReserved: boolean): Promise<string> {
    const { addresses, changes, networks, tasks } = this.#parts
    checkAttachable(networks, network)
    return addresses.with([{ network, address }], ([given]) => changes.run(async () => {
      await tasks.makeRoom()
      checkAttachable(networks, network) // it may have been replaced meanwhile
      return this.#hold(given!, isReserved)
    }))
  }

  /**
   * Assigns the engine's endpoint ID to an address from hold().
   * @returns its MAC
   */
  async claim(engineId: string, address: string): Promise<string> {
    return this.#parts.changes.run(() => {
      const known = this.#find(engineId)
      if (known?.endpoint.address === address) return known.endpoint.mac
      const held = this.#parts.state.tasks.list().find(({ endpoints: [one], handedOver }) =>
        handedOver !== undefined && one?.address === address && one.engineId === undefined)
      const endpoint = held?.endpoints[0]
      if (known !== undefined || held?.handedOver === undefined || endpoint === undefined) {
        throw new ConflictError(`address ${address} was not allocated to this container by tapmesh`, { address })
      }
      this.#parts.state.tasks.commit(held,
        { handedOver: { ...held.handedOver, isReserved: false }, endpoints: [{ ...endpoint, engineId }] })
      return endpoint.mac
    })
  }

  /**
   * Creates the device for the engine to take.
   * @param sandbox the engine's future path of the container's namespace, which identifies the container
   * @param name of the container
   */
  async handOver(engineId: string, sandbox: string, name: string | undefined): Promise<HandedDevice> {
    return this.#parts.changes.run(async () => {
      const { plane, state } = this.#parts
      const found = this.#find(engineId)
      if (found === undefined) throw new NotFoundError(`endpoint ${engineId} not found`, { engineId })
      const { endpoint, task } = found
      if (task.handedOver === undefined) {
        throw new ConflictError(`endpoint ${engineId} is already attached to container "${task.name}"`, { engineId })
      }
      const device = deviceOf(engineId)
      state.tasks.commit(task,
        { name: this.#nameFor(task, name, engineId), handedOver: { ...task.handedOver, device, sandbox } })
      const network = this.#networkOf(endpoint)
      if (!state.taps.has(endpoint.portId)) {
        state.taps.set(endpoint.portId, await openWaiting(this.#parts.host, device,
          { mac: endpoint.mac, mtu: network.mtu }, plane.tapKind))
      }
      this.#watching.start()
      return { device, isInternal: network.internal }
    })
  }

  /** Disconnects the container. The device stays until remove(), because the engine moves it back. */
  async leave(engineId: string): Promise<void> {
    await this.#parts.changes.run(async () => {
      const found = this.#find(engineId)
      if (found !== undefined) await this.#letGo(found.task, found.endpoint)
    })
  }

  async remove(engineId: string): Promise<void> {
    await this.leave(engineId)
    await deleteLink(this.#parts.host, deviceOf(engineId))
  }

  /**
   * Frees an address that no container has. An unallocated address is not an error. If it has a device by now, it
   * belongs to another container than the engine means, because that one would have left first.
   */
  async release(network: string, address: string): Promise<void> {
    const { changes, networks, state } = this.#parts
    await changes.run(async () => {
      const { id } = networks.find(network)
      const found = [...state.endpointsIn(id).values()].find(({ endpoint }) => endpoint.address === address)
      if (found?.task.handedOver?.device === null) await this.#letGo(found.task, found.endpoint)
    })
  }

  /**
   * Must run as a change. Removes devices in the host's namespace that no endpoint waits for: their containers have
   * left, and the engine did not report it, or the daemon was down.
   */
  async sweep(): Promise<void> {
    const { host, log, state } = this.#parts
    for (const device of await waitingDevices(host)) {
      const found = [...state.endpoints.values()]
        .find(({ endpoint: { engineId } }) => engineId !== undefined && deviceOf(engineId) === device)
      if (found?.task.handedOver !== undefined) continue
      if (found !== undefined) await this.#letGo(found.task, found.endpoint)
      await deleteLink(host, device)
      log.info({ device, task: found?.task.name }, 'removed stale container interface')
    }
  }

  /**
   * Must run as a change. Checks what has become of a task that was handed over.
   * @returns whether it still has no namespace, or is gone
   */
  async look(task: TaskRecord): Promise<boolean> {
    const { clock, log, state } = this.#parts
    const { handedOver } = task
    if (handedOver === undefined) return false
    const isLate = clock.wallMs() - Date.parse(task.createdAt) > HANDOVER_MS_MAX
    const [endpoint] = task.endpoints
    if (endpoint !== undefined && handedOver.device !== null) {
      const fd = await this.#netnsAround(endpoint, handedOver.device)
      try {
        if (typeof fd === 'number' && await this.#arrive(task, endpoint, handedOver, fd)) return !state.tasks.has(task)
        if (fd !== 'none' && !isLate) return true
      } finally {
        if (typeof fd === 'number') closeSync(fd)
      }
    } else if (!isLate || handedOver.isReserved) return true
    log.warn({ task: task.name, address: endpoint?.address }, 'container never started; removing its endpoint')
    if (endpoint === undefined) await this.#parts.tasks.discard(task)
    else await this.#letGo(task, endpoint)
    return true
  }

  #hold(given: Attachment, isReserved: boolean): string {
    const { clock, egress, networks, state, tasks } = this.#parts
    const task = planTask(this.#parts, networks, egress, specOf(given), clock.wallMs())
    const [{ address }] = task.endpoints as [EndpointRecord]
    const name = `address-${address}` // until the container's name is known
    tasks.add({ ...task, name: state.tasks.named(name) === undefined ? name : task.name, ...firstState('address'),
      handedOver: { device: null, sandbox: null, isReserved } })
    return address
  }

  #find(engineId: string): TaskEndpoint | undefined {
    return [...this.#parts.state.endpoints.values()].find(({ endpoint }) => endpoint.engineId === engineId)
  }

  /** The network as the task will use it, with the MTU that fits the paths. */
  #networkOf({ network }: EndpointRecord): NetworkRecord {
    const { networks, plane } = this.#parts
    return plane.inUse(networks.find(network))
  }

  /**
   * The container's own name, if it is free and valid for a task. A container's second network later joins the first
   * task.
   */
  #nameFor(task: TaskRecord, name: string | undefined, engineId: string): string {
    const isFree = (one: string) => (this.#parts.state.tasks.named(one) ?? task) === task
    const namespaces = new Set(listNetns())
    return [name, `container-${engineId.slice(0, NAME_DIGITS)}`].find(one => one !== undefined
      && /^[a-zA-Z0-9][a-zA-Z0-9_.-]{0,62}$/.test(one) && isFree(one) && !namespaces.has(netnsOf({ name: one })))
      ?? task.name
  }

  /** Polls until no device is waiting any more. Overdue ones are left to the reconciler. */
  #lookAtWaiting(): void {
    const waiting = this.#parts.state.tasks.list().filter(({ handedOver }) => typeof handedOver?.device === 'string')
    if (waiting.length === 0) this.#watching.stopInterval()
    for (const task of waiting) if (!this.#looking.has(task.id) && this.#isMoved(task)) this.#lookSoon(task)
  }

  #isMoved({ endpoints }: TaskRecord): boolean {
    const fd = this.#netnsOfHeld(endpoints[0])
    if (fd === null) return false
    const { ino } = fstatSync(fd)
    closeSync(fd)
    return !isHostNetns(ino)
  }

  #lookSoon(task: TaskRecord): void {
    const { changes, log, state } = this.#parts
    this.#looking.add(task.id)
    changes.run(async () => state.tasks.has(task) && this.look(task))
      .catch(err => log.warn({ task: task.name, err }, 'failed to connect container; retrying'))
      .finally(() => this.#looking.delete(task.id))
  }

  #netnsOfHeld(endpoint: EndpointRecord | undefined): number | null {
    const queue = this.#parts.state.taps.get(endpoint?.portId ?? -1)?.fds[0]
    return queue === undefined ? null : openNetnsOfTap(queue)
  }

  /**
   * The namespace into which the engine has moved the device.
   * @returns a descriptor that the caller closes; "host": it still waits; "none": there is no such device
   */
  async #netnsAround(endpoint: EndpointRecord, device: string): Promise<number | 'host' | 'none'> {
    const { host, plane, state } = this.#parts
    const held = this.#netnsOfHeld(endpoint)
    if (held !== null) {
      if (!isHostNetns(fstatSync(held).ino)) return held
      closeSync(held)
      return 'host'
    }
    // No process has had the device open since the previous daemon.
    const { mtu } = this.#networkOf(endpoint)
    const tap = await reopenWaiting(host, device, { mac: endpoint.mac, mtu }, plane.tapKind)
    if (tap === null) return await findNetnsOf(endpoint.mac) ?? 'none'
    state.taps.set(endpoint.portId, tap)
    this.#watching.start()
    return 'host'
  }

  /**
   * Gives the namespace to the task or, if the container already has a task, moves the endpoint to that one.
   * @returns false if the engine is still configuring the device, and would fail on addresses that it did not set
   */
  async #arrive(task: TaskRecord, endpoint: EndpointRecord, { device, sandbox }: HandedOver, fd: number): Promise<boolean> {
    const { log, state, tasks } = this.#parts
    const link = await tapIn(fd, endpoint.mac)
    if (link === null || link.name === device || !link.up) return false
    const { ino } = fstatSync(fd)
    const other = state.tasks.list().find(one => one.givenNetns?.inode === ino && one.endpoints.length > 0)
    const arrived = { ...endpoint, interface: link.name }
    if (other === undefined) {
      const givenNetns = adoptNetns(task, fd, sandbox ?? '')
      const container = containerIn(fd)
      state.tasks.update(task, { givenNetns, handedOver: undefined, endpoints: [arrived],
        ...container !== undefined
          && { hostname: container.slice(0, HOSTNAME_DIGITS), labels: { [CONTAINER_LABEL]: container } } })
    } else {
      state.tasks.delete(task) // first, because a port belongs to one task
      state.tasks.update(other, { endpoints: [...other.endpoints, arrived] })
    }
    const { id, name } = other ?? task
    log.info({ task: name, id, device: link.name, address: endpoint.address }, 'container connected')
    await tasks.attach(other ?? task)
    return true
  }

  /** Removes the endpoint, and the task with its last one. The engine moves the device back itself. */
  async #letGo(task: TaskRecord, endpoint: EndpointRecord): Promise<void> {
    const { log, networks, plane, state, tasks } = this.#parts
    plane.queueDrops.end(task, [endpoint])
    state.tasks.update(task, { endpoints: task.endpoints.filter(one => one.portId !== endpoint.portId) })
    state.taps.delete(endpoint.portId)
    networks.releaseAddress(endpoint.network, endpoint.address)
    if (task.endpoints.length === 0) await tasks.discard(task)
    log.info({ task: task.name, address: endpoint.address }, 'container disconnected')
  }
}

const specOf = (given: Attachment): TaskSpec => ({
  networks: [given], isHandedOver: true, command: [], env: [], stopGraceMs: 0, labels: {}, runtime: 'process', tty: false,
  stdin: 'none', awaitsClient: false, promiscuous: false, remove: true,
})
