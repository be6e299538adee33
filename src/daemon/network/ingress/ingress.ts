// Published ports on this node: when rows say that there are some, the host's kernel is made to
// lead them to the packet workers, and this node gets its address in the ingress network. When
// there are none any more, all of that goes. What an earlier daemon has set up stays while this one's rows may
// be incomplete.
import type { Cancel } from '../../../base/clock.ts'
import { messageOf } from '../../../base/errors.ts'
import { macOf } from '../../../base/ip.ts'
import { LogOnce } from '../../../base/log-once.ts'
import { isHeld } from '../../../cluster/leases/allocator.ts'
import { VNI_INGRESS } from '../../../cluster/networks/subnets.ts'
import { accepts, hostLabel, portLabel, portsOfFamily } from '../../../cluster/services/spec/port-claims.ts'
import { leaseKey, type PublishedPort } from '../../../cluster/services/rows.ts'
import { ORPHAN_SECONDS } from '../../../path/conntrack/memory.ts'
import { isHolding } from '../../../path/conntrack/table.ts'
import { portConflictsOf } from '../../store/records/facts.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import type { NetworkRecord } from '../../store/state.ts'
import type { Ipv6Forwarding } from '../host/ipv6-forwarding.ts'
import type { Needs } from '../parts.ts'
import * as hostDevice from './device.ts'
import { IngressErrors } from './errors.ts'
import { hasOutsideIpv6, ipv6Obstacle, isLinkLocal6 } from './ipv6.ts'
import { IngressPorts } from './ports.ts'
import { isLoopback, type Steered, steeredRanges } from './steered-ports.ts'

/** After a failure: a device that workers have not let go of yet, most times. */
const RETRY_MS = 300
const CONFLICTS_LOGGED_MAX = 16

export type IngressParts = Needs<'config' | 'log' | 'clock' | 'state' | 'plane' | 'host' | 'changes'>
  & Readonly<{ ipv6Forwarding: Pick<Ipv6Forwarding, 'set'> }>

/** What is to be; null: nothing. */
type Plan = Readonly<{
  network: NetworkRecord
  address: string
  ports: readonly (PublishedPort & { service: string })[]
}>

export class Ingress {
  readonly ports: IngressPorts
  readonly #parts: IngressParts
  readonly #device: typeof hostDevice
  readonly #errors: readonly IngressErrors[]
  #cancel: Cancel | undefined
  #cancelRetry: Cancel | undefined
  #cancelWait: Cancel | undefined
  #unwatch = (): void => {}
  #isPending = false
  /** Nothing of ours is left in the kernel. */
  #isClear = false
  #isStopped = false
  /** Open connections may depend on ports that are not in the plan yet, so none is removed. */
  #isResuming = true
  /** The cluster that is being left. */
  #left: ClusterLink | null = null
  /** The plan that the kernel follows; '' before anything was looked at. */
  #done = ''
  readonly #once = new LogOnce()
  #published: readonly Steered[] = []
  #ipv6Problem: string | null = null

  constructor(parts: IngressParts, device: typeof hostDevice = hostDevice) {
    this.#parts = parts
    this.#device = device
    this.ports = new IngressPorts(parts.plane.tunnel.held)
    this.#errors = [new IngressErrors(parts, 4), new IngressErrors(parts, 6)]
  }

