// The one owner of the fact how well this node can serve each floating address. The election acts on it, and sends it to
// the other nodes for `address ls` and the UI; `doctor` asks each node for it.
import { Damper, type Fitness, penaltyOf, STEADY } from '../../../cluster/floating/fitness.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import type { Ingress } from '../ingress/ingress.ts'
import type { Needs } from '../parts.ts'
import { impedimentsOn } from './followed.ts'
import { type Impediment, lanImpediments, localPortsOf, overlayImpediments, type PortFacts, portImpediments,
  taskKeyOf } from './impediments.ts'
import type { Lans } from './lans.ts'
import { isObstacle, type LanDevice, type Obstacle } from './place.ts'

type Parts = Needs<'clock'> & Readonly<{
  link: Pick<ClusterLink, 'nodeId' | 'records'>
  ports: Pick<Ingress['ports'], 'refused'>
  lans: Pick<Lans, 'stateOf'>
  placeOf: (address: string) => LanDevice | Obstacle
}>

/** The election asks for each address in each step. */
const CACHE_MS = 100
/** A planned stop that is no longer asked for has been canceled, or has happened. */
const STOPPING_MS = 1000

type Assessment = Readonly<{
  atMs: number
  ports: PortFacts
  overlay: readonly Impediment[]
  byAddress: Map<string, Fitness & Readonly<{ current: readonly Impediment[] }>>
}>

export class NodeFitness {
  readonly #parts: Parts
  readonly #dampers = new Map<string, Damper>()
  /** By task ID. */
  readonly #stopping = new Map<string, Readonly<{ sinceMs: number; lastMs: number }>>()
  /** By the key of a service's impediment: since when this node has known that it needs a task of that service. */
  #neededMs = new Map<string, number>()
  #assessment: Assessment | null = null

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Call it when a task, service, port, tunnel or LAN has changed. */
  invalidate(): void {
    this.#assessment = null
  }

  /** The task no longer counts as ready, for as long as this is repeated. @returns for how long it has been */
  noteStopping(task: string): number {
    const nowMs = this.#parts.clock.nowMs()
    this.#forgetStops(nowMs)
    const { sinceMs = nowMs } = this.#stopping.get(task) ?? {}
    if (!this.#stopping.has(task)) this.invalidate()
    this.#stopping.set(task, { sinceMs, lastMs: nowMs })
    return nowMs - sinceMs
  }

  /**
   * A new service counts against the offer at once, but against the penalty only after a while. So the address stays
   * while the nodes learn of the service and start its tasks at slightly different times.
   */
  of(address: string): Fitness & Readonly<{ current: readonly Impediment[] }> {
    const { atMs, byAddress, overlay, ports } = this.#assess()
    if (byAddress.has(address)) return byAddress.get(address)!
    const place = this.#parts.placeOf(address)
    const lan = isObstacle(place) ? [] : lanImpediments(this.#parts.lans.stateOf(place), place.name)
    const isNew = ({ key }: Impediment): boolean => atMs < (this.#neededMs.get(key) ?? -Infinity) + STEADY.firstMs
    const named = this.#parts.link.records.floating.get(address)?.services ?? []
    const all = [...lan, ...impedimentsOn(address, named, ports), ...overlay]
    const current = all.filter(one => !isNew(one))
    const damper = this.#dampers.get(address) ?? new Damper()
    this.#dampers.set(address, damper)
    const fitness = { current, penalty: penaltyOf(current), impediments: [...new Set(current.map(({ kind }) => kind))],
      isPlanned: current.some(({ isPlanned }) => isPlanned === true),
      offer: damper.offer(atMs, all.map(one => isNew(one) ? { ...one, isPlanned: true } : one)) }
    byAddress.set(address, fitness)
    return fitness
  }

  #assess(): Assessment {
    const { clock, link: { nodeId: self, records: { closedTunnels, facts, floating } }, ports } = this.#parts
    const atMs = clock.nowMs()
    if (this.#assessment !== null && atMs < this.#assessment.atMs + CACHE_MS) return this.#assessment
    this.#forgetStops(atMs)
    for (const address of this.#dampers.keys()) if (!floating.has(address)) this.#dampers.delete(address)
    const needed = [...facts.services.values()].filter(one => localPortsOf(one).length > 0).map(({ id }) =>
      taskKeyOf(id)
    )
    this.#neededMs = new Map(needed.map(key => [key, this.#neededMs.get(key) ?? atMs]))
    const node = { self, facts, closedTunnels, refusedPorts: ports.refused,
      isStopping: (task: string) => this.#stopping.has(task) }
    this.#assessment = { atMs, ports: portImpediments(node), overlay: overlayImpediments(node), byAddress: new Map() }
    return this.#assessment
  }

  #forgetStops(nowMs: number): void {
    for (const [task, { lastMs }] of this.#stopping) if (nowMs >= lastMs + STOPPING_MS) this.#stopping.delete(task)
  }
}
