// The local endpoints in the forwarding tables, and their TAPs. A TAP is closed once, after it has left `state.taps`:
// by the packet workers if they were given it, otherwise here.
import { linkLocalWords, parseIpv4, parseMac } from '../../../base/text.ts'
import { closeTap, type Tap } from '../../../kernel/device/tap-device.ts'
import type { TableEditor } from '../../../path/fib/editor.ts'
import type { NodeState } from '../../store/node-state.ts'
import { drain, localEndpoint, watchLocalEndpoints } from '../directory/sources.ts'
import type { NetworkRows } from './networks.ts'

/** What the packet workers do with TAPs, in this order. */
export type TapChanges = Readonly<{
  /** Slots. */
  detached: number[]
  closed: Tap[]
  attached: Readonly<{ slot: number; portId: number; tap: Tap }>[]
}>

type Attached = Readonly<{ slot: number; network: string; tap: Tap }>

export class PortRows {
  readonly #state: NodeState
  readonly #editor: TableEditor
  readonly #networks: NetworkRows
  /** By port ID. */
  readonly #attached = new Map<number, Attached>()
  readonly #stale = new Set<number>()
  readonly #removed = new Set<Tap>()
  /** The workers that own each TAP. They close it when they stop. */
  readonly #owners = new Map<Tap, object>()

  constructor(state: NodeState, editor: TableEditor, networks: NetworkRows) {
    this.#state = state
    this.#editor = editor
    this.#networks = networks
    watchLocalEndpoints(state, portId => this.#stale.add(portId))
    networks.placed.watch(id => {
      for (const portId of state.endpointsIn(id).keys()) this.#stale.add(portId)
      if (state.host !== null) this.#stale.add(state.host.portId)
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
      if (held.tap === wanted?.tap && held.slot === wanted.slot && held.network === wanted.network) continue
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
      this.#networks.countPort(wanted.network, 1)
      changes.attached.push({ portId, slot: wanted.slot, tap: wanted.tap })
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
    const { endpoint } = localEndpoint(this.#state, portId) ?? {}
    if (tap === undefined || endpoint === undefined || (this.#owners.get(tap) ?? workers) !== workers) return null
    return this.#networks.placed.has(endpoint.network) ? { slot: endpoint.slot, network: endpoint.network, tap } : null
  }

  #write(id: number): void {
    const { endpoint: { address, mac, network, slot }, task } = localEndpoint(this.#state, id)!
    const { index, isIngress } = this.#networks.placed.get(network)!
    const [macHigh, macLow] = parseMac(mac)
    this.#editor.setPort(slot, { id, slot, network: index, macHigh, macLow, address: parseIpv4(address),
      linkLocal: linkLocalWords(mac), promiscuous: task?.promiscuous ?? false,
      ...task === undefined ? { role: 'host' } : isIngress && { role: 'published' } })
  }
}
