// This node in the election of the holders of floating addresses, for one membership. It gives the election the facts of
// the cluster and the host.
import { messageOf } from '../../../base/errors.ts'
import { EVERY_SECOND, type Loop } from '../../../base/loop.ts'
import { supports } from '../../../cluster/features/level.ts'
import { Election, type Standing } from '../../../cluster/floating/election.ts'
import { STEADY } from '../../../cluster/floating/fitness.ts'
import type { SavedGrants } from '../../../cluster/floating/grants.ts'
import { FLOATING_MESSAGE } from '../../../cluster/floating/message.ts'
import { lifetimeSeconds } from '../../../cluster/floating/timings.ts'
import { isRunning } from '../../../cluster/services/facts.ts'
import { needsMajority } from '../../../cluster/services/placement/minority.ts'
import { meetsAll } from '../../../cluster/services/spec/constraints.ts'
import { leasedAddresses } from '../../../kernel/netlink/leased-address.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import type { HostReconciler } from '../host/reconciler.ts'
import type { Ingress } from '../ingress/ingress.ts'
import type { Needs } from '../parts.ts'
import { type Impediment, localPortsOf, readyTasksOf, taskKeyOf } from './impediments.ts'
import { Lans } from './lans.ts'
import { NodeFitness } from './node-fitness.ts'
import { isObstacle, type LanDevice, type LanFacts, type Obstacle } from './place.ts'
import { makeGrantSaver, readGrants } from './saved-grants.ts'

export type CandidateParts = Needs<'config' | 'log' | 'clock' | 'loops' | 'state' | 'host'> & Readonly<{
  reconciler: Pick<HostReconciler, 'apply' | 'request' | 'settled'>
  ingress: Pick<Ingress, 'ports' | 'serves' | 'setClosed'>
}>

/** The host's interfaces, on which the results of the election are applied. */
type Lan = Readonly<{
  placeOf: (address: string) => LanDevice | Obstacle
  routes: () => LanFacts['routes']
  put: (address: string, seconds: number) => boolean
  remove: (address: string) => boolean
  announce: (address: string) => void
  /** An earlier daemon has left this address on the interface. */
  adopt: (address: string, index: number) => void
  /** @param reason why the address was released; null: it was taken */
  onChange: (address: string, reason: string | null) => void
  warn: (what: string, error: unknown) => void
}>

/**
 * How long a task waits for the addresses to move before it stops: until a task that has just started elsewhere counts,
 * and then for some renewals, which scale with `timers.failureDetectionMultiplier`.
 */
export const stopWaitMs = (multiplier: number): number => STEADY.firstMs + 3000 + 2000 * multiplier

export class FloatingCandidate {
  readonly #parts: CandidateParts
  readonly #lan: Lan
  readonly #link: ClusterLink
  readonly #setUps: Loop
  #election: Election | null = null
  #fitness: NodeFitness | null = null
  #lans: Lans | null = null
  #isSetUp = false
  #isLeaving = false

