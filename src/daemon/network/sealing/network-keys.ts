// The keys of encrypted networks on this node. A manager derives them, and a worker fetches them from a manager. They
// are stored on disk, announced to the other nodes, and passed to the packet workers. cluster/sealing/key-holder.ts
// decides which keys to hold.
import { randomBytes } from 'node:crypto'
import { ConflictError, messageOf } from '../../../base/errors.ts'
import { type Backoff, EVERY_SECOND, type Loop } from '../../../base/loop.ts'
import { settlesWithin } from '../../../base/promises.ts'
import { Turns } from '../../../base/turns.ts'
import { noticeOf } from '../../../cluster/identity/keyring.ts'
import { VNI_INGRESS } from '../../../cluster/networks/subnets.ts'
import { RpcError } from '../../../cluster/rpc/error.ts'
import type { Handler } from '../../../cluster/rpc/handlers.ts'
import { refuse } from '../../../cluster/rpc/protocol.ts'
import { KeyHolder, type SealedFact } from '../../../cluster/sealing/key-holder.ts'
import { keyStorePath, loadNetworkKeys, saveNetworkKeys } from '../../../cluster/sealing/key-store.ts'
import { deriveNetworkKey, type NetworkKey } from '../../../cluster/sealing/keys.ts'
import { mayHaveKey } from '../../../cluster/sealing/rights.ts'
import { FAULT_LETTERS_MAX, SALT_OCTETS, type SealingRow, sealingRowKey } from '../../../cluster/sealing/rows.ts'
import type { SealedTunnel } from '../../../path/sealing/associations.ts'
import { vtepNumber } from '../../../path/vtep-numbers.ts'
import { rightsFacts } from '../../store/records/facts.ts'
import type { ClusterLink, SealingLink } from '../../store/records/link.ts'
import { ownerOf } from '../../store/records/shapes.ts'
import { Saver } from '../../store/saver.ts'
import type { Needs } from '../parts.ts'
import { NO_CIPHER, probeCipher } from './cipher.ts'
import { sealingView } from './show.ts'
import type { SealingStore } from '../../../overlay/workers/sealing-store.ts'
import { compileTunnels, keepSalts, needsNewSalt, type ServedNetwork } from './tunnels.ts'
import type { SealingView } from '../../store/records/views.ts'

/** How often to check for a new key ring and for keys to discard, while this node has or needs any. */
const LOOK_MS = 1000
/** The first request for a key may have overtaken the row that entitles this node to it. */
const FETCH_BACKOFF: Backoff = { firstMs: 100, maxMs: 5000 }
const CALL_MS = 3000
const CALLS_AT_ONCE = 4
/** How long a task waits for the key of its network. */
const KEY_WAIT_MS = 8000

type Parts = Needs<'config' | 'log' | 'clock' | 'loops' | 'state' | 'plane'>
type Link = Pick<ClusterLink, 'identity' | 'nodeId' | 'records' | 'rpc'>
/** A key that this node has to fetch. `fault` is why a repeated request has failed. */
type Lack = { network: SealedFact; isAsking: boolean; hasFailed: boolean; fault: string | null }

export class NetworkKeys implements SealingLink {
  /** Without it this node holds no key, so the packet workers drop the frames of encrypted networks. */
  readonly hasCipher: boolean
  readonly #parts: Parts
  readonly #link: Link
  readonly #path: string
  readonly #holder: KeyHolder
  readonly #saver: Saver
  readonly #looks: Loop
  readonly #retries: Loop
  readonly #calls = new Turns(CALLS_AT_ONCE)
  readonly #closing = new AbortController()
  readonly #lacks = new Map<string, Lack>()
  readonly #waiting = new Set<Readonly<{ network: string; resolve: () => void }>>()
  #saved: readonly NetworkKey[]
  /**
   * The keys last passed to the packet workers, and the first table generation that had them; Infinity once the workers
   * have it.
   */
  #handed: { keys: readonly NetworkKey[]; generation: number } | null = null
  #served: ReadonlySet<string> = new Set()
  /** The store whose salts the holder has. */
  #store: SealingStore | null = null
  /** The first generation of tables that had the current tunnels. */
  #tunnelsGeneration = 0

