// Records the connections that bypass the packet workers: on egress interfaces, and between routed pods and their host.
//
// Conntrack's events show new connections, and its table shows which old ones carry traffic. Denied packets leave no
// entry there, so they come from the log of the policy rules.
import { messageOf } from '../../../base/errors.ts'
import { IpAddress, parseIpPrefix } from '../../../base/ip.ts'
import { putLast } from '../../../base/lru.ts'
import { ipv6Of } from '../../../cluster/networks/dual-stack.ts'
import type { Direction } from '../../../cluster/policy/spec.ts'
import { areConntrackEventsOff } from '../../../kernel/device/sysctl.ts'
import type { TrackedConnection } from '../../../kernel/firewall/conntrack-message.ts'
import { type ConntrackWatch, watchConntrack } from '../../../kernel/firewall/conntrack-watch.ts'
import { addressesOnHost } from '../../network/networks/plugs.ts'
import type { LoggedAttempt } from '../../network/policy/gateway-log.ts'
import type { NetworkRecord } from '../../store/state.ts'
import type { KnownEnd } from './address-book.ts'
import { type End, protocolName, type Sighting } from './ends.ts'
import { NODE_FLOWS_MAX, UNANSWERED_MS } from './limits.ts'
import type { SourceParts } from './source.ts'

/** The pause between two listings of conntrack's table. */
const LIST_PAUSE_MS = 2000
const EARLY_IDS_MAX = 65_536
/** Timeouts are whole seconds. */
const EXPIRY_JITTER_MS = 1500
/** A reset removes a TCP entry without a reply at once. One that goes later than this has expired. */
const RESET_MS = 20_000
/** Denied packets from one source port are one connection, unless they pause for so long. */
const RETRY_MS = 70_000

type Edge = Readonly<
  { source: string; destination: string; protocol: string; port: number | null; originalPort: number | null }
>
/** The new connections of an edge in one read of the events. */
type Tally = { readonly sighting: Sighting; answered: number }
/** All entries of an edge. `uncounted`: those that are older than the collection, until one of them has traffic. */
type Listed = { readonly edge: Edge; readonly hasReply: boolean; expiryMs: number; uncounted: number }

export class GatewaySource {
  /** Why connections are missing. */
  problem: string | null = null
  readonly #parts: SourceParts
  #stopWatching = (): void => {}
  #watch: ConntrackWatch | null = null
  /** By conntrack's ID. */
  readonly #unanswered = new Map<number, Readonly<{ sighting: Sighting; atMs: number }>>()
  /** By edge, and by edge and source port. */
  readonly #deniedMs = new Map<string, number>()
  readonly #audited = new Map<string, Direction>()
  /** A connection may outlast its DNS record. */
  readonly #dnsNames = new Map<string, string>()
  #listed: Map<string, Listed> | null = null
  #listing = new Map<string, Listed>()
  /** When each of the two started. */
  #listedWallMs = 0
  #listingWallMs: number | null = null
  /**
   * Until the second listing ends, the connections that the first one takes for older than the collection, and with null
   * those that an event has counted. The event of a new connection can come before or after its entry.
   */
  #early: Map<number, Listed | null> | null = new Map()
  #nextListMs = 0

