// One host of an overlay. It runs in the control thread, and gets the program's calls from proxy.ts.
//
// A change has one direction. attach() and setVip() only write this host's claims into the gossiped table. #update()
// then derives the forwarding tables from the claims of all hosts, in the same way as when a peer's claim arrives.
import { setMaxListeners } from 'node:events'
import { systemClock as clock } from '../../base/clock.ts'
import { ConflictError, LimitError, NotFoundError } from '../../base/errors.ts'
import { macOf } from '../../base/ip.ts'
import { untilAborted } from '../../base/promises.ts'
import { Turns } from '../../base/turns.ts'
import { formatMeshAddress, type MeshAddress, sameAddress } from '../../cluster/mesh/address.ts'
import { SEEDS_MAX } from '../../cluster/swim/sync.ts'
import { probeTap, type TapFeatures } from '../../kernel/device/features.ts'
import { primeThreadPool } from '../../kernel/namespace/netns.ts'
import { OwnedNamespaces } from '../../kernel/namespace/owned-netns.ts'
import { PACKET_COUNTER_NAMES } from '../../path/counter-names.ts'
import { PORTS_MAX } from '../../path/fib/image.ts'
import { Forwarding } from '../forwarding/forwarding.ts'
import { type Port, vtepKey } from '../forwarding/values.ts'
import type { ClusterNode } from '../gossip.ts'
import type { Tunnel } from '../workers/tunnel.ts'
import { chooseAddress, PeerReservations } from './addresses.ts'
import { type Attachment, makeAttachment } from './attachment.ts'
import { claimKey, type ClaimValue, claimWrite, isShared } from './claims.ts'
import { Directory, NETWORK } from './directory.ts'
import { Draining } from './draining.ts'
import { checkPrivileges, findUnderlay, makeCallbackLog, nodeIdOf, openGossip, openTunnel,
  overlayMtu } from './engines.ts'
import { backendsInUse } from './flows.ts'
import { closedError, encodeError, type Notice } from './messages.ts'
import { ATTACH_OPTIONS, checkAssignable, checkNamespaceName, DRAIN_OPTIONS, ENDPOINT_FILTER, gatewayOf, parseOptions,
  parseSeeds, type Settings, VIP_OPTIONS, WAIT_OPTIONS } from './options.ts'
import { Queries } from './queries.ts'
import { PeerTunnels } from './tunnels.ts'
import type { Endpoint, Overlay } from './types.ts'
import { Waits } from './waits.ts'

/** Records which namespaces each process has created. */
const RUN_DIRECTORY = '/run/tapmesh-overlay'
const HOST_VIPS_MAX = 1024
const TAPS_CLOSED_AT_ONCE = 16
/** How often it checks whether draining backends still have connections. */
const SWEEP_MS = 200
/** How long join() waits for a peer's claims, and close() for the peers to learn that this host leaves. */
const SYNC_WAIT_MS = 5000
const LEAVE_WAIT_MS = 2000

type Attached = Attachment & Readonly<{ portId: number; port: Port }>

export class OverlayHost {
  readonly #settings: Settings
  readonly #node: string
  readonly #directory: Directory
  readonly #changes = new Turns(1)
  readonly #notify: (notice: Notice) => void
  /** Aborted when close() is called, and when the packet worker fails. */
  readonly #abort = new AbortController()
  readonly #failure = new AbortController()
  /** By namespace. */
  readonly #attached = new Map<string, Attached>()
  /** This host's claims, by address. */
  readonly #claims = new Map<string, ClaimValue>()
  /** Undo what #start() has done, last first. */
  readonly #stops: (() => unknown)[] = []
  #owned!: OwnedNamespaces
  #tunnel!: Tunnel
  #forwarding!: Forwarding
  #gossip!: ClusterNode
  #draining!: Draining
  #tunnels!: PeerTunnels
  #queries!: Queries
  #waits!: Waits
  #device!: Readonly<{ mtu: number; offload: TapFeatures }>
  #seeds = new Map<string, MeshAddress>()
  /** The address that the running attach() is about to claim. */
  #reserved: string | undefined
  #lastPortId = 0
  #haveMembersChanged = true
  #pendingSweep: NodeJS.Timeout | undefined
  #pendingUpdate: NodeJS.Immediate | undefined
  #closing: Promise<void> | undefined

