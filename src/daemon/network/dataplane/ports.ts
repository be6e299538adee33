// The local endpoints in the forwarding tables, and their TAPs. A TAP is closed once, after it has left `state.taps`:
// by the packet workers if they were given it, otherwise here.
import { parseIpv4, parseMac } from '../../../base/text.ts'
import type { Watched } from '../../../base/watched-map.ts'
import { permittedRanges } from '../../../cluster/networks/permitted.ts'
import { closeTap, type Tap } from '../../../kernel/device/tap-device.ts'
import type { TableEditor } from '../../../path/fib/editor.ts'
import type { PermitRow } from '../../../path/fib/rows.ts'
import type { GuardRow } from '../../../path/policy/rows.ts'
import type { NodeState } from '../../store/node-state.ts'
import type { NetworkRecord, TaskRecord } from '../../store/state.ts'
import { drain, localEndpoint, watchLocalEndpoints } from '../directory/sources.ts'
import { INGRESS_DEVICE, tapOf } from '../host/names.ts'
import { netnsOf } from '../endpoints/endpoints.ts'
import type { NetworkRows } from './networks.ts'
import type { OpenPort, TapChanges } from '../../../overlay/workers/taps.ts'

type Attached = OpenPort & Readonly<{ network: string }>

const PLACE = ['tap', 'slot', 'network', 'netns', 'device'] as const

export class PortRows {
  readonly #state: NodeState
  readonly #editor: TableEditor
  readonly #networks: NetworkRows
  readonly #guards: Watched<GuardRow>
  /** By port ID. */
  readonly #attached = new Map<number, Attached>()
  readonly #stale = new Set<number>()
  readonly #removed = new Set<Tap>()
  /** The workers that own each TAP. They close it when they stop. */
  readonly #owners = new Map<Tap, object>()

  /** @param guards by task ID; they must be current when update() is called */
  constructor(state: NodeState, editor: TableEditor, networks: NetworkRows, guards: Watched<GuardRow>) {
    this.#state = state
    this.#editor = editor
    this.#networks = networks
    this.#guards = guards
    guards.watch(id => state.tasks.get(id)?.endpoints.forEach(({ portId }) => this.#stale.add(portId)))
    watchLocalEndpoints(state, portId => this.#stale.add(portId))
    networks.placed.watch(id => {
      for (const portId of state.endpointsIn(id).keys()) this.#stale.add(portId)
      for (const one of [state.host, state.exposures.get(id)]) if (one != null) this.#stale.add(one.portId)
    })
    state.taps.watch((_, after, before) => {
      if (before !== undefined) this.#removed.add(before)
      if (after !== undefined) this.#removed.delete(after)
    })
  }

  /** @param areNew `workers` have replaced others */
  update(workers: object, areNew: boolean): TapChanges {
    const changes: TapChanges = { detached: [], closed: [], attached: [] }
    if (areNew) for (const portId of this.#attached.keys()) this.#stale.add(portId)
    const stale = drain(this.#stale).map(portId => [portId, this.#wanted(portId, workers)] as const)
    // Removals come first, because another port may get the slot.
    for (const [portId, wanted] of stale) {
      const held = this.#attached.get(portId)
      if (held === undefined) continue
      if (wanted !== null && PLACE.every(field => held[field] === wanted[field])) continue
      this.#attached.delete(portId)
      this.#editor.setPort(held.slot, null)
      this.#networks.countPort(held.network, -1)
      changes.detached.push(held.slot)
    }
    for (const [portId, wanted] of stale) {
      if (wanted === null) continue
      this.#write(portId)
      if (this.#attached.has(portId)) continue
      this.#attached.set(portId, wanted)
      this.#owners.set(wanted.tap, workers)
      const { network, ...port } = wanted
      this.#networks.countPort(network, 1)
      changes.attached.push(port)
    }
    for (const tap of drain(this.#removed)) {
      if (!this.#owners.has(tap)) closeTap(tap)
      else if (this.#owners.get(tap) === workers) changes.closed.push(tap)
      this.#owners.delete(tap)
    }
    return changes
  }

  #wanted(portId: number, workers: object): Attached | null {
    const tap = this.#state.taps.get(portId)
    const { endpoint, task } = localEndpoint(this.#state, portId) ?? {}
    if (tap === undefined || endpoint === undefined || (this.#owners.get(tap) ?? workers) !== workers) return null
    if (!this.#networks.placed.has(endpoint.network)) return null
    // A device for a container engine waits in the host's namespace, and that of a routed task stays there.
    const netns = task === undefined || task.handedOver !== undefined || task.routed === true ? null : netnsOf(task)
    const device = task?.routed === true ? tapOf(task)
      : task?.handedOver?.device ?? endpoint.interface ?? INGRESS_DEVICE
    return { portId, slot: endpoint.slot, network: endpoint.network, tap, netns, device }
  }

  #write(id: number): void {
    const { endpoint: { address, mac, network, slot }, exposure, task } = localEndpoint(this.#state, id)!
    const { index, isIngress } = this.#networks.placed.get(network)!
    const [macHigh, macLow] = parseMac(mac)
    this.#editor.setPort(slot, { id, slot, network: index, macHigh, macLow, address: parseIpv4(address),
      promiscuous: task?.promiscuous ?? false, guard: task && this.#guards.get(task.id),
      permit: task === undefined || isIngress ? undefined : permitOf(task, this.#state.networks.get(network)!),
      ...(task ?? exposure) === undefined ? { role: 'host' } : isIngress && { role: 'published' } })
  }
}

/** As in Docker, a bridge network does not filter sources. A promiscuous port has its own rules. */
function permitOf({ permittedAddresses = [], promiscuous }: TaskRecord, network: NetworkRecord): PermitRow | undefined {
  const isUnfiltered = network.bridge !== undefined && !promiscuous
  if (!isUnfiltered && permittedAddresses.length === 0) return undefined
  return { listed: permittedRanges(permittedAddresses, network), isUnfiltered }
}
