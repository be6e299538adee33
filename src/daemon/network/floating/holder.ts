// Floating addresses on this host: applies the results of the election (candidate.ts). It sets the addresses itself,
// because a renewal must not wait for a pass of the reconciler.
import { messageOf } from '../../../base/errors.ts'
import { familyOf } from '../../../base/ip.ts'
import { LogOnce } from '../../../base/log-once.ts'
import { until } from '../../../base/until.ts'
import type { Election } from '../../../cluster/floating/election.ts'
import type { ImpedimentKind } from '../../../cluster/floating/fitness.ts'
import { octetsOfIp } from '../../../kernel/ip-octets.ts'
import { leasedAddresses, putLeasedAddress, removeLeasedAddress } from '../../../kernel/netlink/leased-address.ts'
import { macOctets } from '../../../kernel/netlink/message.ts'
import { type LinkSocket, openLinkSocket } from '../../../kernel/socket/link-socket.ts'
import { announcements } from '../../../wire/address-claims.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { type HostFacts, lacksFib } from '../host/facts.ts'
import type { HostFeature, HostPlan, ListedObject } from '../host/plan.ts'
import type { Needs } from '../parts.ts'
import { type CandidateParts, FloatingCandidate } from './candidate.ts'
import type { Impediment } from './impediments.ts'
import { isObstacle, type LanDevice, type LanFacts, type Obstacle, placeOf } from './place.ts'
import { saveGrants } from './saved-grants.ts'

type Parts = CandidateParts & Needs<'plane' | 'modules'> & Readonly<{
  /** This node has taken an address. @param previous the ID of the last other holder that it knows */
  onTaken?: (address: string, previous: string | null) => void
}>

/** A node does not take an address for this long after the kernel has refused it. */
const REFUSAL_MS = 30_000
/** For a handover, times `timers.failureDetectionMultiplier`. Long grants get at least `restartMs`, for a slow disk. */
const WAIT = { maxMs: 2000, restartMs: 6000, pollMs: 10 } as const

export class FloatingHolder implements HostFeature {
  readonly name = 'floating addresses'
  /** How often this daemon has taken each address. */
  readonly takeovers = new Map<string, number>()
  readonly #parts: Parts
  readonly #once = new LogOnce()
  /** The interface that has each address. */
  readonly #devices = new Map<string, Pick<LanDevice, 'index'> & Partial<LanDevice>>()
  readonly #refusals = new Map<string, Readonly<{ atMs: number; text: string }>>()
  #places = new Map<string, LanDevice | Obstacle>()
  #host: LanFacts = { addresses: [], links: new Map(), routes: { 4: [], 6: [] } }
  /** Null while this node is in no cluster. */
  #candidate: FloatingCandidate | null = null
  #socket: LinkSocket | undefined

  constructor(parts: Parts) {
    this.#parts = parts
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
    return this.#candidate?.impedimentsOf(address) ?? []
  }

  /** Of the node that holds the address. */
  holderImpedimentsOf(address: string): readonly ImpedimentKind[] {
    return this.#election?.impedimentsOf(address) ?? []
  }

  /** See FloatingCandidate. */
  mayStop(task: string, service: string): boolean {
    return this.#candidate?.mayStop(task, service) ?? true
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
    if (this.#candidate?.hasAddresses === true) this.#parts.clock.after(0, () => this.#candidate?.reassess())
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

  /** Creates the candidate of a membership. @returns its follower */
  create(link: ClusterLink, ended: AbortSignal): Readonly<{ follow(): void }> {
    const candidate = this.#candidate = new FloatingCandidate(this.#parts, {
      placeOf: address => this.placeOf(address),
      routes: () => this.#host.routes,
      put: (address, seconds) => this.#put(address, seconds),
      remove: address => this.#remove(address),
      announce: address => this.#announce(address),
      adopt: (address, index) => this.#devices.set(address, { index }),
      onChange: (address, reason) => this.#changed(address, reason),
      warn: (what, error) => this.#warn(what, error),
    }, link)
    ended.addEventListener('abort', () => this.close(), { once: true })
    return {
      follow: () => {
        for (const byAddress of [this.takeovers, this.#refusals]) {
          for (const address of byAddress.keys()) if (!link.records.floating.has(address)) byAddress.delete(address)
        }
        candidate.follow()
      },
    }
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
    this.#candidate?.close()
    this.#candidate = null
    this.#socket?.close()
    this.#socket = undefined
  }

  get #election(): Election | null {
    return this.#candidate?.election ?? null
  }

  async #handOver(): Promise<void> {
    this.#candidate?.withdraw()
    await this.#until(() => this.#devices.size === 0)
  }

  async #until(holds: () => boolean, leastMs = 0): Promise<boolean> {
    const { clock, config } = this.#parts
    const timeoutMs = Math.max(leastMs, WAIT.maxMs * config.timers.failureDetectionMultiplier)
    return await until(clock, holds, { pollMs: WAIT.pollMs, timeoutMs }) ?? false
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