  constructor(parts: CandidateParts, lan: Lan, link: ClusterLink) {
    this.#parts = parts
    this.#lan = lan
    this.#link = link
    this.#setUps = parts.loops.add({ what: 'set up floating addresses', backoff: EVERY_SECOND }, () => this.#setUp())
    link.onMessage(FLOATING_MESSAGE, (from, bytes) => this.#election?.hear(from, bytes))
  }

  /** Null before the first follow() has set it up, and after close(). */
  get election(): Election | null {
    return this.#election
  }

  get hasAddresses(): boolean {
    return this.#link.records.floating.size > 0
  }

  impedimentsOf(address: string): readonly Impediment[] {
    return this.#link.records.floating.has(address) ? this.#fitness?.of(address).current ?? [] : []
  }

  /**
   * Whether a running task of this node may be stopped as planned. While clients need it for an address that could move to
   * a node with another task, it may not, for a limited time. Ask again until it may.
   */
  mayStop(task: string, service: string): boolean {
    const [link, election, fitness] = [this.#link, this.#election, this.#fitness]
    const definition = link.records.facts.services.get(service)
    if (election === null || fitness === null || definition === undefined) return true
    const { facts, floating } = link.records
    if (floating.size === 0 || localPortsOf(definition).length === 0) return true
    const waitedMs = fitness.noteStopping(task)
    election.step()
    const others = readyTasksOf(facts, service).map(({ node }) => node)
      .filter(node => supports(facts.nodes.get(node), 'floatingFitness'))
    const addresses = [...floating.keys()].filter(address =>
      election.wants(address) && fitness.of(address).current.some(({ key }) => key === taskKeyOf(service))
      && this.#rivals(address).some(node => others.includes(node))
    )
    if (addresses.length === 0) return true
    if (waitedMs < stopWaitMs(this.#parts.config.timers.failureDetectionMultiplier)) return false
    this.#parts.log.warn({ task, addresses }, 'stopping a task before its floating addresses have moved')
    return true
  }

  /** Rows have changed. */
  follow(): void {
    if (this.#isSetUp) this.reassess()
    else this.#setUps.run()
  }

  reassess(): void {
    this.#lans?.follow()
    this.#fitness?.invalidate()
    this.#election?.step()
  }

  /** From now on it hands its addresses over, and takes none. */
  withdraw(): void {
    this.#isLeaving = true
    this.#election?.step()
  }

  /** The addresses stay until their lifetimes end. */
  close(): void {
    this.#isLeaving = true
    this.#setUps.stop()
    this.#election?.stop()
    this.#lans?.close()
    this.#election = this.#fitness = this.#lans = null
  }

  async #setUp(): Promise<void> {
    if (this.#isSetUp || this.#isLeaving) return
    await this.#parts.reconciler.apply() // it reads the interfaces
    const left = await leasedAddresses(this.#parts.host)
    if (this.#isLeaving) return
    this.#begin(left)
    this.#isSetUp = true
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

  /** @param left the addresses that an earlier daemon has left on the host */
  #begin(left: Awaited<ReturnType<typeof leasedAddresses>>): void {
    const { clock, config, ingress, loops, reconciler } = this.#parts
    const [lan, link] = [this.#lan, this.#link]
    const { nodeId: self, records } = link
    const peers = (): string[] =>
      [...new Set([...records.nodes.keys(), ...link.peerIds])].filter(id =>
        id !== self && link.contact(id)?.hasLeft !== true
      )
    this.#election?.stop()
    this.#lans?.close()
    const parts = { clock, config, link, placeOf: lan.placeOf }
    const lans = this.#lans = new Lans({ ...parts, loops, routes: lan.routes, onChange: () => this.reassess(),
      onError: lan.warn })
    const fitness = this.#fitness = new NodeFitness({ ...parts, lans, ports: ingress.ports })
    this.#election = new Election({
      self,
      clock,
      peers,
      seconds: lifetimeSeconds(config.timers.failureDetectionMultiplier),
      saved: this.#savedGrants(),
      counters: link.floatingCounters,
      save: makeGrantSaver(config.paths.state, this.#parts.state.disk, error => lan.warn('save the leases', error)),
      addresses: () => records.floating.keys(),
      isCurrent: node => supports(records.facts.nodes.get(node), 'floatingFitness'),
      hasMajorityRule: address =>
        needsMajority(link.replica.may('take floating addresses')
          ? records.floating.get(address)?.onPartition ?? records.facts.onPartition : 'majority',
          records.facts.nodes, peers().length + 1 - records.facts.nodes.size),
      standing: address => this.#standing(address),
      fitness: address => fitness.of(address),
      rivals: address => this.#rivals(address),
      send: (to, bytes) => link.sendNow(to, bytes),
      put: lan.put,
      remove: lan.remove,
      announce: lan.announce,
      setClosed(address, isClosed, onApplied) {
        ingress.setClosed(address, isClosed)
        void reconciler.settled().then(onApplied)
      },
      onLan: (node, addresses) => lans.hear(node, addresses),
      onChange: lan.onChange,
    })
    for (const { address, index, seconds } of left) {
      lan.adopt(address, index)
      this.#election.adopt(address, seconds - 1)
    }
    this.reassess()
  }

  #rivals(address: string): string[] {
    const link = this.#link
    const { facts, floating } = link.records
    return [...facts.nodes.values()].filter(node =>
      node.id !== link.nodeId && isRunning(node) && node.availability !== 'drain'
      && link.contact(node.id)?.isDoubtful === false && meetsAll(floating.get(address)?.constraints ?? [], node)
    ).map(({ id }) => id)
  }

  #standing(address: string): Standing {
    const { nodeId, records, replica } = this.#link
    const [row, node] = [records.floating.get(address), records.facts.nodes.get(nodeId)]
    if (row === undefined || node === undefined || isObstacle(this.#lan.placeOf(address))) return 'unable'
    if (this.#isLeaving || !meetsAll(row.constraints, node)) return 'leaving'
    if (!replica.may('take floating addresses') || !this.#parts.ingress.serves(address)) return 'starting'
    return node.availability === 'drain' ? 'drained' : 'active'
  }
}