  constructor(parts: SourceParts) {
    this.#parts = parts
    try {
      this.#watch = watchConntrack()
      if (areConntrackEventsOff()) {
        this.problem = 'conntrack events are off; set the sysctl net.netfilter.nf_conntrack_events to 1'
      }
    } catch (error) {
      this.#fail(error)
    }
    this.#stopWatching = parts.state.tasks.watch((_, task) => {
      if (task === undefined) return
      this.#use(watch => {
        for (const address of addressesOnHost(parts.state, task)) watch.include(address)
      })
    })
  }

  read(): void {
    this.#use(watch => this.#readEvents(watch))
  }

  /** Lists the next part of conntrack's table, if one is due. Call it after read(). */
  list(): void {
    if (this.#parts.clock.nowMs() >= this.#nextListMs) this.#use(watch => this.#readTable(watch))
  }

  /** Call it before read(), so that a new connection has its audit mark. */
  noteLogged({ direction, peer, port, protocol, sourcePort, task, verdict }: LoggedAttempt): void {
    const { clock, flows } = this.#parts
    const [source, destination] = direction === 'egress' ? [task, peer] : [peer, task]
    const edge = { source, destination, protocol, port, originalPort: port }
    const key = keyOf(edge)
    if (verdict === 'audited') putLast(this.#audited, key, direction, NODE_FLOWS_MAX)
    else if (this.#audited.get(key) === direction) this.#audited.delete(key)
    const sighting = verdict === 'denied' ? this.#sightingOf(edge, verdict, direction) : null
    if (sighting === null) return
    const nowMs = clock.wallMs()
    if (nowMs - (this.#deniedMs.get(`${key} ${sourcePort}`) ?? -Infinity) < RETRY_MS) flows.touch(sighting, nowMs)
    else flows.add(sighting, 1, nowMs)
    for (const one of [key, `${key} ${sourcePort}`]) putLast(this.#deniedMs, one, nowMs, NODE_FLOWS_MAX)
  }

  close(): void {
    this.#stopWatching()
    this.#watch?.close()
    this.#watch = null
  }

  #use(action: (watch: ConntrackWatch) => void): void {
    try {
      if (this.#watch !== null) action(this.#watch)
    } catch (error) {
      this.#fail(error)
    }
  }

  #fail(error: unknown): void {
    this.close()
    this.problem = `cannot read conntrack (${messageOf(error)}); load the kernel module nf_conntrack_netlink`
  }

  #readEvents(watch: ConntrackWatch): void {
    const { clock, flows } = this.#parts
    const { connections, lost } = watch.read(clock.nowMs())
    const nowMs = clock.wallMs()
    // Most connections start and get their reply within one read, so only their sums reach the log.
    const tallies = new Map<string, Tally | null>()
    const started = new Map<number, Tally>()
    for (const connection of connections) {
      const { change, hasReply, id } = connection
      if (change === 'new') {
        const listed = this.#early?.get(id)
        if (listed != null) listed.uncounted -= 1
        this.#noteEarly(id, null)
        const edge = edgeOf(connection)
        const key = `${keyOf(edge)} ${edge.originalPort}`
        let tally = tallies.get(key)
        if (tally === undefined) {
          const sighting = this.#sightingOf(edge, 'unanswered')
          tallies.set(key, tally = sighting && { sighting, answered: 0 })
        }
        if (tally === null) continue
        started.set(id, tally)
      }
      if (!hasReply && change !== 'destroyed') continue
      const tally = started.get(id)
      started.delete(id)
      if (tally === undefined) this.#settle(id, hasReply, nowMs)
      else if (hasReply) tally.answered += 1
      else {
        this.#start(id, tally.sighting, nowMs)
        this.#settle(id, hasReply, nowMs)
      }
    }
    for (const [id, { sighting }] of started) this.#start(id, sighting, nowMs)
    for (const tally of tallies.values()) {
      if (tally !== null && tally.answered > 0)
        flows.add({ ...tally.sighting, verdict: 'answered' }, tally.answered, nowMs)
    }
    if (lost === 0) return
    // The ends of the waiting connections may be among the lost events.
    flows.lost += lost
    for (const [id, { atMs, sighting }] of this.#unanswered) {
      if (nowMs - atMs < UNANSWERED_MS) flows.attempt(String(id), sighting, -1, nowMs)
    }
    this.#unanswered.clear()
  }

  #start(id: number, sighting: Sighting, nowMs: number): void {
    putLast(this.#unanswered, id, { sighting, atMs: nowMs }, NODE_FLOWS_MAX)
    this.#parts.flows.attempt(String(id), sighting, 1, nowMs)
  }

  /** A connection has got its first reply, or has ended without one. */
  #settle(id: number, hasReply: boolean, nowMs: number): void {
    const { flows } = this.#parts
    const { atMs = 0, sighting } = this.#unanswered.get(id) ?? {}
    this.#unanswered.delete(id)
    if (sighting === undefined || !(hasReply || (sighting.protocol === 'tcp' && nowMs - atMs < RESET_MS))) return
    flows.attempt(String(id), sighting, -1, nowMs)
    flows.add({ ...sighting, verdict: hasReply ? 'answered' : 'refused' }, 1, nowMs)
  }

  /** Each packet postpones the expiry of its entry, so an edge whose last expiry moves has traffic. */
  #readTable(watch: ConntrackWatch): void {
    const { book, clock, flows } = this.#parts
    this.#listingWallMs ??= clock.wallMs()
    const { connections, isComplete } = watch.list()
    const nowMs = clock.nowMs()
    for (const connection of connections) {
      const { destination, hasReply, source, timeoutSeconds } = connection
      if ((book.localTask(source) ?? book.localTask(destination)) === undefined) continue
      const edge = edgeOf(connection)
      const key = `${keyOf(edge)} ${hasReply}`
      const listed = this.#listing.get(key) ?? { edge, hasReply, expiryMs: 0, uncounted: 0 }
      listed.expiryMs = Math.max(listed.expiryMs, nowMs + timeoutSeconds * 1000)
      if (this.#listed === null && connection.isOpen && !this.#early!.has(connection.id)) {
        listed.uncounted += 1
        this.#noteEarly(connection.id, listed)
      }
      if (this.#listing.size < (hasReply ? 2 : 1) * NODE_FLOWS_MAX) this.#listing.set(key, listed)
    }
    if (!isComplete) return
    for (const [key, listed] of this.#listing) {
      const before = this.#listed?.get(key)
      if (before === undefined) continue
      if (Math.abs(listed.expiryMs - before.expiryMs) < EXPIRY_JITTER_MS) {
        this.#listing.set(key, before)
        continue
      }
      // Denied packets postpone it too.
      if ((this.#deniedMs.get(keyOf(listed.edge)) ?? -Infinity) >= this.#listedWallMs) continue
      const sighting = this.#sightingOf(listed.edge, listed.hasReply ? 'answered' : 'unanswered')
      if (sighting === null) continue
      // The traffic is only known to be later than the previous listing, and must not outdate a newer verdict.
      if (before.uncounted > 0) flows.add(sighting, before.uncounted, this.#listedWallMs)
      else flows.touch(sighting, this.#listedWallMs)
    }
    if (this.#listed !== null) this.#early = null
    this.#listed = this.#listing
    this.#listedWallMs = this.#listingWallMs
    this.#listing = new Map()
    this.#listingWallMs = null
    this.#nextListMs = nowMs + LIST_PAUSE_MS
  }

  #noteEarly(id: number, listed: Listed | null): void {
    if (this.#early !== null && this.#early.size < EARLY_IDS_MAX) this.#early.set(id, listed)
  }

  /** null: no local task takes part, or the packet workers see the connection too. */
  #sightingOf(edge: Edge, verdict: Sighting['verdict'], denied?: Direction): Sighting | null {
    const { book, config, plane, policiesOf } = this.#parts
    const { originalPort, port, protocol } = edge
    const [from, to] = [book.localTask(edge.source), book.localTask(edge.destination)]
    const task = from ?? to
    if (task === undefined) return null
    const network = isInside(task.podNetwork, task === from ? edge.destination : edge.source) ? task.podNetwork! : null
    const endAt = (address: string): End => network === null ? book.outside(address) : book.inNetwork(network, address)
    const [source, destination] = [from ?? endAt(edge.source),
      to ?? this.#named(endAt(edge.destination), task.owner.taskId)]
    const isLocal = ({ view }: End): boolean => view.node === config.node.name
    const isTunneled = network !== null
      && [source, destination].some(end => end !== from && end !== to && !(end.view.kind === 'node' && isLocal(end)))
    const isBalanced = to === undefined && isLocal(destination)
      && book.published(protocol, edge.destination, port ?? 0) !== undefined
    if (denied === undefined && (isTunneled || isBalanced || this.#isHostAccess(edge, from, to))) return null
    const direction = denied ?? this.#audited.get(keyOf(edge)) ?? 'egress'
    const selected = direction === 'egress' ? source : destination
    const isAudited = denied === undefined && this.#audited.has(keyOf(edge))
      && plane.publisher.policies.selected.get(selected.owner?.taskId ?? '')?.[direction]?.isAudit === true
    const isMarked = denied !== undefined || isAudited
    return {
      source,
      destination,
      network: network?.name ?? null,
      protocol,
      port,
      verdict,
      hasNoBackend: false,
      isAudited,
      isAtDestination: false,
      publishedPort: to !== undefined && network === null && originalPort !== port ? originalPort : null,
      direction: isMarked ? direction : null,
      policies: isMarked ? policiesOf(selected, direction) : [],
    }
  }

  /** Whether it passes through the host's own endpoint in an exposed bridge network. */
  #isHostAccess({ destination, originalPort, protocol }: Edge, from: KnownEnd | undefined,
    to: KnownEnd | undefined): boolean {
    const { exposures, networks, tasks } = this.#parts.state
    const task = tasks.get((to ?? from)!.owner.taskId)
    const id = task?.wayOut?.bridge ?? ''
    const exposure = exposures.get(id)
    if (exposure === undefined) return false
    if (to === undefined) return [exposure.address, ipv6Of(networks.get(id)!, exposure.address)].includes(destination)
    return task!.boundPorts?.some(one => one.protocol === protocol && one.published === originalPort) !== true
  }

  #named(end: End, taskId: string): End {
    if (end.view.kind !== 'outside') return end
    const key = `${taskId} ${end.view.address}`
    const dnsName = this.#parts.dnsNameOf(taskId, end.view.address!) ?? this.#dnsNames.get(key)
    if (dnsName === undefined) return end
    putLast(this.#dnsNames, key, dnsName, NODE_FLOWS_MAX)
    return { view: { ...end.view, name: dnsName, dnsName } }
  }
}

function isInside(network: NetworkRecord | undefined, address: string): boolean {
  return [network?.subnet, network?.subnet6].some(subnet =>
    subnet !== undefined && parseIpPrefix(subnet).contains(IpAddress.tryParse(address)!)
  )
}

function edgeOf({ destination, originalPort, port, protocol, source }: TrackedConnection): Edge {
  return { source, destination, protocol: protocolName(protocol), port, originalPort }
}

function keyOf({ destination, port, protocol, source }: Edge): string {
  return `${source} ${destination} ${protocol} ${port}`
}
