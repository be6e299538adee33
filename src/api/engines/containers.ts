// Connects another engine's container to tapmesh networks, as a task without a process in the container's network
// namespace. Engines repeat calls, reorder them, and make them for objects that are gone, so each call checks the
// current state first.
import { statSync } from 'node:fs'
import { ConflictError, NotFoundError, UsageError } from '../../base/errors.ts'
import { requestedAddress } from '../../cluster/networks/dual-stack.ts'
import type { Client, EndpointView, TaskView } from '../client.ts'

/** The label with the engine's ID of the container. */
const CONTAINER_LABEL = 'tapmesh.container'
const NETNS_DIRECTORY = '/run/netns'
const SHORT_ID_DIGITS = 12

export type ContainerPort = Readonly<{
  container: string
  /** Path of the container's network namespace. */
  netns: string
  network: string
  /** The interface's name inside the container: "eth0". */
  interface: string
  address: string | undefined
  address6?: string | undefined
  /** The name by which others resolve it, unless a task already has that name. */
  name: string | undefined
  labels?: Readonly<Record<string, string>>
  /** All its traffic crosses the host. */
  routed?: boolean
}>

export type Connected = Readonly<{ task: TaskView; endpoint: EndpointView }>

export const tasksOfContainers = async (client: Client): Promise<TaskView[]> =>
  (await client.tasks()).filter(({ labels }) => labels[CONTAINER_LABEL] !== undefined)

export const containerOf = ({ labels }: TaskView): string => labels[CONTAINER_LABEL] ?? ''

/** The endpoint's addresses with their prefix lengths. IPv4 is first, which makes it the primary address of a pod. */
export function cidrsOf({ address, address6, prefix, prefix6 }: EndpointView): string[] {
  return [`${address}/${prefix}`, ...address6 === undefined ? [] : [`${address6}/${prefix6}`]]
}

/** Adds the interface to the container, unless it already has it. */
export async function connectContainer(client: Client, port: ContainerPort): Promise<Connected> {
  const { container, interface: device, network } = port
  const address = port.address6 === undefined ? port.address : requestedAddress(await client.network(network), port)
  const netns = inodeOf(port.netns)
  if (netns === undefined) throw new UsageError(`network namespace ${port.netns} not found`)
  const tasks = await client.tasks()
  let task = tasks.find(one => containerOf(one) === container)
  if (task !== undefined && inodeOf(`${NETNS_DIRECTORY}/${task.netns}`) !== netns) {
    await removeContainer(client, task) // left from before the container restarted
    task = undefined
  }
  const there = task?.endpoints.find(one => one.interface === device)
  if (task !== undefined && there !== undefined) {
    const { name } = await client.network(network)
    if (there.network === name && (address ?? there.address) === there.address) return { task, endpoint: there }
    throw new ConflictError(`container ${container} already has interface ${device}: ${there.address} in network `
      + `"${there.network}"`)
  }
  if (task !== undefined && port.routed === true) {
    throw new ConflictError(`container ${container} already has a tapmesh interface, and a routed one must be its only `
      + 'one; remove "mode" from the CNI configurations, or attach one network')
  }
  const wanted = { address, interface: device }
  const made = task !== undefined ? await client.connectTask(network, { ...wanted, task: task.id })
    : await client.runTask({
      name: nameFor(port, new Set(tasks.map(one => one.name))), netns: port.netns, networks: [{ ...wanted, network }],
      hostname: /^[0-9a-f]{64}$/.test(container) ? container.slice(0, SHORT_ID_DIGITS) : undefined,
      labels: { ...port.labels, [CONTAINER_LABEL]: container }, remove: true, routed: port.routed || undefined,
    })
  return { task: made, endpoint: made.endpoints.find(one => one.interface === device)! }
}

/** Removes the interface, and the task together with its last interface. A missing one is not an error. */
export async function disconnectContainer(client: Client, container: string, device: string): Promise<void> {
  const task = (await tasksOfContainers(client)).find(one => containerOf(one) === container)
  if (task === undefined) return
  const endpoint = task.endpoints.find(one => one.interface === device)
  if (task.endpoints.every(one => one === endpoint)) await removeContainer(client, task)
  else if (endpoint !== undefined) await client.disconnectTask(endpoint.network, task.id).catch(ignoreNotFound)
}

export async function removeContainer(client: Client, task: TaskView): Promise<void> {
  await client.removeTask(task.id, true).catch(ignoreNotFound)
}

/** Another call, or the daemon itself, has already removed it. */
function ignoreNotFound(error: unknown): void {
  if (!(error instanceof NotFoundError)) throw error
}

/** @throws NotFoundError if the container lacks this interface, or has it in another namespace */
export async function findPort(client: Client, { container, interface: device, netns }:
Pick<ContainerPort, 'container' | 'interface' | 'netns'>): Promise<Connected> {
  const task = (await tasksOfContainers(client)).find(one => containerOf(one) === container)
  const endpoint = task?.endpoints.find(one => one.interface === device)
  if (task && endpoint && inodeOf(`${NETNS_DIRECTORY}/${task.netns}`) === inodeOf(netns)) return { task, endpoint }
  throw new NotFoundError(`container ${container} has no tapmesh interface ${device} in ${netns}`)
}

/** The container's own name if it is free and valid for a task, otherwise one derived from its ID. */
function nameFor({ container, name }: ContainerPort, taken: ReadonlySet<string>): string | undefined {
  return [name, `container-${container.slice(0, SHORT_ID_DIGITS)}`]
    .find(one => one !== undefined && /^[a-zA-Z0-9][a-zA-Z0-9_.-]{0,62}$/.test(one) && !taken.has(one))
}

function inodeOf(path: string): number | undefined {
  return statSync(path, { throwIfNoEntry: false })?.ino
}