  /** @throws ConfigError that names a damaged file of keys */
  constructor(parts: Parts, link: Link, hasCipher = probeCipher(), save = saveNetworkKeys) {
    const { clock, config, log, state: { disk, unsaved } } = parts
    this.hasCipher = hasCipher
    this.#parts = parts
    this.#link = link
    this.#path = keyStorePath(config.paths.state)
    this.#saved = hasCipher ? loadNetworkKeys(this.#path) : []
    this.#holder = new KeyHolder(this.#saved, () => randomBytes(SALT_OCTETS).toString('hex'))
    this.#saver = new Saver({ path: this.#path, clock, log, unsaved,
      write: () => disk.run(() => save(config.paths.state, this.#holder.keys)) })
    this.#looks = parts.loops.add({ what: 'update the keys of encrypted networks', backoff: EVERY_SECOND }, () => {
      const hasInstalled = this.#noteInstalled()
      if (this.#step() || hasInstalled) parts.plane.publisher.publishKeys()
    })
    this.#retries = parts.loops.add({ what: 'fetch the keys of encrypted networks', severity: 'warning',
      backoff: FETCH_BACKOFF, callsPeers: true, signal: this.#closing.signal },
    () => Promise.all([...this.#lacks.values()].filter(lack => !lack.isAsking).map(lack => this.#fetch(lack))))
  }

  /** Sets the networks in which this node has endpoints. Returns this node's rows, by key. */
  serve(networks: ReadonlySet<string>): Map<string, SealingRow> {
    const { datapath, publisher, tunnel: { sockets } } = this.#parts.plane
    const store = this.#followStore()
    // Until the resumed tables are replaced, tasks may still be waiting for adoption.
    this.#served = publisher.isHeld ? new Set([...networks, ...store.networks.map(({ id }) => id)]) : networks
    this.#step()
    for (const network of this.#servedNetworks()) if (needsNewSalt(store, network)) this.#holder.renewSalt(network.id)
    keepSalts(store, id => this.#holder.saltOf(id))
    return new Map(this.#facts().filter(({ use }) => use === 'served').map(network =>
      [sealingRowKey(this.#link.nodeId, network.id), {
        salt: this.#holder.saltOf(network.id)!, lanes: datapath.workers * sockets.senders.length,
        keys: this.#holder.announced(network).map(({ id }) => id), fault: this.#faultOf(network.id),
      }]))
  }

  tunnels(generation: number): readonly SealedTunnel[] {
    const store = this.#followStore()
    const before = store.tunnels
    if (this.#handed?.keys !== this.#holder.keys) this.#handed = { keys: this.#holder.keys, generation }
    if (this.#parts.plane.datapath.generation >= this.#tunnelsGeneration) store.reclaim()
    if (compileTunnels(store, this.#servedNetworks()) !== before) this.#tunnelsGeneration = generation
    return store.tunnels
  }

  async awaitKey(network: string): Promise<void> {
    if (this.hasCipher && await this.#keyArrives(network)) return
    const { identity, records } = this.#link
    const name = records.networks.get(network)?.name ?? network
    throw new ConflictError(`${identity.certificate.nodeName} has no key for encrypted network "${name}": `
      + `${this.#faultOf(network) ?? 'no manager has responded'}; run \`tapmesh doctor\``, { network: name })
  }

  view(id: string): SealingView {
    const { identity, records } = this.#link
    const [network] = this.#facts([id])
    return sealingView(network, { name: identity.certificate.nodeName, file: this.#path, fault: this.#faultOf(id),
      keys: network === undefined ? [] : this.#holder.keysOf(network) }, records)
  }

  /** Handles another member's request for a key. */
  readonly give: Handler<'network-key'> = ({ network: id }, { member }) => {
    const { identity: { authorityKey, ring }, records } = this.#link
    const network = records.networks.get(id)
    if (authorityKey === null || network?.encrypted !== true) {
      return refuse('no-content', `encrypted network ${id} not found on this manager`)
    }
    const requesters = [...records.requests.values()].filter(row => row.network === id).map(({ key }) => ownerOf(key))
    if (!mayHaveKey(member, { ...network, id, requesters }, rightsFacts(records, member.nodeId))) {
      return refuse('not-entitled', `${member.nodeName} has no task on encrypted network ${id}`)
    }
    return { key: deriveNetworkKey(authorityKey, ring, id, network.createdAt) }
  }

  close(): void {
    this.#closing.abort()
    this.#looks.stop()
    this.#saver.close()
  }

  /** The store of the current workers. The holder gets its salts, and no others. */
  #followStore(): SealingStore {
    const { nodeId, records } = this.#link
    const store = this.#parts.plane.datapath.sealing
    if (store === this.#store) return store
    const isFirst = this.#store === null
    this.#store = store
    this.#holder.restart()
    if (!isFirst) return store
    for (const { id, keyIds, salt } of store.networks) {
      // Peers that have seen another salt since then have forgotten what they received under this one.
      const announced = records.sealings.get(sealingRowKey(nodeId, id))?.salt ?? salt
      if (announced === salt) this.#holder.resume(id, salt, keyIds)
    }
    this.#served = new Set(store.networks.map(({ id }) => id))
    return store
  }

  #servedNetworks(): ServedNetwork[] {
    const { nodeId, records } = this.#link
    return this.#facts().flatMap(network => {
      const { id } = network
      const salt = this.#holder.saltOf(id)
      const vni = this.#parts.state.networks.get(id)?.vni
      if (salt === undefined || vni === undefined) return []
      const peers = network.peers.map(peer => ({ ...peer,
        address: vtepNumber(records.dataAddresses.get(peer.node)!.advertised),
        stamp: records.sealings.get(sealingRowKey(peer.node, id))!.stamp }))
      return [{ id, vni, own: { node: nodeId, salt }, keys: this.#holder.keysOf(network), peers }]
    })
  }

  #keyArrives(network: string): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const waiter = { network, resolve }
    this.#waiting.add(waiter)
    this.#looks.request(0)
    return settlesWithin(promise, KEY_WAIT_MS).finally(() => this.#waiting.delete(waiter))
  }

  #faultOf(network: string): string | null {
    return this.hasCipher ? this.#lacks.get(network)?.fault ?? null : NO_CIPHER
  }

  #facts(ids: Iterable<string> = this.#link.records.networks.keys()): SealedFact[] {
    const { nodeId, records } = this.#link
    const awaited = new Set([...this.#waiting].map(({ network }) => network))
    return [...ids].flatMap((id): SealedFact[] => {
      const network = records.networks.get(id)
      if (network?.encrypted !== true) return []
      const peers = [...records.nodes].flatMap(([node, { hidden }]) => {
        const row = records.sealings.get(sealingRowKey(node, id))
        return row === undefined || node === nodeId ? [] : [{ ...row, node, isHere: !hidden && !row.hidden }]
      })
      const use = this.#served.has(id) ? 'served' : awaited.has(id) || network.vni === VNI_INGRESS ? 'awaited' : 'none'
      return [{ id, createdAt: network.createdAt, use, peers }]
    })
  }

  /** Returns whether the packet workers have installed keys since the last call. */
  #noteInstalled(): boolean {
    if (this.#handed === null || this.#parts.plane.datapath.generation < this.#handed.generation) return false
    this.#holder.markInstalled(this.#handed.keys)
    this.#handed.generation = Infinity
    return true
  }

  /** Returns whether keys were added or removed. */
  #step(): boolean {
    this.#followStore()
    const holder = this.#holder
    const { authorityKey, ring } = this.#link.identity
    const notice = noticeOf(ring)
    const networks = this.#facts()
    const lacking = networks.filter(network => this.hasCipher && holder.lacks(network, notice))
    for (const id of this.#lacks.keys()) if (!lacking.some(network => network.id === id)) this.#lacks.delete(id)
    for (const network of lacking) {
      if (authorityKey === null) this.#noteLack(network)
      else holder.take(deriveNetworkKey(authorityKey, ring, network.id, network.createdAt))
    }
    holder.step(this.#parts.clock.nowMs(), networks, notice)
    for (const { network, resolve } of this.#waiting) if (holder.keys.some(key => key.network === network)) resolve()
    if (holder.keys.length + lacking.length > 0) this.#looks.request(LOOK_MS)
    if (holder.keys === this.#saved) return false
    this.#saved = holder.keys
    this.#saver.saveSurely()
    return true
  }

  /** The first request does not wait for the retries of other keys. */
  #noteLack(network: SealedFact): void {
    const known = this.#lacks.get(network.id)
    if (known !== undefined) return void (known.network = network)
    const lack: Lack = { network, isAsking: false, hasFailed: false, fault: null }
    this.#lacks.set(network.id, lack)
    void this.#fetch(lack)
  }

  async #fetch(lack: Lack): Promise<void> {
    const { network } = lack
    const link = this.#link
    const { signal } = this.#closing
    lack.isAsking = true
    try {
      await this.#calls.run(() => link.rpc.anyManager(async line => {
        const { key } = await line.call('network-key', { network: network.id })
        if (key.network !== network.id) throw line.unclear()
        this.#holder.take(key)
        if (!this.#holder.lacks(network, noticeOf(link.identity.ring))) return
        throw new RpcError('no-manager', `${line.peer.nodeName} has no newer key yet`)
      }, { signal, timeoutMs: CALL_MS }))
      if (this.#lacks.get(network.id) === lack) this.#lacks.delete(network.id)
    } catch (error) {
      if (!signal.aborted) this.#fetchFailed(lack, error)
    }
    lack.isAsking = false
    this.#looks.request(0)
  }

  #fetchFailed(lack: Lack, error: unknown): void {
    const fault = messageOf(error).replaceAll(/[^ -~]/g, '?').slice(0, FAULT_LETTERS_MAX)
    const name = this.#link.records.networks.get(lack.network.id)?.name
    this.#retries.fail(error instanceof RpcError ? new RpcError(error.reason, `network "${name}": ${fault}`) : error)
    if (!lack.hasFailed) {
      lack.hasFailed = true
      this.#retries.resetBackoff()
      this.#retries.request(FETCH_BACKOFF.firstMs)
    } else if (fault !== lack.fault) {
      lack.fault = fault
      this.#parts.plane.publisher.publishKeys()
    }
  }
}