  private constructor(settings: Settings, notify: (notice: Notice) => void) {
    this.#settings = settings
    this.#node = nodeIdOf(settings)
    this.#directory = new Directory(settings, notify)
    this.#notify = notify
    setMaxListeners(0, this.#failure.signal)
  }

  /** @param epoch higher than that of this host's earlier runs */
  static async open(settings: Settings, epoch: number, notify: (notice: Notice) => void): Promise<OverlayHost> {
    const host = new OverlayHost(settings, notify)
    try {
      await host.#start(epoch)
      return host
    } catch (error) {
      await host.close().catch(() => {})
      throw error
    }
  }

  async join(seeds: readonly string[], options: unknown = {}): Promise<void> {
    this.#checkOpen('join')
    const { timeoutMs } = parseOptions('join', WAIT_OPTIONS, options)
    const { address: host, gossipPort: port } = this.#settings
    const others = parseSeeds(seeds, port).filter(seed => !sameAddress(seed, { host, port }))
    if (others.length === 0) return
    const all = new Map([...this.#seeds, ...others.map(seed => [formatMeshAddress(seed), seed] as const)])
    if (all.size > SEEDS_MAX)
      throw new LimitError(`join: an overlay has at most ${SEEDS_MAX} seeds; one live host is enough`)
    this.#seeds = all
    this.#gossip.join([...all.values()])
    const seed = await this.#waits.forSeed(others, timeoutMs)
    // With the seed's claims, attach() refuses an address that is in use. Without them it is reported as a conflict.
    const { tables } = this.#gossip
    await this.#gossip.until(() => tables.peers().some(({ isEqual, name }) => name === seed && isEqual), SYNC_WAIT_MS)
    await this.#change('join', () => {})
  }

  async attach(namespace: string, options: unknown = {}): Promise<Endpoint> {
    checkNamespaceName(namespace)
    const { address: wanted, existing, interface: device, pid, ...rest } = parseOptions('attach', ATTACH_OPTIONS,
      options)
    const path = pid === undefined ? rest.path : `/proc/${pid}/ns/net`
    const isExisting = existing || path !== undefined
    const { subnet } = this.#settings
    if (wanted !== undefined) checkAssignable(subnet, wanted)
    const attach = async (): Promise<Endpoint> => {
      if (this.#attached.has(namespace)) {
        throw new ConflictError(`namespace "${namespace}" is already attached; detach it first`, { namespace })
      }
      const slot = this.#freeSlot()
      const address = this.#reserved = wanted ?? await this.#chooseAddress()
      const claim = { kind: 'endpoint', sinceMs: Math.floor(clock.wallMs()), namespace } as const
      this.#checkUnclaimed(address, claim)
      const attachment = await makeAttachment(this.#owned,
        { ...this.#device, namespace, isExisting, path, device, address, prefixLength: subnet.length })
      const portId = ++this.#lastPortId
      const port = { network: NETWORK, slot, address, mac: macOf(address), netns: namespace, device }
      this.#attached.set(namespace, { ...attachment, portId, port })
      this.#forwarding.taps.set(portId, attachment.tap)
      try {
        this.#claim(address, claim)
      } catch (error) {
        await this.#detach(namespace)
        throw error
      }
      this.#update()
      const state = this.#directory.endpoints.get(claimKey(this.#node, address))?.state ?? 'conflict'
      return { address, host: this.#settings.name, namespace, state }
    }
    return this.#change('attach', () => attach().finally(() => this.#reserved = undefined))
  }

  async detach(namespace: string): Promise<void> {
    checkNamespaceName(namespace)
    await this.#change('detach', () => this.#detach(namespace))
  }

  async setVip(address: string, options: unknown): Promise<void> {
    checkAssignable(this.#settings.subnet, address)
    const { backends: namespaces, scheduler } = parseOptions('setVip', VIP_OPTIONS, options)
    await this.#change('setVip', () => {
      const backends = namespaces.map(namespace => this.#find(namespace).port.address)
      const before = this.#claims.get(address)
      if (before === undefined && [...this.#claims.values()].filter(isVip).length >= HOST_VIPS_MAX) {
        throw new LimitError(`cannot set VIP ${address}: a host has at most ${HOST_VIPS_MAX} VIPs; remove one first`)
      }
      const claim = { kind: 'vip', sinceMs: before?.sinceMs ?? Math.floor(clock.wallMs()), scheduler,
        backends } as const
      this.#checkUnclaimed(address, claim)
      this.#claim(address, claim)
    })
  }

  async removeVip(address: string): Promise<void> {
    await this.#change('removeVip', () => {
      if (isVip(this.#claims.get(address))) return this.#claim(address, null)
      throw new NotFoundError(`VIP ${address} is not set on this host; remove it on the hosts that have set it`)
    })
  }

  async drain(namespace: string, options: unknown = {}): Promise<void> {
    checkNamespaceName(namespace)
    const { timeoutMs } = parseOptions('drain', DRAIN_OPTIONS, options)
    const address = await this.#change('drain', () => {
      const { port } = this.#find(namespace)
      this.#leaveVips(port.address)
      return port.address
    })
    await this.#waits.forDrain(namespace, address, timeoutMs, () => this.#draining.hasBackend(address))
  }

  async waitForEndpoint(filter: unknown, options: unknown = {}): Promise<Endpoint> {
    this.#checkOpen('waitForEndpoint')
    const wanted = parseOptions('waitForEndpoint', ENDPOINT_FILTER, filter)
    const { timeoutMs } = parseOptions('waitForEndpoint', WAIT_OPTIONS, options)
    if (wanted.address !== undefined) checkAssignable(this.#settings.subnet, wanted.address)
    const newestOwn = () => [...this.#forwarding.ports.values()].at(-1)?.address
    const endpoint = await this.#waits.forEndpoint(wanted, timeoutMs, newestOwn)
    await this.#caughtUp()
    return endpoint
  }

  /** Undefined once it closes, because that closes the sockets whose drops it reads. */
  counters(): ReturnType<Overlay['counters']> | undefined {
    if (this.#closing !== undefined) return undefined
    const { datapath } = this.#tunnel
    const counters = datapath.counts()
    for (const [released, standard] of PACKET_COUNTER_NAMES) counters[standard] = counters[released]!
    return { counters, drops: datapath.drops() }
  }

  /** Reports the error and closes, because peers must stop sending to a host that no longer forwards. */
  fail(error: unknown): void {
    if (this.#closing !== undefined) return
    this.#notify({ type: 'error', error: encodeError(error, 'TM_PLANE'), isFatal: true })
    this.close().catch(() => {}) // the program's call of close() gets the same promise
  }

  close(): Promise<void> {
    this.#abort.abort()
    return this.#closing ??= this.#changes.run(async () => {
      clearImmediate(this.#pendingUpdate)
      clearTimeout(this.#pendingSweep)
      const errors: unknown[] = []
      for (const stop of this.#stops.toReversed()) {
        await Promise.resolve().then(stop).catch(error => errors.push(error))
      }
      if (errors.length > 0) throw errors[0]
    })
  }

  async #start(epoch: number): Promise<void> {
    const settings = this.#settings
    const log = makeCallbackLog(settings)
    checkPrivileges()
    await primeThreadPool()
    const underlay = await findUnderlay(settings)
    const mtu = overlayMtu(settings, underlay)
    const offload = probeTap({ tcp: true, udp: true }, feature => log.info({ feature }, 'TAP offload not available'))
    this.#device = { mtu, offload }

    this.#owned = await OwnedNamespaces.open(RUN_DIRECTORY)
    // If the program exits without close(), the kernel removes everything else.
    const deleteNamespaces = (): void => this.#owned.close()
    process.once('exit', deleteNamespaces)
    this.#stops.push(() => {
      process.off('exit', deleteNamespaces)
      deleteNamespaces()
    })
    this.#stops.push(
      () => Promise.all([...this.#attached.values()].map(one => one.remove())),
    )

    const tunnel = this.#tunnel = await openTunnel(settings, underlay, offload, log)
    const forwarding = this.#forwarding = new Forwarding(tunnel)
    this.#stops.push(() => tunnel.stop(), () => this.#closeTaps())
    this.#draining = new Draining(forwarding.services)
    const { name, staticPeers, subnet, vni, vxlanPort } = settings
    forwarding.networks.set(NETWORK, { vni, mtu, subnet: String(subnet), gateway: gatewayOf(subnet), isStrict: true })
    for (const address of staticPeers) {
      forwarding.staticVteps.set(vtepKey(NETWORK, address), { network: NETWORK, address, port: vxlanPort })
    }
    forwarding.publish()
    tunnel.onPortDead = ({ portId }) => this.#interfaceDeleted(portId)

    const directory = this.#directory
    const gossip = this.#gossip = await openGossip(settings, epoch, log, rows => {
      directory.apply(rows)
      if (rows.length === 0) this.#haveMembersChanged = true
      this.#updateSoon()
    })
    this.#stops.push(() => gossip.close(), () => gossip.leave(LEAVE_WAIT_MS))
    this.#tunnels = new PeerTunnels({ settings, gossip, tunnel, log, onChange: () => this.#updateSoon() })
    this.#stops.push(() => this.#tunnels.close())
    const reservations = new PeerReservations()
    const queries = this.#queries = new Queries(gossip, clock, {
      claims: (address, peer) =>
        address === this.#reserved || directory.claimsFor(address).length > 0 || !reservations.reserve(peer, address),
      balances: address => this.#draining.hasBackend(address),
      reaches: async (address, host) => {
        const isKnown = directory.findEndpoint({ address, host }) !== undefined
        if (isKnown) await this.#caughtUp()
        return isKnown
      },
    })
    this.#waits = new Waits({ name, clock, gossip, directory, queries, closing: this.#abort.signal })
    this.#updateSoon()
    tunnel.failed.catch(error => {
      this.#failure.abort()
      this.fail(error)
    })
  }

  /** Waits until the packet worker has handled all earlier updates, or has failed. */
  async #caughtUp(): Promise<void> {
    await untilAborted(this.#tunnel.datapath.caughtUp(), this.#failure.signal).catch(() => {})
  }

  /** The kernel takes milliseconds to delete a TAP. With all of them at once, the worker could miss its time to stop. */
  async #closeTaps(): Promise<void> {
    const { taps } = this.#forwarding
    while (taps.size > 0) {
      for (const portId of [...taps.keys()].slice(0, TAPS_CLOSED_AT_ONCE)) taps.delete(portId)
      this.#forwarding.publish()
      await this.#caughtUp()
    }
  }

  /** A peer that does not respond cannot object. If it has chosen the same address, that is reported as a conflict. */
  #chooseAddress(): Promise<string> {
    const directory = this.#directory
    return chooseAddress({
      subnet: this.#settings.subnet,
      clock,
      isFree: address => directory.claimsFor(address).length === 0,
      reserve: async address => {
        this.#reserved = address
        const asked = directory.peerNames('alive').map(peer => this.#queries.ask(peer, 'claims', address))
        return !(await Promise.all(asked)).includes('yes')
      },
      release: () => this.#reserved = undefined,
    })
  }

  /** Runs after the earlier changes, and resolves when the packet worker forwards by the result. */
  async #change<Value>(call: string, change: () => Value | Promise<Value>): Promise<Value> {
    this.#checkOpen(call)
    return this.#changes.run(async () => {
      const value = await change()
      this.#update()
      await this.#sweep()
      await this.#caughtUp()
      return value
    })
  }

  /** Removes the draining backends whose connections have ended. */
  async #sweep(): Promise<void> {
    if (this.#draining.isEmpty) return
    await this.#draining.sweep(async () => {
      await this.#caughtUp()
      return backendsInUse(this.#tunnel.datapath.flows, this.#forwarding)
    })
    if (this.#closing === undefined) this.#publish()
  }

  #updateSoon(): void {
    if (this.#closing !== undefined || this.#waits === undefined) return
    this.#pendingUpdate ??= setImmediate(() => this.#update())
  }

  #update(): void {
    clearImmediate(this.#pendingUpdate)
    this.#pendingUpdate = undefined
    const directory = this.#directory
    if (this.#haveMembersChanged) this.#tunnels.followMembers()
    this.#haveMembersChanged = false
    directory.follow(this.#gossip, peer => this.#tunnels.stateOf(peer))
    directory.writeTo({ remotes: this.#forwarding.remotes, services: this.#draining.wanted })
    directory.writePortsTo(this.#forwarding, this.#attached.values())
    this.#draining.followEndpoints(address => directory.findEndpoint({ address }) !== undefined)
    this.#publish()
  }

  #publish(): void {
    this.#forwarding.publish()
    if (this.#draining.isEmpty || this.#closing !== undefined) return
    this.#pendingSweep ??= setTimeout(() => {
      this.#pendingSweep = undefined
      void this.#sweep()
    }, SWEEP_MS)
  }

  /** @param value null withdraws the claim */
  #claim(address: string, value: ClaimValue | null): void {
    this.#gossip.write([claimWrite(this.#node, address, value)])
    if (value === null) this.#claims.delete(address)
    else this.#claims.set(address, value)
  }

  #checkUnclaimed(address: string, wanted: ClaimValue): void {
    if (this.#pendingUpdate !== undefined) this.#update()
    for (const claim of this.#directory.claimsFor(address)) {
      const isOwn = claim.node === this.#node
      if (isShared(claim, wanted) || (isOwn && isVip(claim) && isVip(wanted))) continue
      const host = isOwn ? 'this host' : `host ${this.#gossip.members().find(({ id }) => id === claim.node)?.name}`
      const user = isVip(claim) ? `a VIP with the scheduler ${claim.scheduler}` : `namespace "${claim.namespace}"`
      const advice = isVip(claim) && isVip(wanted) ? 'use the same scheduler on all hosts' : 'use another address'
      throw new ConflictError(`address ${address} is already in use by ${user} on ${host}; ${advice}`, { address })
    }
  }

  async #detach(namespace: string): Promise<void> {
    const attached = this.#find(namespace)
    this.#withdraw(attached)
    this.#attached.delete(namespace)
    this.#update()
    await this.#caughtUp()
    await attached.remove()
  }

  /** Gives up the TAP, the address, and the namespace's place in this host's VIPs. A second call does nothing. */
  #withdraw({ port: { address }, portId }: Attached): void {
    if (!this.#forwarding.taps.delete(portId)) return
    this.#leaveVips(address)
    this.#claim(address, null)
  }

  #leaveVips(address: string): void {
    for (const [vip, claim] of this.#claims) {
      if (!isVip(claim) || !claim.backends.includes(address)) continue
      this.#claim(vip, { ...claim, backends: claim.backends.filter(backend => backend !== address) })
    }
  }

  /** The namespace stays attached, because only the program may decide to delete it. */
  #interfaceDeleted(portId: number): void {
    const attached = [...this.#attached.values()].find(one => one.portId === portId)
    if (attached === undefined || this.#closing !== undefined) return
    const { device, netns: namespace } = attached.port
    this.#withdraw(attached)
    this.#update()
    const message =
      `interface ${device} of namespace "${namespace}" was deleted; detach the namespace and attach it again`
    const error = encodeError(new NotFoundError(message, { namespace }), 'TM_NOT_FOUND')
    this.#notify({ type: 'error', error, isFatal: false })
  }

  #find(namespace: string): Attached {
    const attached = this.#attached.get(namespace)
    if (attached !== undefined) return attached
    throw new NotFoundError(`namespace "${namespace}" is not attached on this host; attach it first`, { namespace })
  }

  #freeSlot(): number {
    const used = new Set(Array.from(this.#attached.values(), ({ port }) => port.slot))
    for (let slot = 0; slot < PORTS_MAX; slot += 1) if (!used.has(slot)) return slot
    throw new LimitError(`cannot attach a namespace: a host has at most ${PORTS_MAX}; detach one first`)
  }

  #checkOpen(call: string): void {
    if (this.#closing !== undefined) throw closedError(call)
  }
}

function isVip<Value extends ClaimValue>(claim: Value | undefined): claim is Value & { kind: 'vip' } {
  return claim?.kind === 'vip'
}
