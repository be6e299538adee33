// Published ports on this node: reserves them, holds the ingress device, and gives the reconciler their plan. What an
// earlier daemon has published stays while this one's rows may be incomplete.
import { isDeepStrictEqual } from 'node:util'
import type { Cancel } from '../../../base/clock.ts'
import { messageOf } from '../../../base/errors.ts'
import { type Family, familyOf, macOf } from '../../../base/ip.ts'
import { LogOnce } from '../../../base/log-once.ts'
import { isHeld } from '../../../cluster/leases/allocator.ts'
import { VNI_INGRESS } from '../../../cluster/networks/subnets.ts'
import { leaseKey, type PublishedPort } from '../../../cluster/services/rows.ts'
import { accepts, portLabel, portsOfFamily } from '../../../cluster/services/spec/port-claims.ts'
import { endPersistence } from '../../../kernel/device/tap-device.ts'
import { ORPHAN_SECONDS } from '../../../path/conntrack/memory.ts'
import { isHolding } from '../../../path/conntrack/table.ts'
import { portConflictsOf } from '../../store/records/facts.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import type { NetworkRecord } from '../../store/state.ts'
import type { HostFacts } from '../host/facts.ts'
import { INGRESS_DEVICE } from '../host/names.ts'
import type { HostFeature, HostPlan } from '../host/plan.ts'
import type { HostReconciler } from '../host/reconciler.ts'
import type { HostRecord } from '../host/record.ts'
import { openHostTap } from '../host/tap.ts'
import type { Needs } from '../parts.ts'
import { IngressErrors } from './errors.ts'
import { hasOutsideIpv6, ipv6Obstacle } from './ipv6.ts'
import { type IngressState, planIngress, rangeLabel } from './plan.ts'
import { IngressPorts } from './ports.ts'
import { portKey, portsIn, type Steered, steeredRanges } from './steered-ports.ts'

const CONFLICTS_LOGGED_MAX = 16

export type IngressParts =
  & Needs<'log' | 'clock' | 'state' | 'plane' | 'host' | 'changes'>
  & Readonly<{ reconciler: HostReconciler; record: HostRecord; onPublished?: (added: readonly Steered[]) => void }>

/** What the cluster's rows ask of this node. */
type Wanted = Readonly<{
  network: NetworkRecord
  address: string
  ports: readonly (PublishedPort & { service: string })[]
  floating: readonly string[]
}>

export class Ingress implements HostFeature {
  readonly name = 'published ports'
  readonly ports: IngressPorts
  readonly #parts: IngressParts
  readonly #errors: readonly IngressErrors[]
  readonly #once = new LogOnce()
  /** null: whatever the previous daemon has left. */
  #state: IngressState | null = null
  #cancelWait: Cancel | undefined
  #phase: 'created' | 'running' | 'stopped' = 'created'
  #isPending = false
  /** Open connections may depend on ports that are not in the rows yet, so none is removed. */
  #isResuming = true
  /** The cluster that is being left. A strong reference would keep its tables in memory afterward. */
  #left: WeakRef<ClusterLink> | null = null
  /** The last `Wanted` that was applied, as JSON. */
  #applied = ''
  #published: readonly Steered[] = []
  #ipv6Obstacle: string | null = null
  #failure: string | null = null
  /** The floating addresses for which the rules are written. */
  #floating: readonly string[] = []
  readonly #closed = new Set<string>()

  constructor(parts: IngressParts) {
    this.#parts = parts
    this.ports = new IngressPorts(parts.plane.tunnel.held, parts.plane.tunnel)
    this.#errors = [new IngressErrors(parts, 4), new IngressErrors(parts, 6)]
  }

  start(): void {
    const { state } = this.#parts
    this.#phase = 'running'
    state.taps.watch((portId, tap) => {
      if (tap === undefined && portId === state.host?.portId) this.refresh()
    })
    this.follow()
    void this.#awaitResumption()
  }

  /** Ports that are led to tasks now. */
  get published(): readonly Steered[] {
    return this.#published
  }

  /** Why the last attempt to set up the ports failed. */
  get failure(): string | null {
    return this.#failure
  }

