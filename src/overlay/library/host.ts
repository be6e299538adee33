// One host of an overlay, behind the interface `Overlay`.
//
// A change has one direction. attach() and setVip() only write this host's claims into the gossiped table. #update()
// then derives the forwarding tables from the claims of all hosts, in the same way as when a peer's claim arrives.
import { sleep, systemClock as clock } from '../../base/clock.ts'
import { ConflictError, LimitError, NotFoundError, TapmeshError, UsageError } from '../../base/errors.ts'
import { macOf } from '../../base/ip.ts'
import { Turns } from '../../base/turns.ts'
import { formatMeshAddress, type MeshAddress, sameAddress } from '../../cluster/mesh/address.ts'
import { SEEDS_MAX } from '../../cluster/swim/sync.ts'
import { probeTap, type TapFeatures } from '../../kernel/device/features.ts'
import { primeThreadPool } from '../../kernel/namespace/netns.ts'
import { OwnedNamespaces } from '../../kernel/namespace/owned-netns.ts'
import { PORTS_MAX } from '../../path/fib/image.ts'
import { Forwarding } from '../forwarding/forwarding.ts'
import type { Port } from '../forwarding/values.ts'
import type { ClusterNode } from '../gossip.ts'
import type { Tunnel } from '../workers/tunnel.ts'
import { type Attachment, makeAttachment } from './attachment.ts'
import { type ClaimValue, claimWrite, isShared } from './claims.ts'
import { Directory, NETWORK } from './directory.ts'
import { checkPrivileges, findUnderlay, makeCallbackLog, nodeIdOf, openGossip, openTunnel,
  overlayMtu } from './engines.ts'
import { ATTACH_OPTIONS, checkAssignable, checkNamespaceName, gatewayOf, JOIN_OPTIONS, parseOptions, parseSeeds,
  type Settings, VIP_OPTIONS } from './options.ts'
import type { AttachOptions, Endpoint, Overlay, OverlayEvent, Peer, Vip, VipOptions } from './types.ts'

/** Records which namespaces each process has created. */
const RUN_DIRECTORY = '/run/tapmesh-overlay'
const HOST_VIPS_MAX = 1024
const TAPS_CLOSED_AT_ONCE = 16
const JOIN_POLL_MS = 20
/** How long join() waits for a peer's claims, and close() for the peers to learn that this host leaves. */
const SYNC_WAIT_MS = 5000
const LEAVE_WAIT_MS = 2000

type Attached = Attachment & Readonly<{ portId: number; port: Port }>

/** The packet workers of a process share one numbering of VTEPs: see path/vtep-numbers.ts. */
let isOpen = false

export class OverlayHost implements Overlay {
  readonly #settings: Settings
  readonly #node: string
  readonly #directory: Directory
  readonly #changes = new Turns(1)
  readonly #listeners = new Set<(event: OverlayEvent) => void>()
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
  #device!: Readonly<{ mtu: number; offload: TapFeatures }>
  #seeds = new Map<string, MeshAddress>()
  #lastPortId = 0
  #pendingUpdate: NodeJS.Immediate | undefined
  #closing: Promise<void> | undefined

  private constructor(settings: Settings) {
    this.#settings = settings
    this.#node = nodeIdOf(settings)
    this.#directory = new Directory(settings, event => this.#emit(event))
  }

  static async open(settings: Settings): Promise<Overlay> {
    if (isOpen) {
      throw new ConflictError(
        'this process already has an open overlay; await its close() first, or use another process',
      )
    }
    const host = new OverlayHost(settings)
    isOpen = true
    try {
      await host.#start()
      return host
    } catch (error) {
      await host.close().catch(() => {})
      throw error
    }
  }

