// Floating addresses on this node: gives the election the facts of the cluster and the host, and applies its results.
// It sets the addresses itself, because a renewal must not wait for a pass of the reconciler.
import { messageOf } from '../../../base/errors.ts'
import { familyOf } from '../../../base/ip.ts'
import { LogOnce } from '../../../base/log-once.ts'
import { EVERY_SECOND, type Loop } from '../../../base/loop.ts'
import { until } from '../../../base/until.ts'
import { supports } from '../../../cluster/features/level.ts'
import { Election, type Standing } from '../../../cluster/floating/election.ts'
import { FLOATING_MESSAGE } from '../../../cluster/floating/message.ts'
import { type ImpedimentKind, STEADY } from '../../../cluster/floating/fitness.ts'
import type { SavedGrants } from '../../../cluster/floating/grants.ts'
import { lifetimeSeconds } from '../../../cluster/floating/timings.ts'
import { isRunning } from '../../../cluster/services/facts.ts'
import { needsMajority } from '../../../cluster/services/placement/minority.ts'
import { meetsAll } from '../../../cluster/services/spec/constraints.ts'
import { octetsOfIp } from '../../../kernel/ip-octets.ts'
import { leasedAddresses, putLeasedAddress, removeLeasedAddress } from '../../../kernel/netlink/leased-address.ts'
import { macOctets } from '../../../kernel/netlink/message.ts'
import { type LinkSocket, openLinkSocket } from '../../../kernel/socket/link-socket.ts'
import { announcements } from '../../../wire/address-claims.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { type HostFacts, lacksFib } from '../host/facts.ts'
import type { HostFeature, HostPlan, ListedObject } from '../host/plan.ts'
import type { HostReconciler } from '../host/reconciler.ts'
import type { Ingress } from '../ingress/ingress.ts'
import type { Needs } from '../parts.ts'
import { type Impediment, localPortsOf, readyTasksOf, taskKeyOf } from './impediments.ts'
import { Lans } from './lans.ts'
import { NodeFitness } from './node-fitness.ts'
import { isObstacle, type LanDevice, type LanFacts, type Obstacle, placeOf } from './place.ts'
import { makeGrantSaver, readGrants, saveGrants } from './saved-grants.ts'

type Parts = Needs<'config' | 'log' | 'clock' | 'loops' | 'state' | 'plane' | 'host' | 'modules'> & Readonly<{
  reconciler: Pick<HostReconciler, 'apply' | 'request' | 'settled'>
  ingress: Pick<Ingress, 'ports' | 'serves' | 'setClosed'>
  /** This node has taken an address. @param previous the ID of the last other holder that it knows */
  onTaken?: (address: string, previous: string | null) => void
}>

/** A node does not take an address for this long after the kernel has refused it. */
const REFUSAL_MS = 30_000
/** For a handover, times `timers.failureDetectionMultiplier`. Long grants get at least `restartMs`, for a slow disk. */
const WAIT = { maxMs: 2000, restartMs: 6000, pollMs: 10 } as const
/**
 * How long a task waits for the addresses to move before it stops: until a task that has just started elsewhere counts,
 * and then for some renewals, which scale with `timers.failureDetectionMultiplier`.
 */
export const stopWaitMs = (multiplier: number): number => STEADY.firstMs + 3000 + 2000 * multiplier

export class FloatingHolder implements HostFeature {
  readonly name = 'floating addresses'
  /** How often this daemon has taken each address. */
  readonly takeovers = new Map<string, number>()
  readonly #parts: Parts
  readonly #once = new LogOnce()
  readonly #setUps: Loop
  /** The interface that has each address. */
  readonly #devices = new Map<string, Pick<LanDevice, 'index'> & Partial<LanDevice>>()
  readonly #refusals = new Map<string, Readonly<{ atMs: number; text: string }>>()
  #places = new Map<string, LanDevice | Obstacle>()
  #host: LanFacts = { addresses: [], links: new Map(), routes: { 4: [], 6: [] } }
  #link: ClusterLink | null = null
  /** The membership for which the election was last created. */
  #begun: ClusterLink | null = null
  #election: Election | null = null
  #fitness: NodeFitness | null = null
  #lans: Lans | null = null
  #isLeaving = false
  #socket: LinkSocket | undefined

