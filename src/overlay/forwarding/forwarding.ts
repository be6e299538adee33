// What this host forwards. The caller sets and deletes plain values in the maps below, in any order, and then calls
// publish(). One writer for each kind of value edits the rows of the keys that have changed, and the packet workers get
// all edits as one update. So the cost depends on the size of the change, and no packet sees half of it.
import { randomInt } from 'node:crypto'
import { type Watched, WatchedMap } from '../../base/watched-map.ts'
import type { Tap } from '../../kernel/device/tap-device.ts'
import { TableEditor } from '../../path/fib/editor.ts'
import { HEAD_GENERATION, HEAD_SEED } from '../../path/fib/image.ts'
import type { PolicyEditor } from '../../path/policy/editor.ts'
import type { SealedTunnel } from '../../path/sealing/associations.ts'
import { vtepNumbers } from '../../path/vtep-numbers.ts'
import type { Datapath } from '../workers/datapath.ts'
import type { Tunnel } from '../workers/tunnel.ts'
import { NetworkRows, type PlacedNetwork } from './networks.ts'
import { PortRows } from './ports.ts'
import { type Member, RemoteRows } from './remotes.ts'
import { type PlacedService, ServiceRows } from './services.ts'
import type { Network, Port, Remote, StaticVtep, VirtualService } from './values.ts'

/** The part of a Tunnel that gets the tables. Its `datapath` is replaced when the underlay address changes. */
export type Workers = Readonly<{ datapath: Pick<Datapath, 'publish'> }> & Pick<Tunnel, 'traffic'> & Partial<
  Pick<Tunnel, 'resumed' | 'save'>
>

/** What goes with an update besides the tables. */
export type PublishOptions = Readonly<{
  /** Sends an update even if the tables are unchanged. */
  force?: boolean
  /** The ID of this node, for the snapshot from which the next process resumes. */
  node?: string | null
  /** Returns the keys of encrypted networks. It is called once for each update. */
  tunnels?: (generation: number) => readonly SealedTunnel[]
  /** Returns the addresses, besides those of the VTEPs, whose numbers must stay valid: see path/vtep-numbers.ts. */
  otherAddresses?: () => Iterable<string>
}>

export class Forwarding {
  /** By network ID. At most NETWORKS_MAX. The other values take effect only while their network is here. */
  readonly networks = new WatchedMap<Network>()
  /** By port ID: a positive number that is never used for another port. */
  readonly ports = new WatchedMap<Port, number>()
  /** By port ID. Never close one of these: delete it, and the next publish() has it closed. See ports.ts. */
  readonly taps = new WatchedMap<Tap, number>()
  /** By any key. */
  readonly remotes = new WatchedMap<Remote>()
  /** By vtepKey(). */
  readonly staticVteps = new WatchedMap<StaticVtep>()
  /** By any key that is the same after a restart, because it determines the mark. */
  readonly services = new WatchedMap<VirtualService>()

  readonly #workers: Workers
  readonly #editor: TableEditor
  readonly #networkRows: NetworkRows
  readonly #portRows: PortRows
  readonly #remoteRows: RemoteRows
  readonly #serviceRows: ServiceRows
  #generation: number
  /** The workers that got the last update. */
  #datapath: object | null = null

  /** If the workers have resumed the tables of an earlier process, the first publish() replaces those. */
  constructor(workers: Workers) {
    const { resumed, traffic } = workers
    const { remotes, staticVteps } = this
    const editor = this.#editor = new TableEditor(resumed?.words[HEAD_SEED] ?? randomInt(0, 2 ** 31))
    this.#workers = workers
    this.#generation = resumed?.words[HEAD_GENERATION] ?? 0
    this.#networkRows = new NetworkRows(this.networks, editor)
    const networks = this.#networkRows.placed
    this.#portRows = new PortRows(this.ports, this.taps, this.#networkRows, editor)
    this.#remoteRows = new RemoteRows({ remotes, staticVteps, networks, editor, traffic })
    this.#serviceRows = new ServiceRows(this.services, networks, editor)
    networks.watch((_, after, before) => {
      if (before !== undefined && before.vni !== after?.vni) traffic.forget(before.vni)
    })
  }

