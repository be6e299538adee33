// Translates the endpoints of this node's tasks, and those of the host, into the overlay's Port values. Every TAP of
// `state.taps` is passed on, and the overlay closes it after it has left that map.
import { drain, type Watched } from '../../../base/watched-map.ts'
import { permittedRanges } from '../../../cluster/networks/permitted.ts'
import type { Forwarding } from '../../../overlay/forwarding/forwarding.ts'
import type { Port } from '../../../overlay/forwarding/values.ts'
import type { PermitRow } from '../../../path/fib/rows.ts'
import type { GuardRow } from '../../../path/policy/rows.ts'
import type { NodeState } from '../../store/node-state.ts'
import type { NetworkRecord, TaskRecord } from '../../store/state.ts'
import { hasTapOnHost } from '../../store/task-record.ts'
import { localEndpoint, watchLocalEndpoints } from '../directory/sources.ts'
import { netnsOf } from '../endpoints/endpoints.ts'
import { INGRESS_DEVICE, tapOf } from '../host/names.ts'

export class PortValues {
  readonly #state: NodeState
  readonly #forwarding: Forwarding
  readonly #guards: Watched<GuardRow>
  readonly #stale = new Set<number>()

  /** @param guards by task ID; they must be current when update() is called */
  constructor(state: NodeState, forwarding: Forwarding, guards: Watched<GuardRow>) {
    this.#state = state
    this.#forwarding = forwarding
    this.#guards = guards
    guards.watch(id => state.tasks.get(id)?.endpoints.forEach(({ portId }) => this.#stale.add(portId)))
    watchLocalEndpoints(state, portId => this.#stale.add(portId))
    forwarding.placedNetworks.watch(id => {
      for (const portId of state.endpointsIn(id).keys()) this.#stale.add(portId)
      for (const one of [state.host, state.exposures.get(id)]) if (one != null) this.#stale.add(one.portId)
    })
    state.taps.watch((portId, tap) => forwarding.taps.put(portId, tap))
  }

  update(): void {
    for (const portId of drain(this.#stale)) this.#forwarding.ports.put(portId, this.#portOf(portId))
  }

  #portOf(portId: number): Port | undefined {
    const { endpoint, exposure, task } = localEndpoint(this.#state, portId) ?? {}
    if (endpoint === undefined || !this.#state.taps.has(portId)) return undefined
    const { address, mac, network, slot } = endpoint
    const placed = this.#forwarding.placedNetworks.get(network)
    if (placed === undefined) return undefined
    const port = { network, slot, mac, address, netns: null, device: endpoint.interface ?? INGRESS_DEVICE }
    const role = placed.isIngress ? 'published' : undefined
    if (task === undefined) return { ...port, role: exposure === undefined ? 'host' : role }
    return { ...port, ...deviceOf(task, network, port.device), role, promiscuous: task.promiscuous,
      guard: this.#guards.get(task.id),
      permit: placed.isIngress ? undefined : permitOf(task, this.#state.networks.get(network)!) }
  }
}

/** Some TAPs stay in the host's namespace, and one for a container engine waits there. */
function deviceOf(task: TaskRecord, network: string, name: string): Pick<Port, 'netns' | 'device'> {
  if (hasTapOnHost(task, { network })) return { netns: null, device: tapOf(task) }
  if (task.handedOver !== undefined) return { netns: null, device: task.handedOver.device ?? name }
  return { netns: netnsOf(task), device: name }
}

/** As in Docker, a bridge network does not filter sources. A promiscuous port has its own rules. */
function permitOf({ permittedAddresses = [], promiscuous }: TaskRecord, network: NetworkRecord): PermitRow | undefined {
  const isUnfiltered = network.bridge !== undefined && !promiscuous
  if (!isUnfiltered && permittedAddresses.length === 0) return undefined
  return { listed: permittedRanges(permittedAddresses, network), isUnfiltered }
}