  constructor(parts: Parts) {
    this.#parts = parts
    this.#setUps = parts.loops.add({ what: 'set up floating addresses', backoff: EVERY_SECOND }, () => this.#setUp())
  }

  get macs(): (string | null)[] {
    return [...this.#host.links.values()].map(({ mac }) => mac)
  }

  /** The ID of the node, or null. */
  holderOf(address: string): string | null {
    return this.#election?.holderOf(address) ?? null
  }

  /** Of this node. */
  impedimentsOf(address: string): readonly Impediment[] {
    return this.#link?.records.floating.has(address) === true ? this.#fitness?.of(address).current ?? [] : []
  }

  /** Of the node that holds the address. */
  holderImpedimentsOf(address: string): readonly ImpedimentKind[] {
    return this.#election?.impedimentsOf(address) ?? []
  }

  /**
   * Whether a running task of this node may be stopped as planned. While clients need it for an address that could move to
   * a node with another task, it may not, for a limited time. Ask again until it may.
   */
  mayStop(task: string, service: string): boolean {
    const [link, election, fitness] = [this.#link, this.#election, this.#fitness]
    const definition = link?.records.facts.services.get(service)
    if (link === null || election === null || fitness === null || definition === undefined) return true
    const { facts, floating } = link.records
    if (floating.size === 0 || localPortsOf(definition).length === 0) return true
    const waitedMs = fitness.noteStopping(task)
    election.step()
    const others = readyTasksOf(facts, service).map(({ node }) => node)
      .filter(node => supports(facts.nodes.get(node), 'floatingFitness'))
    const addresses = [...floating.keys()].filter(address =>
      election.wants(address) && fitness.of(address).current.some(({ key }) => key === taskKeyOf(service))
      && this.#rivals(link, address).some(node => others.includes(node))
    )
    if (addresses.length === 0) return true
    if (waitedMs < stopWaitMs(this.#parts.config.timers.failureDetectionMultiplier)) return false
    this.#parts.log.warn({ task, addresses }, 'stopping a task before its floating addresses have moved')
    return true
  }

  /** Reads the host's interfaces and routes again. */
  refreshPlaces(): Promise<void> {
    return this.#parts.reconciler.apply()
  }

  placeOf(address: string): LanDevice | Obstacle {
    const refusal = this.#refusals.get(address)
    if (refusal !== undefined && this.#parts.clock.nowMs() < refusal.atMs + REFUSAL_MS) {
      return { kind: 'down', text: refusal.text }
    }
    if (!this.#places.has(address)) this.#places.set(address, placeOf(this.#host, address))
    return this.#places.get(address)!
  }

  prepare(host: HostFacts): void {
    this.#host = host
    this.#places = new Map()
    this.#election?.step()
  }

  plan(): HostPlan {
    return {}
  }

  /** The ports of an address may be ready now. */
  applied(): void {
    if (this.#link?.records.floating.size) this.#parts.clock.after(0, () => this.#reassess())
  }

  async listed(): Promise<ListedObject[]> {
    const present = new Set((await leasedAddresses(this.#parts.host)).map(({ address }) => address))
    return [...this.#devices].map(([address, { index }]) => ({
      kind: 'address',
      family: familyOf(address),
      name: `${address} dev ${this.#host.links.get(index)?.name}`,
      why: 'this node holds it; the kernel removes it unless the daemon renews its lifetime',
      isPresent: present.has(address),
    }))
  }

  /** Rows have changed. */
  follow(link: ClusterLink): void {
    for (const byAddress of [this.takeovers, this.#refusals]) {
      for (const address of byAddress.keys()) if (!link.records.floating.has(address)) byAddress.delete(address)
    }
    if (link === this.#link) return this.#reassess()
    this.#link = link
    this.#isLeaving = false
    link.onMessage(FLOATING_MESSAGE, (from, bytes) => {
      if (link === this.#link) this.#election?.hear(from, bytes)
    })
    this.#setUps.run()
  }

  /** Has every address stay with its holder during a planned restart of this node. */
  async prepareRestart(): Promise<void> {
    const election = this.#election
    election?.extend(this.#parts.config.timers.restartSeconds)
    if (election === null || await this.#until(() => election.isExtended && election.isPledged, WAIT.restartMs)) return
    this.#parts.log.warn('the leases of floating addresses were not extended in time; they may move during the restart')
  }

  /** Hands the addresses over, unless a standby goes on serving them. */
  async stop(): Promise<void> {
    if (!this.#parts.plane.isRestarting) await this.#handOver()
    this.close()
  }

  /** This node is about to leave its cluster, or is in none. */
  async leave(): Promise<void> {
    await this.#handOver()
    this.close()
    const { config, state } = this.#parts
    await state.disk.run(() => saveGrants(config.paths.state, []))
      .catch(error => this.#warn('remove the saved leases', error))
  }

  /** The addresses stay until their lifetimes end. */
  close(): void {
    this.#isLeaving = true
    this.#election?.stop()
    this.#lans?.close()
    this.#election = this.#fitness = this.#lans = null
    this.#socket?.close()
    this.#socket = undefined
  }

  #reassess(): void {
    this.#lans?.follow()
    this.#fitness?.invalidate()
    this.#election?.step()
  }

  async #handOver(): Promise<void> {
    this.#isLeaving = true
    this.#election?.step()
    await this.#until(() => this.#devices.size === 0)
  }

  async #until(holds: () => boolean, leastMs = 0): Promise<boolean> {
    const { clock, config } = this.#parts
    const timeoutMs = Math.max(leastMs, WAIT.maxMs * config.timers.failureDetectionMultiplier)
    return await until(clock, holds, { pollMs: WAIT.pollMs, timeoutMs }) ?? false
  }

  async #setUp(): Promise<void> {
    const link = this.#link
    if (link === null || link === this.#begun || this.#isLeaving) return
    await this.#begin(link)
    this.#begun = link
  }

  #savedGrants(): SavedGrants {
    const { config: { paths, timers }, log } = this.#parts
    try {
      return readGrants(paths.state)
    } catch (error) {
      log.warn({ reason: messageOf(error) },
        'failed to read the leases of floating addresses; this node grants no new lease until they have surely ended')
      return { lostSeconds: Math.ceil(timers.restartSeconds) }
    }
  }

  async #begin(link: ClusterLink): Promise<void> {
    const { clock, config, host, ingress, loops, reconciler } = this.#parts
    const { nodeId: self, records } = link
    await reconciler.apply() // it reads the interfaces
    const left = await leasedAddresses(host)
    if (link !== this.#link || this.#isLeaving) return
    const peers = (): string[] =>
      [...new Set([...records.nodes.keys(), ...link.peerIds])].filter(id =>
        id !== self && link.contact(id)?.hasLeft !== true
      )
    this.#election?.stop()
    this.#lans?.close()
    const parts = { clock, config, link, placeOf: (address: string) => this.placeOf(address) }
    const lans = this.#lans = new Lans({ ...parts, loops, routes: () => this.#host.routes,
      onChange: () => this.#reassess(), onError: (what, error) => this.#warn(what, error) })
    const fitness = this.#fitness = new NodeFitness({ ...parts, lans, ports: ingress.ports })
    this.#election = new Election({
      self,
      clock,
      peers,
      seconds: lifetimeSeconds(config.timers.failureDetectionMultiplier),
      saved: this.#savedGrants(),
      counters: link.floatingCounters,
      save: makeGrantSaver(config.paths.state, this.#parts.state.disk, error => this.#warn('save the leases', error)),
      addresses: () => records.floating.keys(),
      isCurrent: node => supports(records.facts.nodes.get(node), 'floatingFitness'),
      hasMajorityRule: address =>
        needsMajority(link.replica.may('take floating addresses')
          ? records.floating.get(address)?.onPartition ?? records.facts.onPartition : 'majority',
          records.facts.nodes, peers().length + 1 - records.facts.nodes.size),
      standing: address => this.#standing(link, address),
      fitness: address => fitness.of(address),
      rivals: address => this.#rivals(link, address),
      send: (to, bytes) => link.sendNow(to, bytes),
      put: (address, seconds) => this.#put(address, seconds),
      remove: address => this.#remove(address),
      announce: address => this.#announce(address),
      setClosed(address, isClosed, onApplied) {
        ingress.setClosed(address, isClosed)
        void reconciler.settled().then(onApplied)
      },
      onLan: (node, addresses) => lans.hear(node, addresses),
      onChange: (address, reason) => this.#changed(address, reason),
    })
    for (const { address, index, seconds } of left) {
      this.#devices.set(address, { index })
      this.#election.adopt(address, seconds - 1)
    }
    this.#reassess()
  }

  #rivals(link: ClusterLink, address: string): string[] {
    const { facts, floating } = link.records
    return [...facts.nodes.values()].filter(node =>
      node.id !== link.nodeId && isRunning(node) && node.availability !== 'drain'
      && link.contact(node.id)?.isDoubtful === false && meetsAll(floating.get(address)?.constraints ?? [], node)
    ).map(({ id }) => id)
  }

  #standing({ nodeId, records, replica }: ClusterLink, address: string): Standing {
    const [row, node] = [records.floating.get(address), records.facts.nodes.get(nodeId)]
    if (row === undefined || node === undefined || isObstacle(this.placeOf(address))) return 'unable'
    if (this.#isLeaving || !meetsAll(row.constraints, node)) return 'leaving'
    if (!replica.may('take floating addresses') || !this.#parts.ingress.serves(address)) return 'starting'
    return node.availability === 'drain' ? 'drained' : 'active'
  }

  #put(address: string, seconds: number): boolean {
    const place = this.placeOf(address)
    if (isObstacle(place)) return false
    const before = this.#devices.get(address) ?? place
    if (before.index !== place.index && !this.#remove(address)) return false
    const error = this.#try(`add ${address}`, () => putLeasedAddress(this.#parts.host, place.index, address, seconds))
    if (error === null) this.#devices.set(address, place)
    else
      this.#refusals.set(address, { atMs: this.#parts.clock.nowMs(), text: `cannot add it to ${place.name}: ${error}` })
    if (error === null && (before.index !== place.index || before.mac !== place.mac)) this.#announce(address)
    return error === null
  }

  #remove(address: string): boolean {
    const index = this.#devices.get(address)?.index
    this.#devices.delete(address)
    return index === undefined
      || this.#try(`remove ${address}`, () => removeLeasedAddress(this.#parts.host, index, address)) === null
  }

  #announce(address: string): void {
    const place = this.placeOf(address)
    if (isObstacle(place)) return
    this.#try(`announce ${address}`, () => {
      this.#socket ??= openLinkSocket()
      for (const frame of announcements(octetsOfIp(address), macOctets(place.mac)))
        this.#socket.send(place.index, frame)
    })
  }

  #changed(address: string, reason: string | null): void {
    const { log, modules, reconciler } = this.#parts
    // The kernel's notifications omit floating addresses, because each renewal causes one.
    if (lacksFib(modules.missing)) reconciler.request()
    const place = this.placeOf(address)
    if (reason !== null) {
      const impediments = this.impedimentsOf(address).map(({ text }) => text)
      return log.info({ address, reason: isObstacle(place) ? `this node ${place.text}` : reason,
        ...impediments.length > 0 && { impediments } }, 'floating address released')
    }
    this.takeovers.set(address, (this.takeovers.get(address) ?? 0) + 1)
    log.info({ address }, 'floating address taken')
    this.#parts.onTaken?.(address, this.#election?.lastHolderOf(address) ?? null)
  }

  /** @returns the message of the error, or null */
  #try(what: string, run: () => void): string | null {
    try {
      run()
      return null
    } catch (error) {
      return this.#warn(what, error)
    }
  }

  #warn(what: string, error: unknown): string {
    const reason = messageOf(error)
    if (this.#once.isNew(what, reason)) this.#parts.log.warn({ reason }, `floating addresses: failed to ${what}`)
    return reason
  }
}
