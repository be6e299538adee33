// Floating addresses on this node: gives the election the facts of the cluster and the host, and applies its results.
// It sets the addresses itself, because a renewal must not wait for a pass of the reconciler.
import { sleep } from '../../../base/clock.ts'
import { messageOf } from '../../../base/errors.ts'
import { familyOf } from '../../../base/ip.ts'
import { LogOnce } from '../../../base/log-once.ts'
import { Election, type Standing } from '../../../cluster/floating/election.ts'
import { FLOATING_MESSAGE } from '../../../cluster/floating/message.ts'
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
import type { HostFacts } from '../host/facts.ts'
import type { HostFeature, HostPlan, ListedObject } from '../host/plan.ts'
import type { HostReconciler } from '../host/reconciler.ts'
import type { Ingress } from '../ingress/ingress.ts'
import type { Needs } from '../parts.ts'
import { isObstacle, type LanDevice, type Obstacle, placeOf } from './place.ts'
import { makeGrantSaver, readGrants, saveGrants } from './saved-grants.ts'

type Parts = Needs<'config' | 'log' | 'clock' | 'state' | 'plane' | 'host'> & Readonly<{
  onTaken?: (address: string, previous: string | null) => void
  reconciler: Pick<HostReconciler, 'apply'>
  ingress: Pick<Ingress, 'serves' | 'setClosed'>
}>

/** A node does not take an address for this long after the kernel has refused it. */
const REFUSAL_MS = 30_000
const SETUP_RETRY_MS = 1000
/** For a handover, or for the extension of the leases. */
const WAIT = { maxMs: 1500, pollMs: 10 } as const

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
  #host: Pick<HostFacts, 'addresses' | 'links'> = { addresses: [], links: new Map() }
  #link: ClusterLink | null = null
  #election: Election | null = null
  #isLeaving = false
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
    if (this.#link?.records.floating.size) this.#parts.clock.after(0, () => this.#election?.step())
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
    if (link === this.#link) return this.#election?.step()
    this.#link = link
    this.#isLeaving = false
    link.onMessage(FLOATING_MESSAGE, (from, bytes) => {
      if (link === this.#link) this.#election?.hear(from, bytes)
    })
    void this.#setUp(link)
  }

  /** Asks the other nodes to leave this node's addresses with it during a planned restart. */
  async prepareRestart(): Promise<void> {
    const election = this.#election
    election?.extend(this.#parts.config.timers.restartSeconds)
    if (await this.#until(() => election?.isExtended !== false)) return
    this.#parts.log.warn('too few nodes extended the leases of floating addresses; they may move during the restart')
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
    this.#election = null
    this.#socket?.close()
    this.#socket = undefined
  }

  async #handOver(): Promise<void> {
    this.#isLeaving = true
    this.#election?.step()
    await this.#until(() => this.#devices.size === 0)
  }

  async #until(holds: () => boolean): Promise<boolean> {
    const { clock, config } = this.#parts
    const endMs = clock.nowMs() + WAIT.maxMs * config.timers.failureDetectionMultiplier
    while (!holds() && clock.nowMs() < endMs) await sleep(clock, WAIT.pollMs)
    return holds()
  }

  async #setUp(link: ClusterLink): Promise<void> {
    const { clock, log } = this.#parts
    while (link === this.#link && !this.#isLeaving) {
      try {
        return await this.#begin(link)
      } catch (err) {
        if (this.#once.isNew('set up', messageOf(err)))
          log.error({ err }, 'failed to set up floating addresses; retrying')
        await sleep(clock, SETUP_RETRY_MS)
      }
    }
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
    const { clock, config, host, ingress, reconciler } = this.#parts
    const { nodeId: self, records } = link
    await reconciler.apply() // it reads the interfaces
    const left = await leasedAddresses(host)
    if (link !== this.#link || this.#isLeaving) return
    const peers = (): string[] =>
      [...new Set([...records.nodes.keys(), ...link.peerIds])].filter(id =>
        id !== self && link.contact(id)?.hasLeft !== true
      )
    this.#election?.stop()
    this.#election = new Election({
      self,
      clock,
      peers,
      seconds: lifetimeSeconds(config.timers.failureDetectionMultiplier),
      saved: this.#savedGrants(),
      counters: link.floatingCounters,
      save: makeGrantSaver(config.paths.state, this.#parts.state.disk, error => this.#warn('save the leases', error)),
      addresses: () => records.floating.keys(),
      hasMajorityRule: () =>
        needsMajority(link.replica.may('take floating addresses') ? records.facts.onPartition : 'majority',
          records.facts.nodes, peers().length + 1 - records.facts.nodes.size),
      standing: address => this.#standing(link, address),
      rivals: address =>
        [...records.facts.nodes.values()].filter(node =>
          node.id !== self && isRunning(node) && node.availability !== 'drain'
          && link.contact(node.id)?.isDoubtful === false
          && meetsAll(records.floating.get(address)?.constraints ?? [], node)
        ).map(({ id }) => id),
      send: (to, bytes) => link.sendNow(to, bytes),
      put: (address, seconds) => this.#put(address, seconds),
      remove: address => this.#remove(address),
      announce: address => this.#announce(address),
      setClosed: (address, isClosed) => ingress.setClosed(address, isClosed),
      onChange: (address, reason) => this.#changed(address, reason),
    })
    for (const { address, index, seconds } of left) {
      this.#devices.set(address, { index })
      this.#election.adopt(address, seconds - 1)
    }
    this.#election.step()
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
    const { log } = this.#parts
    const place = this.placeOf(address)
    if (reason !== null) {
      return log.info({ address, reason: isObstacle(place) ? `this node ${place.text}` : reason },
        'floating address released')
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
