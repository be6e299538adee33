// Networks that a living task gets or loses. What it is to have is written down first, so that a
// daemon that is killed meanwhile finishes a connect at its next start; a disconnect takes the
// device away first, and is then either done or not begun.
import { ConflictError, LimitError, NotFoundError, UsageError } from '../../../base/errors.ts'
import { macOf, parseAddress, parsePrefix } from '../../../base/ip.ts'
import { namesOf } from '../../../cluster/dns/endpoint-names.ts'
import { requestedAddress } from '../../../cluster/networks/dual-stack.ts'
import { NETWORKS_PER_TASK_MAX } from '../../../cluster/services/spec/limits.ts'
import { checkNoDevice } from '../../../overlay/interfaces.ts'
import { Applied } from '../../network/endpoints/applied.ts'
import { leadOutside } from '../../network/endpoints/outside.ts'
import type { ContainerPorts } from '../../network/egress/container-ports.ts'
import type { Egress } from '../../network/egress/egress.ts'
import type { Needs } from '../../network/parts.ts'
import { builtInNetworkOf } from '../../store/container-record.ts'
import type { EndpointRecord, NetworkRecord, PlugRecord, TaskRecord } from '../../store/state.ts'
import { netnsOf, removeEndpoint } from '../../network/endpoints/endpoints.ts'
import { hasEnded, type TaskPatch } from '../../store/task-phase.ts'
import { writeTaskFiles } from './files.ts'
import { WAY_OUT_APART } from './plan.ts'
import type { Tasks } from './tasks.ts'
import type { Attachment } from '../../network/networks/views.ts'
import type { TaskView } from './views.ts'
import type { Networks } from '../../network/networks/networks.ts'

type Parts = Needs<'config' | 'log' | 'state' | 'plane'> & Readonly<{ ports: ContainerPorts }>

export class Attachments {
  readonly #parts: Parts
  readonly #networks: Networks
  readonly #tasks: Tasks
  readonly #egress: Egress

  constructor(parts: Parts, networks: Networks, tasks: Tasks, egress: Egress) {
    this.#parts = parts
    this.#networks = networks
    this.#tasks = tasks
    this.#egress = egress
    parts.state.endpoints.watch((_, after, before) => {
      if (after === undefined || before === undefined) return
      const fields = ['address', 'noIpv6'] as const
      if (fields.some(field => after.endpoint[field] !== before.endpoint[field])) this.#renumbered(after.task)
    })
  }

