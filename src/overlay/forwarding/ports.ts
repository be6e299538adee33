// Writes ports into the forwarding tables, and decides what the packet workers do with their TAP devices. A port is
// attached while it has a TAP and its network exists.
//
// A TAP is closed exactly once. Until workers have been given it, it is closed here when it leaves `taps`. From then on
// only those workers may close it, because they may be reading from it: they do so when an update instructs them to, or
// when they stop. So a TAP of stopped workers is never attached again; their successors need a new one.
import { parseIpv4, parseMac } from '../../base/text.ts'
import { drain, type WatchedMap } from '../../base/watched-map.ts'
import { closeTap, type Tap } from '../../kernel/device/tap-device.ts'
import type { TableEditor } from '../../path/fib/editor.ts'
import type { OpenPort, TapChanges } from '../workers/taps.ts'
import type { NetworkRows } from './networks.ts'
import type { Port } from './values.ts'

type Attachment = OpenPort & Readonly<{ network: string }>

/** If one of these changes, the port is detached and attached again. */
const ATTACHMENT_FIELDS = ['tap', 'slot', 'network', 'netns', 'device'] as const

export class PortRows {
  readonly #ports: WatchedMap<Port, number>
  readonly #taps: WatchedMap<Tap, number>
  readonly #networks: NetworkRows
  readonly #editor: TableEditor
  /** By port ID. */
  readonly #attached = new Map<number, Attachment>()
  readonly #stale = new Set<number>()
  readonly #removed = new Set<Tap>()
  /** The workers that were given each TAP. */
  readonly #owners = new Map<Tap, object>()

  constructor(ports: WatchedMap<Port, number>, taps: WatchedMap<Tap, number>, networks: NetworkRows,
    editor: TableEditor) {
    this.#ports = ports
    this.#taps = taps
    this.#networks = networks
    this.#editor = editor
    const portsIn = ports.index(({ network }) => network)
    ports.watch(id => this.#stale.add(id))
    networks.placed.watch(network => portsIn(network).forEach((_, id) => this.#stale.add(id)))
    taps.watch((id, after, before) => {
      this.#stale.add(id)
      if (before !== undefined) this.#removed.add(before)
      if (after !== undefined) this.#removed.delete(after)
    })
  }

  /** The result must be sent to `workers`. @param areNew they have replaced other workers */
  update(workers: object, areNew: boolean): TapChanges {
    const changes: TapChanges = { detached: [], closed: [], attached: [] }
    if (areNew) this.#attached.forEach((_, id) => this.#stale.add(id))
    const stale = drain(this.#stale).map(id => [id, this.#wanted(id, workers)] as const)
    // Removals come first, because another port may get the slot.
    for (const [id, wanted] of stale) {
      const current = this.#attached.get(id)
      if (current === undefined) continue
      if (wanted !== null && ATTACHMENT_FIELDS.every(field => current[field] === wanted[field])) continue
      this.#attached.delete(id)
      this.#editor.setPort(current.slot, null)
      this.#networks.countPort(current.network, -1)
      changes.detached.push(current.slot)
    }
    for (const [id, wanted] of stale) {
      if (wanted === null) continue
      this.#write(id)
      if (this.#attached.has(id)) continue
      this.#attached.set(id, wanted)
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

  #wanted(portId: number, workers: object): Attachment | null {
    const port = this.#ports.get(portId)
    const tap = this.#taps.get(portId)
    if (port === undefined || tap === undefined || !this.#networks.placed.has(port.network)) return null
    const isClosed = (this.#owners.get(tap) ?? workers) !== workers
    const { device, netns, network, slot } = port
    return isClosed ? null : { portId, slot, network, tap, netns, device }
  }

  #write(id: number): void {
    const { address, guard, mac, network, permit, promiscuous = false, role, slot } = this.#ports.get(id)!
    const [macHigh, macLow] = parseMac(mac)
    this.#editor.setPort(slot, { id, slot, network: this.#networks.placed.get(network)!.index, macHigh, macLow,
      address: parseIpv4(address), promiscuous, guard, permit, role })
  }
}