  /** Sends the workers one update with all changes so far, if there are any. */
  publish({ force = false, node = null, otherAddresses, tunnels }: PublishOptions = {}): void {
    const { datapath, resumed } = this.#workers
    const areNew = this.hasNewWorkers
    this.#networkRows.update()
    const taps = this.#portRows.update(datapath, areNew)
    this.#remoteRows.update()
    this.#serviceRows.update()
    const haveTapsChanged = Object.values(taps).some(list => list.length > 0)
    if (!force && !areNew && !haveTapsChanged && !this.#editor.isChanged) return

    this.#generation += 1
    this.#datapath = datapath
    const keys = tunnels?.(this.#generation) ?? []
    // The resumed TAPs that are still wanted are in `taps` as duplicates, and are attached in the same update.
    for (const { slot, tap } of resumed?.ports ?? []) {
      taps.detached.push(slot)
      taps.closed.push(tap)
    }
    vtepNumbers.sweep(() => [...this.#vtepAddresses(), ...otherAddresses?.() ?? []])
    const update = this.#editor.commit(this.#generation, areNew)
    // The snapshot must never be behind the workers.
    this.#workers.save?.({ update, taps, node, copy: () => this.#editor.copy() })
    datapath.publish(update, taps, keys)
  }

  /** Brings `placedNetworks` up to date, for rows that the caller writes through `policy` before it publishes. */
  placeNetworks(): void {
    this.#networkRows.update()
  }

  /** Updates `placedServices`, members() and `leftOut`, but sends nothing to the workers and touches no TAP. */
  prepare(): void {
    this.#networkRows.update()
    this.#remoteRows.update()
    this.#serviceRows.update()
  }

  /** The number of the last update. The workers use it once `datapath.generation` has reached it. */
  get generation(): number {
    return this.#generation
  }

  /** The current workers have not had an update from this object yet. */
  get hasNewWorkers(): boolean {
    return this.#workers.datapath !== this.#datapath
  }

  get placedNetworks(): Watched<PlacedNetwork> {
    return this.#networkRows.placed
  }

  /** The services in the tables, with their marks. */
  get placedServices(): Watched<PlacedService> {
    return this.#serviceRows.placed
  }

  /** What is not in the tables: VTEPs and parts of services that did not fit, and remotes with a multicast MAC. */
  get leftOut(): { members: number; damaged: number; services: number } {
    return { ...this.#remoteRows.leftOut, services: this.#serviceRows.leftOut }
  }

  /** Edits the rule sets to which the guards of ports refer. */
  get policy(): PolicyEditor {
    return this.#editor.policy
  }

  /** The VTEPs in the tables, once for each of their networks. */
  members(): Member[] {
    return this.#remoteRows.members()
  }

  /** The remotes whose VTEP is in the tables, with their keys. */
  reachableRemotes(): [key: string, remote: Remote][] {
    return this.#remoteRows.reachable()
  }

  /** The `distance` of the backends that get a service's new flows; Infinity if none does. @param mark of its row */
  distanceInUse(mark: number): number {
    return this.#editor.distanceInUse(mark)
  }

  /** Where round robin starts. Hosts with different turns send their first connections to different backends. */
  setFirstTurn(turn: number): void {
    this.#editor.setFirstTurn(turn)
  }

  /** A copy of the tables. It is consistent only directly after publish(). */
  copy(): Int32Array<ArrayBuffer> {
    return this.#editor.copy()
  }

  #vtepAddresses(): Set<string> {
    const vteps = [...this.staticVteps.values(), ...Array.from(this.remotes.values(), ({ vtep }) => vtep)]
    return new Set(vteps.map(({ address }) => address))
  }
}