  /** @throws ConflictError for a network that only tasks of services may join */
  checkAttachable(which: string): void {
    checkAttachable(this.#networks, which)
  }

  /**
   * A change. A stopped container gets its address when it starts. As in Docker, connecting it again replaces its
   * settings.
   * @returns null if the task runs
   */
  connectStopped(name: string, asked: Attachment): TaskView | null {
    const task = this.#changeableTask(name)
    const network = this.#networks.find(asked.network)
    this.checkAttachable(network.id)
    if (!hasEnded(task) || !networksOf(task).includes(network.id)) checkRoom(task, network)
    if (!hasEnded(task)) return null
    const address = requestedAddress(network, asked)
    if (address !== undefined && !parsePrefix(network.subnet).hasHost(parseAddress(address))) {
      throw new UsageError(`address ${address} is not a host address in subnet ${network.subnet}; choose another`)
    }
    this.#parts.state.tasks.commit(task, withNetwork(task, asked))
    return this.#tasks.view(task.id)
  }

  /** A change: it is called in its turn. @param wanted `asked` with its lease */
  async connect(name: string, asked: Attachment, wanted: Attachment): Promise<TaskView> {
    const stopped = this.connectStopped(name, asked)
    if (stopped !== null) return stopped
    const network = this.#networks.find(asked.network)
    const task = this.#tasks.find(name)
    const device = wanted.interface ?? freeInterface(task)
    if (interfacesOf(task).has(device)) {
      throw new ConflictError(
        `task "${task.name}" already has an interface named "${device}"`, { task: task.name, device })
    }
    if (task.givenNetns !== null) await checkNoDevice(netnsOf(task), [device])
    const endpoint = this.#plan(network, wanted, device)
    const endpoints = [...task.endpoints, endpoint]
    let plug: PlugRecord | null = null
    try {
      if (task.wayOut === null && this.#egress.isFor([network])) {
        plug = task.givenNetns !== null ? this.#egress.allocate(task.id, WAY_OUT_APART)
          : this.#egress.sharedAmong([network]) !== undefined ? this.#egress.share(task.id, endpoint)
          : this.#egress.allocate(task.id, freeInterface({ ...task, endpoints }))
      }
      // A container that started without egress has published nothing yet.
      const boundPorts = task.boundPorts ?? this.#parts.ports.bind(task, plug === null ? [] : task.container?.ports ?? [])
      this.#parts.state.tasks.commit(task, { endpoints, wayOut: task.wayOut ?? plug, boundPorts, ...withNetwork(task, asked) })
      await this.#tasks.attach(task)
    } catch (error) {
      if (task.wayOut === null) this.#egress.release(plug)
      if (task.boundPorts === undefined) this.#parts.ports.release(task.id)
      await this.#letGo(task, endpoint)
      throw error
    }
    this.#parts.log.info({ task: task.name, network: network.name, device: endpoint.interface,
      address: endpoint.address }, 'task connected to a network')
    return this.#tasks.view(task.id)
  }

  /** A change: it is called in its turn. */
  async disconnect(which: string, name: string): Promise<TaskView> {
    const task = this.#changeableTask(name)
    // The network of a stopped container may have been removed.
    const network = hasEnded(task) && networksOf(task).includes(which) ? { id: which, name: which }
      : this.#networks.find(which)
    if (hasEnded(task) && networksOf(task).includes(network.id)) {
      this.#parts.state.tasks.commit(task, withoutNetwork(task, network.id))
      return this.#tasks.view(task.id)
    }
    const endpoint = task.endpoints.find(one => one.network === network.id)
    if (endpoint === undefined) {
      throw new NotFoundError(`task "${task.name}" is not connected to network "${network.name}"`,
        { task: task.name, network: network.name })
    }
    await this.#letGo(task, endpoint)
    await this.#tasks.attach(task) // its routes and its egress depend on its networks
    this.#parts.log.info({ task: task.name, network: network.name }, 'task disconnected from a network')
    return this.#tasks.view(task.id)
  }

  /** Its hosts file names its addresses. */
  #renumbered(task: TaskRecord): void {
    try {
      this.#tasks.writeFiles(task)
    } catch (err) {
      this.#parts.log.warn({ task: task.name, err }, 'failed to update the hosts file of a task; will retry')
    }
  }

  #changeableTask(name: string): TaskRecord {
    const task = this.#tasks.find(name)
    if (task.service !== null) {
      throw new ConflictError(`task "${task.name}" belongs to a service; `
        + 'run `tapmesh service update` with --network-add or --network-rm instead',
      { task: task.name })
    }
    if (task.handedOver !== undefined) {
      throw new ConflictError(
        `the container of task "${task.name}" has not started yet; try again`, { task: task.name })
    }
    if (task.networkContainer !== undefined) {
      throw new ConflictError(`task "${task.name}" shares the network namespace of another container, so it cannot be `
        + "connected to any other network; change that container's networks instead", { task: task.name })
    }
    if (task.hostNetwork === true) {
      throw new ConflictError(`task "${task.name}" is on the host network, which cannot be combined with other `
        + 'networks; to reach one from this node, run `tapmesh network expose NETWORK`', { task: task.name })
    }
    if (task.routed === true) {
      throw new ConflictError(`task "${task.name}" is in routed mode, which supports exactly one tapmesh interface; `
        + 'to change its networks, recreate the container without routed mode', { task: task.name })
    }
    if (hasEnded(task) && task.container === undefined) {
      throw new ConflictError(`task "${task.name}" has exited and is no longer connected to any network`,
        { task: task.name })
    }
    return task
  }

  #plan(network: NetworkRecord, wanted: Attachment, device: string): EndpointRecord {
    const port = this.#parts.state.nextPort()
    const { address, lease } = this.#networks.takeAddress(network, wanted)
    return {
      ...port, address, lease, network: network.id, interface: device,
      mac: macOf(address), ...namesOf(wanted),
    }
  }

  async #letGo(task: TaskRecord, endpoint: EndpointRecord): Promise<void> {
    this.#parts.plane.queueDrops.end(task, [endpoint])
    const carriesEgress = task.wayOut?.bridge === endpoint.network
    await (carriesEgress ? this.#egress.leaveBridge(task) : removeEndpoint(netnsOf(task), endpoint))
    const others = (): EndpointRecord[] => task.endpoints.filter(one => one.portId !== endpoint.portId)
    // Egress goes first: a daemon that is killed here must not leave it to a task with only internal networks.
    const left = others().flatMap(({ network }) => this.#parts.state.networks.get(network) ?? [])
    const keepsEgress = leadOutside(left) || isOnDefaultBridge(task)
    if (!keepsEgress && !carriesEgress) await this.#egress.disconnect(task)
    const wayOut = !carriesEgress ? task.wayOut : keepsEgress ? await this.#nextPlug(task, left) : null
    this.#parts.state.tasks.update(task, { endpoints: others(), wayOut, ...withoutNetwork(task, endpoint.network) }, true)
    this.#parts.state.taps.delete(endpoint.portId)
    this.#networks.releaseAddress(endpoint.network, endpoint.address)
    writeTaskFiles(this.#parts, task) // its hosts file names its addresses
  }

  /** For a task that leaves the bridge network of its egress. Another interface is replaced only if it is unchanged. */
  async #nextPlug(task: TaskRecord, left: readonly NetworkRecord[]): Promise<PlugRecord> {
    const { plane, state } = this.#parts
    const bridge = new Applied(state.tasks, task).isSelfManaged ? undefined : this.#egress.sharedAmong(left)
    const next = task.endpoints.find(({ network }) => network === bridge?.id)
    if (next === undefined) return this.#egress.allocate(task.id, task.wayOut!.interface)
    plane.queueDrops.end(task, [next])
    await removeEndpoint(netnsOf(task), next)
    state.taps.delete(next.portId)
    return this.#egress.share(task.id, next)
  }
}