  /** Why ports are not reachable over IPv6 on this node. A host without IPv6 counts only if a port is IPv6-only. */
  get ipv6Problem(): string | null {
    const error = this.#parts.reconciler.errorOf(this.name, 6)
    return this.#ipv6Obstacle ?? (error === null ? null : messageOf(error))
  }

  plan(host: HostFacts, family: Family): HostPlan | null {
    return this.#state === null ? null : planIngress(this.#state, host, family, [...this.#closed])
  }

  /** Whether the published ports would work on a floating address as soon as this node had it. */
  serves(address: string): boolean {
    const { plane, reconciler } = this.#parts
    if (plane.balancing.published.size === 0) return !this.#isResuming
    return this.#floating.includes(address) && reconciler.errorOf(this.name, familyOf(address)) === null
  }

  /** A closed floating address drops new TCP connections, and serves the open ones. */
  setClosed(address: string, isClosed: boolean): void {
    if (isClosed) this.#closed.add(address)
    else this.#closed.delete(address)
    this.#parts.reconciler.request()
  }

  /** Rows have changed. */
  follow(): void {
    this.#logConflicts()
    if (JSON.stringify(this.#wanted()) !== this.#applied) this.refresh()
  }

  /** A program may have released a port, or the host may have gained the address of one. */
  refresh(): void {
    if (this.#isPending || this.#phase !== 'running') return
    this.#isPending = true
    this.#parts.changes.runSurely(async () => {
      this.#isPending = false
      await this.#update()
    }).catch(error => this.#failed(error))
  }

  /** This node is about to leave its cluster. */
  async leave(): Promise<void> {
    const { link } = this.#parts.state
    this.#left = link === null ? null : new WeakRef(link)
    await this.#parts.changes.runSurely(() => this.#clear())
  }

  /** Unless a standby goes on forwarding, the host refuses new connections from now on. */
  async stop(): Promise<void> {
    const { changes, plane, record, state } = this.#parts
    this.#phase = 'stopped'
    this.#cancelWait?.()
    await changes.runSurely(async () => {
      for (const errors of this.#errors) errors.take([])
      if (plane.isRestarting) return
      const tap = state.host === null ? undefined : state.taps.get(state.host.portId)
      await this.#setState({ kind: 'stopped', ports: record.value.ports, isOpen: tap !== undefined })
      if (tap !== undefined) endPersistence(tap)
      this.ports.take([])
    })
  }

  /** Ports may be removed once this daemon's tables are in use, and no flow waits for its backend. */
  async #awaitResumption(): Promise<void> {
    const { clock, plane } = this.#parts
    if (plane.publisher.isHeld) await plane.publisher.released
    await plane.datapath.caughtUp()
    if (this.#phase === 'stopped') return
    const end = (): void => {
      this.#isResuming = false
      this.refresh()
    }
    if (isHolding({ shards: plane.datapath.flows })) this.#cancelWait = clock.after(ORPHAN_SECONDS * 1000, end)
    else end()
  }

  #wanted(): Wanted | null {
    const { plane, state } = this.#parts
    const { link } = state
    if (link === null || link === this.#left?.deref()) return null
    const network = plane.networksInUse().find(one => one.vni === VNI_INGRESS)
    if (network === undefined || network.scope === 'local') return null
    const lease = link.records.leases.get(leaseKey(network.id, { kind: 'node', node: link.nodeId }))
    const ports = [...plane.balancing.published.values()]
      .flatMap(one => one.ports.map(port => ({ ...port, service: one.service })))
    if (ports.length === 0 || !isHeld(lease)) return null
    return { network, address: lease.address, ports, floating: [...link.records.floating.keys()].sort() }
  }

  async #update(): Promise<void> {
    if (this.#phase === 'stopped') return
    const wanted = this.#wanted()
    const text = JSON.stringify(wanted)
    if (wanted !== null) await this.#serve(wanted)
    else if (!this.#isResuming) await this.#clear()
    this.#applied = text
    this.#failure = null
    this.follow() // a change back to the former rows meanwhile has looked like no change
  }

  async #serve({ address, floating, network, ports }: Wanted): Promise<void> {
    const { host, log, plane, record, state } = this.#parts
    const place = { network: network.id, address, mac: macOf(address) }
    if (state.host === null || !state.taps.has(state.host.portId)) {
      const tap = await openHostTap(host, INGRESS_DEVICE, plane.tapKind)
      const port = state.nextPort()
      state.set({ host: { ...place, ...port } })
      state.taps.set(port.portId, tap)
      this.#parts.reconciler.request()
    } else state.set({ host: { ...state.host, ...place } })

    const obstacle = ports.some(port => accepts(port, 6)) ? await ipv6Obstacle(host, network.mtu) : null
    const keys = new Set(ports.map(portKey))
    const earlier = this.#isResuming ? portsIn(record.value.ports).filter(port => !keys.has(portKey(port))) : []
    const all: Steered[] = [...ports, ...earlier]
    this.ports.floating = floating
    const taken = this.ports.take(obstacle === null ? all : portsOfFamily(all, 4), this.#isResuming)
    const ranges = steeredRanges(taken)
    record.update({ ports: ranges })
    await this.#setState({ kind: 'serving', mac: place.mac, mtu: network.mtu, ports: ranges,
      isComplete: !this.#isResuming, floating })
    this.#floating = floating

    if (this.#once.isNew('ipv6', obstacle ?? '') && obstacle !== null) {
      log.warn(`published ports are not reachable over IPv6: ${obstacle}`)
    }
    const isUnneeded = obstacle !== null && ports.every(port => accepts(port, 4)) && !await hasOutsideIpv6(host)
    this.#ipv6Obstacle = isUnneeded ? null : obstacle
    for (const errors of this.#errors) errors.take(taken)
    const before = new Set(this.#published.map(portLabel))
    this.#published = taken.filter(port => keys.has(portKey(port)))
    this.#parts.onPublished?.(this.#published.filter(port => !before.has(portLabel(port))))
    this.#logPorts(ports)
  }

  async #clear(): Promise<void> {
    const { record, state } = this.#parts
    for (const errors of this.#errors) errors.take([])
    this.#published = []
    this.#floating = []
    this.#ipv6Obstacle = null
    this.#applied = 'null'
    const portId = state.host?.portId
    state.set({ host: null })
    if (portId !== undefined) state.taps.delete(portId)
    // The workers close the device later. It is deleted now, or it would keep the next port from creating its own.
    await this.#setState({ kind: 'none' })
    record.update({ ports: [] })
    this.ports.take([])
    if (portId !== undefined) this.#logPorts([])
  }

  async #setState(state: IngressState): Promise<void> {
    if (isDeepStrictEqual(state, this.#state)) return
    this.#state = state
    await this.#parts.reconciler.apply()
  }

  #logPorts(ports: Wanted['ports']): void {
    const { log } = this.#parts
    const refused = Object.fromEntries(this.ports.refused)
    const names = steeredRanges(ports).map(rangeLabel)
    if (!this.#once.isNew('ports', JSON.stringify([names, refused]))) return
    log.info({ ports: names.join(' ') }, 'published ports')
    if (this.ports.refused.size > 0) log.warn({ refused }, 'published ports are in use by other programs on this host')
  }

  #logConflicts(): void {
    const { state: { link }, log } = this.#parts
    const conflicts = (link === null ? [] : portConflictsOf(link.records)).slice(0, CONFLICTS_LOGGED_MAX)
      .map(({ holder, port, service }) => ({ service, port: portLabel(port), holder }))
    if (this.#once.isNew('conflicts', JSON.stringify(conflicts)) && conflicts.length > 0) {
      log.warn({ conflicts }, 'two services publish the same port; only the older service gets it')
    }
  }

  /** Most often, the workers have not closed the previous device yet. */
  #failed(error: unknown): void {
    if (this.#phase === 'stopped') return
    this.#applied = ''
    this.#failure = messageOf(error)
    this.#parts.log.error({ err: error }, 'failed to set up published ports; retrying')
    this.#parts.reconciler.retryLater()
  }
}
