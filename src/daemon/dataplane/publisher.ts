// The tables of the packet workers: made anew from what the daemon and the rows of its cluster say,
// whenever one of them has changed.
import { randomInt } from 'node:crypto'
import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import { VNI_INGRESS } from '../../cluster/networks/subnets.ts'
import type { Tap } from '../../kernel/device/tap-device.ts'
import { buildImage } from '../../path/fib/image.ts'
import type { ImageRows, PortRow } from '../../path/fib/rows.ts'
import type { SealedTunnel } from '../../path/sealing/associations.ts'
import { Balancing, placeAmong } from '../lb/services.ts'
import { clusterDirectory } from '../records/facts.ts'
import type { LeftOut } from '../records/image-rows.ts'
import type { ClusterLink } from '../records/link.ts'
import { ownEndpoints } from '../records/own-endpoints.ts'
import type { NetworkRecord, State } from '../storage/state.ts'
import { compileRows, type HostEndpoint, networkIndexes } from './compile.ts'
import type { Datapath } from './datapath.ts'
import type { TrafficTable } from './traffic.ts'

/** Between two images while hundreds of changes are under way. */
const HELD_IMAGE_MS = 250

/** What the tables are made of. */
export type Published = Readonly<{
  log: Log
  state: State
  taps: ReadonlyMap<number, Tap>
  awaited: ReadonlySet<string>
  host: HostEndpoint | null
  link: ClusterLink | null
  datapath: Datapath
  traffic: TrafficTable
  networksInUse(): NetworkRecord[]
}>

export class Publisher {
  readonly balancing = new Balancing()
  readonly #published: Published
  readonly #clock: Clock
  /** Of the images' indexes: nobody outside knows which keys meet in one bucket. */
  readonly #seed = randomInt(0, 2 ** 31)
  #leftOut = ''
  #generation = 0
  #isHeld = false
  /** Changes since the last image, which is not made anew before this time. */
  #isStale = false
  #imageAtMs = 0
  /** The rows that the last image was made of. */
  #link: ClusterLink | null = null
  #revision = 0
  #tunnels: readonly SealedTunnel[] = []
  /** What the last image of a worker was made of. */
  #rowsOf: (worker: number) => ImageRows = () => ({ generation: 0, networks: [], ports: [], members: [] })

  constructor(published: Published, clock: Clock) {
    this.#published = published
    this.#clock = clock
  }

  get generation(): number {
    return this.#generation
  }

  /** The packet workers were given all that is true. */
  get isCurrent(): boolean {
    return !this.#isStale && this.#published.datapath.generation >= this.#generation
  }

  /** Whether the last image was made of the rows that the cluster has now. */
  hasRowsOf(link: ClusterLink): boolean {
    return !this.#isStale && this.#link === link && this.#revision === link.records.revision
  }

  /** The last table image of a worker, for packets that are only thought of: where it has a key, they need none. */
  imageOf(worker: number): ArrayBuffer {
    const rows = this.#rowsOf(worker)
    const keyed = new Set(this.#tunnels.filter(({ outbound }) => outbound !== null).map(({ address, vni }) => `${vni} ${address}`))
    const members = rows.members.map(member => {
      const { isSealed = false, vni } = rows.networks[member.network]!
      return { ...member, isSealed: isSealed && !keyed.has(`${vni} ${member.address}`) }
    })
    return buildImage({ ...rows, members, networks: rows.networks.map(network => ({ ...network, isSealed: false })) })
  }

  /** While hundreds of things change, images are made only now and then. */
  hold(): void {
    this.#isHeld = true
  }

  release(): void {
    this.#isHeld = false
    if (this.#isStale) this.publish()
  }

  /** Tell the other nodes of this one's endpoints, and the packet workers of everything. */
  publish(): void {
    this.#isStale = this.#isHeld && this.#clock.nowMs() < this.#imageAtMs
    if (this.#isStale) return
    const { datapath, host, link, state: own, taps, traffic } = this.#published
    link?.setEndpoints(ownEndpoints(this.#published))
    this.#generation += 1
    this.#link = link
    this.#revision = link?.records.revision ?? 0
    const state = { ...own, networks: this.#published.networksInUse() }
    const fds = new Map([...taps].map(([portId, tap]) => [portId, tap.fds[0]!]))
    const directory = link === null ? [] : clusterDirectory(link.records)
    const ingress = state.networks.find(({ vni }) => vni === VNI_INGRESS)
    const services = this.balancing.rows(directory, networkIndexes(state),
      link === null || ingress === undefined ? undefined
        : { network: ingress.id, node: link.nodeId })
    const rows = compileRows(state, fds, this.#generation, link?.imageRows(),
      { services, published: this.balancing.published, host })
    this.#tellLeftOut({ ...rows.leftOut, services: this.balancing.leftOut })
    const workers = Array.from({ length: datapath.workers }, (_, worker) => worker)
    const firstTurn = link === null ? 0 : placeAmong(link.records.nodes, link.nodeId)
    const members = traffic.assign(rows.members, rows.networks)
    this.#rowsOf = worker => ({ ...rows, members, seed: this.#seed, firstTurn: firstTurn + worker,
      ports: rows.ports.map(port => ({ ...port, ...this.#heldBy(worker, port.id) })) })
    this.#tunnels = link?.sealing.tunnels(this.#generation) ?? []
    datapath.publish(workers.map(worker => buildImage(this.#rowsOf(worker))), this.#tunnels)
    this.#imageAtMs = this.#clock.nowMs() + HELD_IMAGE_MS
  }

  /** Each worker reads its own queue of a TAP; where there is one queue, one of them reads it. */
  #heldBy(worker: number, portId: number): Pick<PortRow, 'fd' | 'isRead'> {
    const { datapath, taps } = this.#published
    const { fds, isMultiQueue } = taps.get(portId)!
    return { fd: fds[worker]!, isRead: isMultiQueue || portId % datapath.workers === worker }
  }

  /** Once for each change: an image is built far more often. */
  #tellLeftOut(leftOut: LeftOut & { services: number }): void {
    const facts = JSON.stringify(leftOut)
    if (facts === this.#leftOut) return
    this.#leftOut = facts
    if (leftOut.members + leftOut.remotes + leftOut.damaged + leftOut.services > 0) {
      this.#published.log.warn({ leftOut }, 'forwarding tables are full; some cluster entries were omitted')
    }
  }
}