  start(): void {
    const { clock, config, plane, state } = this.#parts
    // The kernel may have lost a rule, or a program may have taken a port.
    this.#cancel = clock.every(config.timers.reconcileSeconds * 1000, () => this.look())
    state.taps.watch((portId, tap) => { if (tap === undefined && portId === state.host?.portId) this.look() })
    // Whoever moves an address here, as keepalived does, wants to be answered at once.
    this.#unwatch = plane.addressWatch.listen(({ address }) => {
      if (!isLinkLocal6(address)) this.look()
    })
    this.follow()
    void this.#awaitResumption()
  }

  /** Ports that are led to tasks now. */
  get published(): readonly Steered[] {
    return this.#published
  }

  /** Why ports are not reachable over IPv6 on this node. A host without IPv6 counts only if a port is IPv6-only. */
  get ipv6Problem(): string | null {
    return this.#ipv6Problem
  }

  /** Rows have changed. */
  follow(): void {
    this.#logConflicts()
    if (JSON.stringify(this.#plan()) !== this.#done) this.look()
  }

  /** See that the kernel has what it is to have. */
  look(): void {
    if (this.#isPending || this.#isStopped) return
    this.#isPending = true
    void this.#parts.changes.runSurely(async () => {
      this.#isPending = false
      await this.#apply()
    }).catch(error => this.#failed(error))
  }

  /** This node is about to leave its cluster. */
  async leave(): Promise<void> {
    this.#left = this.#parts.state.link
    await this.#parts.changes.run(() => this.#clear())
  }

  /** The host is as it was before, unless a standby goes on forwarding. */
  async stop(): Promise<void> {
    this.#isStopped = true
    this.#unwatch()
    this.#cancel?.()
    this.#cancelRetry?.()
    this.#cancelWait?.()
    await this.#parts.changes.runSurely(async () => {
      for (const errors of this.#errors) errors.take([])
      if (!this.#parts.plane.isRestarting) await this.#withdraw()
    })
  }

  /** Ports may be removed once this daemon's tables are in use, and no flow waits for its backend. */
  async #awaitResumption(): Promise<void> {
    const { clock, plane } = this.#parts
    if (plane.publisher.isHeld) await plane.publisher.released
    await plane.datapath.caughtUp()
    if (this.#isStopped) return
    const end = (): void => {
      this.#isResuming = false
      this.look()
    }
    if (isHolding({ shards: plane.datapath.flows })) this.#cancelWait = clock.after(ORPHAN_SECONDS * 1000, end)
    else end()
  }

  async #withdraw(): Promise<void> {
    const { host, state } = this.#parts
    await this.#device.unsteer(host, state.host === null ? undefined : state.taps.get(state.host.portId))
    this.ports.take([])
    await this.#parts.ipv6Forwarding.set('ingress', false)
  }

  /** @returns why forwarding could not be enabled; IPv4 does not depend on it */
  async #forwardIpv6(ports: readonly Steered[]): Promise<string | null> {
    const { host, ipv6Forwarding } = this.#parts
    const isWanted = ports.some(port => accepts(port, 6) && !isLoopback(port)) && await hasOutsideIpv6(host)
    if (!isWanted && this.#isResuming) return null
    return ipv6Forwarding.set('ingress', isWanted)
      .then(() => null, (error: unknown) => `cannot set up IPv6 forwarding: ${messageOf(error)}`)
  }

  #plan(): Plan | null {
    const { plane, state } = this.#parts
    const { link } = state
    if (link === null || link === this.#left) return null
    const network = plane.networksInUse().find(one => one.vni === VNI_INGRESS)
    if (network === undefined || network.scope === 'local') return null
    const lease = link.records.leases
      .get(leaseKey(network.id, { kind: 'node', node: link.nodeId }))
    const ports = [...plane.balancing.published.values()]
      .flatMap(one => one.ports.map(port => ({ ...port, service: one.service })))
    return ports.length === 0 || !isHeld(lease) ? null : { network, address: lease.address, ports }
  }

  async #apply(): Promise<void> {
    if (this.#isStopped) return
    const plan = this.#plan()
    const text = JSON.stringify(plan)
    if (plan !== null) await this.#set(plan)
    else if (!this.#isClear && !this.#isResuming) await this.#clear()
    this.#done = text
    this.follow() // a change back to the former plan meanwhile has looked like no change
  }

  async #set({ network, address, ports }: Plan): Promise<void> {
    const { host, log, plane, state } = this.#parts
    this.#isClear = false
    const place = { network: network.id, address, mac: macOf(address) }
    if (state.host === null || !state.taps.has(state.host.portId)) {
      const port = state.nextPort()
      const tap = await this.#device.openIngress(host, plane.tapKind)
      state.set({ host: { ...place, ...port } })
      state.taps.set(port.portId, tap)
    } else state.set({ host: { ...state.host, ...place } })
    if (!this.#device.isForwarding()) {
      this.#device.beginForwarding()
      log.warn('enabled net.ipv4.ip_forward, which published ports require')
    }
    const obstacle = ports.some(port => accepts(port, 6)) ? await ipv6Obstacle(host, network.mtu) : null
    const taken = this.ports.take(obstacle === null ? ports : portsOfFamily(ports, 4), this.#isResuming)
    const problem = await this.#device.steer(host, state.host!, network, taken, this.#isResuming)
    const forwardingProblem = await this.#forwardIpv6(taken)
    const cause = obstacle ?? problem ?? forwardingProblem
    if (this.#once.isNew('ipv6', cause ?? '') && cause !== null) {
      log.warn(`published ports are not reachable over IPv6: ${cause}`)
    }
    const isUnneeded = obstacle !== null && ports.every(port => accepts(port, 4)) && !await hasOutsideIpv6(host)
    this.#ipv6Problem = isUnneeded ? null : cause
    for (const errors of this.#errors) errors.take(taken)
    this.#published = taken
    this.#tell(ports)
  }

  async #clear(): Promise<void> {
    const { host, state } = this.#parts
    await this.#withdraw()
    for (const errors of this.#errors) errors.take([])
    this.#published = []
    this.#ipv6Problem = null
    this.#done = 'null'
    this.#isClear = true
    if (state.host === null) return
    const { portId } = state.host
    state.set({ host: null })
    state.taps.delete(portId)
    // The workers close the device later. Until then, it would keep the next port from creating its own.
    await this.#device.unsteer(host, undefined)
    this.#tell([])
  }

  #tell(ports: Plan['ports']): void {
    const { log } = this.#parts
    const refused = Object.fromEntries(this.ports.refused)
    const names = steeredRanges(ports).map(({ first, last, protocol, ...binding }) =>
      `${hostLabel(binding)}:${first === last ? first : `${first}-${last}`}/${protocol}`)
    if (!this.#once.isNew('ports', JSON.stringify([names, refused]))) return
    log.info({ ports: names.join(' ') }, 'published ports')
    if (this.ports.refused.size > 0) {
      log.warn({ refused }, 'published ports are in use by other programs on this host')
    }
  }

  #logConflicts(): void {
    const { state: { link }, log } = this.#parts
    const conflicts = (link === null ? [] : portConflictsOf(link.records)).slice(0, CONFLICTS_LOGGED_MAX)
      .map(({ holder, port, service }) => ({ service, port: portLabel(port), holder }))
    if (this.#once.isNew('conflicts', JSON.stringify(conflicts)) && conflicts.length > 0) {
      log.warn({ conflicts }, 'two services publish the same port; only the older service gets it')
    }
  }

  #failed(error: unknown): void {
    if (this.#isStopped) return
    this.#done = ''
    this.#parts.log.error({ err: error }, 'failed to set up published ports; retrying')
    this.#cancelRetry?.()
    this.#cancelRetry = this.#parts.clock.after(RETRY_MS, () => this.look())
  }
}
