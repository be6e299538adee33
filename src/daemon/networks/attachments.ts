// Networks that a living task gets or loses. What it is to have is written down first, so that a
// daemon that is killed meanwhile finishes a connect at its next start; a disconnect takes the
// device away first, and is then either done or not begun.
import { ConflictError, LimitError, NotFoundError } from '../../base/errors.ts'
import { macOfAddress, parseIpv4 } from '../../base/text.ts'
import type { Core } from '../core.ts'
import { leadOutside } from '../egress/outside.ts'
import type { WayOut } from '../egress/way-out.ts'
import type { EndpointRecord, NetworkRecord, TaskRecord } from '../storage/state.ts'
import { checkNoDevice, netnsOf, removeEndpoint } from '../tasks/endpoints.ts'
import { writeTaskFiles } from '../tasks/files.ts'
import { WAY_OUT_APART } from '../tasks/plan.ts'
import type { Tasks } from '../tasks/tasks.ts'
import type { Attachment, TaskView } from '../views.ts'
import { routeMulticast } from './multicast.ts'
import type { Networks } from './networks.ts'

const NETWORKS_PER_TASK_MAX = 8

export class Attachments {
  readonly #core: Core
  readonly #networks: Networks
  readonly #tasks: Tasks
  readonly #wayOut: WayOut

  constructor(core: Core, networks: Networks, tasks: Tasks, wayOut: WayOut) {
    this.#core = core
    this.#networks = networks
    this.#tasks = tasks
    this.#wayOut = wayOut
  }

  /** @throws ConflictError for a network that only tasks of services may join */
  checkAttachable(which: string): void {
    checkAttachable(this.#networks, which)
  }

  /** A change: it is called in its turn. */
  async connect(which: string, name: string, wanted: Attachment): Promise<TaskView> {
    const network = this.#networks.find(which)
    this.checkAttachable(network.id)
    const task = this.#livingTask(name)
    if (task.endpoints.some(endpoint => endpoint.network === network.id)) {
      throw new ConflictError(`task "${task.name}" is already connected to network "${network.name}"`,
        { task: task.name, network: network.name })
    }
    if (task.endpoints.length >= NETWORKS_PER_TASK_MAX) {
      throw new LimitError(
        `task "${task.name}" has reached the limit of ${NETWORKS_PER_TASK_MAX} networks`, { task: task.name })
    }
    const device = wanted.interface ?? freeInterface(task)
    if (interfacesOf(task).has(device)) {
      throw new ConflictError(
        `task "${task.name}" already has an interface named "${device}"`, { task: task.name, device })
    }
    if (task.givenNetns !== null) await checkNoDevice(netnsOf(task), [device])
    const endpoint = this.#plan(network, wanted, device)
    task.endpoints.push(endpoint)
    try {
      if (task.wayOut === null && this.#wayOut.isFor([network])) {
        task.wayOut = this.#wayOut.plan(task.id, task.givenNetns === null ? freeInterface(task) : WAY_OUT_APART)
      }
      this.#core.save()
      await this.#tasks.attach(task)
    } catch (error) {
      await this.#letGo(task, endpoint)
      throw error
    }
    this.#core.log.info({ task: task.name, network: network.name, device: endpoint.interface,
      address: endpoint.address }, 'task connected to a network')
    return this.#tasks.view(task.id)
  }

  /** A change: it is called in its turn. */
  async disconnect(which: string, name: string): Promise<TaskView> {
    const network = this.#networks.find(which)
    const task = this.#livingTask(name)
    const endpoint = task.endpoints.find(one => one.network === network.id)
    if (endpoint === undefined) {
      throw new NotFoundError(`task "${task.name}" is not connected to network "${network.name}"`,
        { task: task.name, network: network.name })
    }
    await this.#letGo(task, endpoint)
    await routeMulticast(this.#core, task)
    this.#core.log.info({ task: task.name, network: network.name }, 'task disconnected from a network')
    return this.#tasks.view(task.id)
  }

  #livingTask(name: string): TaskRecord {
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
    if (task.state === 'exited' || task.state === 'failed') {
      throw new ConflictError(`task "${task.name}" has exited and is no longer connected to any network`,
        { task: task.name })
    }
    return task
  }

  #plan(network: NetworkRecord, wanted: Attachment, device: string): EndpointRecord {
    const port = this.#core.nextPort([])
    const { address, lease } = this.#networks.takeAddress(network, wanted)
    return {
      ...port, address, lease, network: network.id, interface: device,
      mac: macOfAddress(parseIpv4(address)),
    }
  }

  async #letGo(task: TaskRecord, endpoint: EndpointRecord): Promise<void> {
    this.#core.queueDrops.end(netnsOf(task), [endpoint])
    await removeEndpoint(netnsOf(task), endpoint)
    task.endpoints = task.endpoints.filter(other => other !== endpoint)
    await this.#endWayOut(task)
    writeTaskFiles(this.#core, task) // its hosts file names its addresses
    this.#core.taps.delete(endpoint.portId)
    this.#networks.releaseAddress(endpoint.network, endpoint.address)
    this.#core.saveSurely()
    writeTaskFiles(this.#core, task)
    this.#core.publish()
  }

  /** With the last network that leads out of the cluster ends the way out. */
  async #endWayOut(task: TaskRecord): Promise<void> {
    const left = this.#core.state.networks.filter(network =>
      task.endpoints.some(endpoint => endpoint.network === network.id))
    if (!leadOutside(left)) await this.#wayOut.detach(task)
  }
}

/** @throws ConflictError for a network that only tasks of services may join */
export function checkAttachable(networks: Networks, which: string): void {
  const network = networks.find(which)
  if (network.attachable && !networks.view(network).ingress) return
  throw new ConflictError(`network "${network.name}" is not manually attachable: only service tasks can connect to it`,
    { network: network.name })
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