  async join(seeds: readonly string[], options: unknown = {}): Promise<void> {
    this.#checkOpen('join')
    const { timeoutMs } = parseOptions('join', JOIN_OPTIONS, options)
    const { address: host, gossipPort: port } = this.#settings
    const others = parseSeeds(seeds, port).filter(seed => !sameAddress(seed, { host, port }))
    if (others.length === 0) return
    const all = new Map([...this.#seeds, ...others.map(seed => [formatMeshAddress(seed), seed] as const)])
    if (all.size > SEEDS_MAX)
      throw new LimitError(`join: an overlay has at most ${SEEDS_MAX} seeds; one live host is enough`)
    this.#seeds = all
    this.#gossip.join([...all.values()])
    const seed = await this.#awaitSeed(others, timeoutMs)
    // With the seed's claims, attach() refuses an address that is in use. Without them it is reported as a conflict.
    const { tables } = this.#gossip
    await this.#gossip.until(() => tables.peers().some(({ isEqual, name }) => name === seed && isEqual), SYNC_WAIT_MS)
    await this.#change('join', () => {})
  }

  async attach(namespace: string, options: AttachOptions): Promise<void> {
    checkNamespaceName(namespace)
    const { address, existing: isExisting, interface: device } = parseOptions('attach', ATTACH_OPTIONS, options)
    const { subnet } = this.#settings
    checkAssignable(subnet, address)
    await this.#change('attach', async () => {
      if (this.#attached.has(namespace)) {
        throw new ConflictError(`namespace "${namespace}" is already attached; detach it first`, { namespace })
      }
      const slot = this.#freeSlot()
      const claim = { kind: 'endpoint', sinceMs: Math.floor(clock.wallMs()), namespace } as const
      this.#checkUnclaimed(address, claim)
      const attachment = await makeAttachment(this.#owned,
        { ...this.#device, namespace, isExisting, device, address, prefixLength: subnet.length })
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
    })
  }

  async detach(namespace: string): Promise<void> {
    checkNamespaceName(namespace)
    await this.#change('detach', () => this.#detach(namespace))
  }

  async setVip(address: string, options: VipOptions): Promise<void> {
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

  peers(): Peer[] {
    return this.#read('peers', this.#directory.peers)
  }

  endpoints(): Endpoint[] {
    return this.#read('endpoints', this.#directory.endpoints)
  }

  vips(): Vip[] {
    return this.#read('vips', this.#directory.vips)
  }

  counters(): ReturnType<Overlay['counters']> {
    this.#checkOpen('counters')
    const { datapath } = this.#tunnel
    return { counters: datapath.counts(), drops: datapath.drops() }
  }

  watch(listener: (event: OverlayEvent) => void): () => void {
    this.#checkOpen('watch')
    if (typeof listener !== 'function') throw new UsageError('watch: the listener must be a function')
    const own = (event: OverlayEvent): void => listener(event)
    this.#listeners.add(own)
    return () => void this.#listeners.delete(own)
  }

  close(): Promise<void> {
    return this.#closing ??= this.#changes.run(async () => {
      clearImmediate(this.#pendingUpdate)
      const errors: unknown[] = []
      for (const stop of this.#stops.toReversed()) {
        await Promise.resolve().then(stop).catch(error => errors.push(error))
      }
      isOpen = false
      if (errors.length > 0) throw errors[0]
    })
  }

  async #start(): Promise<void> {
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
    const { subnet, vni } = settings
    forwarding.networks.set(NETWORK, { vni, mtu, subnet: String(subnet), gateway: gatewayOf(subnet), isStrict: true })
    forwarding.publish()
    tunnel.onPortDead = ({ portId }) => this.#interfaceDeleted(portId)

    this.#gossip = await openGossip(settings, log, rows => {
      this.#directory.apply(rows)
      this.#updateSoon()
    })
    this.#stops.push(() => this.#gossip.close(), () => this.#gossip.leave(LEAVE_WAIT_MS))
    // Peers must stop sending to a host that no longer forwards.
    tunnel.failed.catch((error: Error) => {
      this.#emit({ type: 'error', error, isFatal: true })
      this.close().catch(() => {}) // the program's own call of close() returns the same promise
    })
  }

  /** The kernel takes milliseconds to delete a TAP. With all of them at once, the worker could miss its time to stop. */
  async #closeTaps(): Promise<void> {
    const { taps } = this.#forwarding
    const failed = this.#tunnel.failed.catch(() => {})
    while (taps.size > 0) {
      for (const portId of [...taps.keys()].slice(0, TAPS_CLOSED_AT_ONCE)) taps.delete(portId)
      this.#forwarding.publish()
      await Promise.race([this.#tunnel.datapath.caughtUp(), failed])
    }
  }

  /** @returns the name of the first seed that is a live peer */
  async #awaitSeed(seeds: readonly MeshAddress[], timeoutMs: number): Promise<string> {
    const gossip = this.#gossip
    const endMs = clock.nowMs() + timeoutMs
    do {
      if (gossip.nameHolder !== null) {
        throw new ConflictError(
          `cannot join as "${this.#settings.name}": the host at ${gossip.nameHolder.host} has that name; `
            + 'set the option "name" to a unique one',
        )
      }
      const peer = gossip.members().find(({ address, state }) =>
        state === 'alive' && seeds.some(seed => sameAddress(seed, address))
      )
      if (peer !== undefined) return peer.name
      await sleep(clock, JOIN_POLL_MS)
      this.#checkOpen('join')
    } while (clock.nowMs() < endMs)
    throw new TapmeshError(
      'TM_UNREACHABLE',
      `cannot join ${seeds.map(formatMeshAddress).join(' or ')} within ${timeoutMs} ms (${gossip.joinFailure}); check `
        + 'that an overlay is open there with the same key, subnet, vni and vxlanPort, and that no firewall blocks it',
    )
  }

  /** Runs after the earlier changes, and resolves when the packet worker forwards by the result. */
  async #change(call: string, change: () => void | Promise<void>): Promise<void> {
    this.#checkOpen(call)
    await this.#changes.run(async () => {
      await change()
      this.#update()
      await this.#tunnel.datapath.caughtUp()
    })
  }

  #updateSoon(): void {
    if (this.#closing !== undefined || this.#gossip === undefined) return
    this.#pendingUpdate ??= setImmediate(() => this.#update())
  }

  #update(): void {
    clearImmediate(this.#pendingUpdate)
    this.#pendingUpdate = undefined
    const directory = this.#directory
    directory.follow(this.#gossip)
    directory.writeTo(this.#forwarding)
    directory.writePortsTo(this.#forwarding, this.#attached.values())
    this.#forwarding.publish()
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
    await this.#tunnel.datapath.caughtUp()
    await attached.remove()
  }

  /** Gives up the TAP, the address, and the namespace's place in this host's VIPs. A second call does nothing. */
  #withdraw({ port: { address }, portId }: Attached): void {
    if (!this.#forwarding.taps.delete(portId)) return
    for (const [vip, claim] of this.#claims) {
      if (!isVip(claim) || !claim.backends.includes(address)) continue
      this.#claim(vip, { ...claim, backends: claim.backends.filter(backend => backend !== address) })
    }
    this.#claim(address, null)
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
    this.#emit({ type: 'error', error: new NotFoundError(message, { namespace }), isFatal: false })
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

  /** Copies, so the program cannot change what the forwarding tables are derived from. */
  #read<Value>(call: string, values: ReadonlyMap<string, Value>): Value[] {
    this.#checkOpen(call)
    return structuredClone([...values.values()])
  }

  /** Listeners run after the change is complete, so they may call the overlay, and cannot interrupt a change. */
  #emit(event: OverlayEvent): void {
    for (const listener of this.#listeners) {
      const copy = event.type === 'error' ? event : structuredClone(event)
      queueMicrotask(() => this.#listeners.has(listener) && listener(copy))
    }
  }

  #checkOpen(call: string): void {
    if (this.#closing === undefined) return
    throw new TapmeshError('TM_CLOSED', `${call}: the overlay is closed; call openOverlay() for a new one`)
  }
}

function isVip<Value extends ClaimValue>(claim: Value | undefined): claim is Value & { kind: 'vip' } {
  return claim?.kind === 'vip'
}
