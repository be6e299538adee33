// Decides which keys of encrypted networks a node holds, requests and discards, and which key it uses for each peer. It
// has no clock, sockets or randomness of its own.
import { compareNotices, type RingNotice } from '../identity/keyring.ts'
import type { NetworkKey } from './keys.ts'
import { NETWORK_KEYS_MAX, type SealingRow } from './rows.ts'

/**
 * A key that no peer needs any more still decrypts for this long, because peers may not have learned of the new one
 * yet.
 */
export const RETIRE_MS = 20_000

export type SealingPeer = SealingRow & Readonly<{ node: string; isHere: boolean }>

export type SealedFact = Readonly<{
  id: string
  createdAt: string
  /** "awaited": a task is about to join it. */
  use: 'served' | 'awaited' | 'none'
  /** Rows of the other nodes. */
  peers: readonly SealingPeer[]
}>

export class KeyHolder {
  /** Newest first. The array is replaced whenever a key is added or removed. */
  #keys: readonly NetworkKey[]
  readonly #drawSalt: () => string
  readonly #salts = new Map<string, string>()
  readonly #installed = new WeakSet<NetworkKey>()
  readonly #unneededSinceMs = new WeakMap<NetworkKey, number>()

  constructor(saved: readonly NetworkKey[], drawSalt: () => string) {
    this.#keys = saved
    this.#drawSalt = drawSalt
  }

  get keys(): readonly NetworkKey[] {
    return this.#keys
  }

  keysOf({ id, createdAt }: Pick<SealedFact, 'id' | 'createdAt'>): NetworkKey[] {
    return this.#keys.filter(key => key.network === id && key.createdAt === createdAt)
  }

  /**
   * Peers encrypt with a key as soon as they learn of it, so one that replaces another must be in the packet workers
   * first.
   */
  announced(network: Pick<SealedFact, 'id' | 'createdAt'>): NetworkKey[] {
    const keys = this.keysOf(network)
    const installed = keys.filter(key => this.#installed.has(key))
    return installed.length > 0 ? installed : keys
  }

  /** Records that all packet workers have these keys. */
  markInstalled(keys: readonly NetworkKey[]): void {
    for (const key of keys) this.#installed.add(key)
  }

  /** Undefined if this node does not serve the network. */
  saltOf(network: string): string | undefined {
    return this.#salts.get(network)
  }

  /** Whether a key must be requested from a manager. */
  lacks(network: SealedFact, ring: RingNotice): boolean {
    return network.use !== 'none' && isOlder(this.keysOf(network)[0], ring)
  }

  /** A discarded key never returns beside a newer one, because its replay windows are gone. */
  take(key: NetworkKey): void {
    if (isOlder(this.keysOf({ id: key.network, createdAt: key.createdAt })[0], key.ring)) this.#keys = [key, ...this.#keys]
  }

  /** Call when the packet workers were replaced: their sequence numbers restart at zero, so the salts must change. */
  restart(): void {
    this.#salts.clear()
  }

  /** Continues with the salt of an earlier process, whose keys with these IDs the packet workers already have. */
  resume(network: string, salt: string, keyIds: readonly string[]): void {
    this.#salts.set(network, salt)
    this.markInstalled(this.#keys.filter(({ id }) => keyIds.includes(id)))
  }

  renewSalt(network: string): void {
    this.#salts.set(network, this.#drawSalt())
  }

  /** @param networks all encrypted networks */
  step(nowMs: number, networks: readonly SealedFact[], ring: RingNotice): void {
    const served = new Set(networks.filter(({ use }) => use === 'served').map(({ id }) => id))
    for (const id of this.#salts.keys()) if (!served.has(id)) this.#salts.delete(id)
    for (const id of served) if (!this.#salts.has(id)) this.#salts.set(id, this.#drawSalt())
    const kept = networks.flatMap(network => this.#keep(nowMs, network, ring))
    if (kept.length < this.#keys.length) this.#keys = kept
  }

  #keep(nowMs: number, network: SealedFact, ring: RingNotice): NetworkKey[] {
    const keys = this.keysOf(network).slice(0, NETWORK_KEYS_MAX)
    // An unused key is kept until the next rotation: the node has known it anyway, and a restarted task then needs no
    // manager.
    if (network.use === 'none') return keys.filter(key => !isOlder(key, ring))
    const needed = new Set([keys[0], ...network.peers.filter(({ isHere }) => isHere).map(peer => commonKey(keys, peer))])
    for (const key of keys) {
      if (needed.has(key)) this.#unneededSinceMs.delete(key)
      else if (!this.#unneededSinceMs.has(key)) this.#unneededSinceMs.set(key, nowMs)
    }
    return keys.filter(key => nowMs - (this.#unneededSinceMs.get(key) ?? nowMs) < RETIRE_MS)
  }
}

/** The key that encrypts for a peer: the newest one that the peer has announced. */
export function commonKey(own: readonly NetworkKey[], peer: Pick<SealingRow, 'keys'>): NetworkKey | undefined {
  return own.find(({ id }) => peer.keys.includes(id))
}

function isOlder(key: NetworkKey | undefined, ring: RingNotice): boolean {
  return key === undefined || compareNotices(key.ring, ring) < 0
}