/** @throws ConflictError for a network that only tasks of services may join */
export function checkAttachable(networks: Networks, which: string): void {
  const network = networks.find(which)
  if (network.attachable && !networks.view(network).ingress) return
  const next = networks.view(network).ingress ? 'choose another network'
    : 'recreate it with --attachable, or with "attachable: true" in the stack file'
  throw new ConflictError(`network "${network.name}" is not manually attachable: only service tasks can connect to it; ${next}`,
    { network: network.name })
}

/** The IDs of the networks that a task has, or gets at its next start. */
function networksOf(task: TaskRecord): string[] {
  return (task.container?.networks ?? task.endpoints).map(({ network }) => network)
}

function checkRoom(task: TaskRecord, network: NetworkRecord): void {
  const networks = networksOf(task)
  if (networks.includes(network.id)) {
    throw new ConflictError(`task "${task.name}" is already connected to network "${network.name}"`,
      { task: task.name, network: network.name })
  }
  if (networks.length < NETWORKS_PER_TASK_MAX) return
  throw new LimitError(
    `task "${task.name}" has reached the limit of ${NETWORKS_PER_TASK_MAX} networks`, { task: task.name })
}

/** Such a container has its egress interface in its own right, and not through a network. */
function isOnDefaultBridge({ container }: TaskRecord): boolean {
  return container?.isIsolated === false && builtInNetworkOf(container) === 'bridge'
}

function withNetwork({ container }: TaskRecord, asked: Attachment): TaskPatch {
  if (container === undefined) return {}
  const { networks } = container
  const at = networks.findIndex(({ network }) => network === asked.network)
  const last = networks[at]?.last
  const entry = { ...asked, aliases: asked.aliases ?? [], ...last && { last } }
  return { container: { ...container, networks: at < 0 ? [...networks, entry] : networks.with(at, entry) } }
}

function withoutNetwork(task: TaskRecord, id: string): TaskPatch {
  if (task.container === undefined) return {}
  const networks = task.container.networks.filter(({ network }) => network !== id)
  return { container: { ...task.container, networks, isIsolated: !isOnDefaultBridge(task) } }
}

/** The first of eth0, eth1, … that the task does not have. */
function freeInterface(task: TaskRecord): string {
  const used = interfacesOf(task)
  let n = 0
  while (used.has(`eth${n}`)) n++
  return `eth${n}`
}

function interfacesOf({ endpoints, wayOut }: TaskRecord): ReadonlySet<string> {
  return new Set([...endpoints, ...wayOut === null ? [] : [wayOut]].map(one => one.interface))
}
