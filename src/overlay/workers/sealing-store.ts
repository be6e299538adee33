// Salts and keys of encrypted networks in the run directory, so that the next process can continue with them. They
// are valid only together with the ledger (path/sealing/ledger.ts), which holds a digest of their file. After any
// doubt both files are discarded, and new salts make new keys. Forwarding resumes with this file: keep its imports few.
import { hash } from 'node:crypto'
import { readFileSync, renameSync, rmSync, statfsSync, statSync, writeFileSync } from 'node:fs'
import { messageOf } from '../../base/errors.ts'
import { openSharedFile, type SharedFile, type SharedMemory, viewShared } from '../../kernel/io/shared-file.ts'
import type { Association, SealedTunnel } from '../../path/sealing/associations.ts'
import { counterAt, FIRST_MARK, LEDGER_DOUBLES, LEDGER_OFFSET, readLedger } from '../../path/sealing/ledger.ts'
import { makeReplayWindows, type ReplayWindows, skipBelow } from '../../path/sealing/replay-window.ts'
import { SEQUENCE_MAX } from '../../wire/sealed.ts'

/** Of both files. */
const VERSION = 1
export const LEDGER_FILE = 'encryption-ledger'
export const KEYS_FILE = 'encryption-keys'
const TMPFS_MAGIC = 0x01021994
/** Indexes in the ledger. A copy that is put back has another inode or change time. */
const INODE = 0
const CHANGED_MS = 1
/** While the keys file is being replaced, either version is valid. 0: none is. */
const DIGEST = 2
const NEXT_DIGEST = 3

/** Both directions between this node and a peer, under one network key. */
export type Pair = Readonly<{
  keyId: string
  /** The peer, its salt, and the stamp of the first row that had this salt. */
  node: string
  salt: string
  stamp: string
  outbound: Association
  inbound: SealedTunnel['inbound'][number]
}>

/** `node` and `salt` are this node's. `keyIds`: newest first. */
export type StoredNetwork = Readonly<{
  id: string; node: string; salt: string; keyIds: readonly string[]; pairs: readonly Pair[]
}>

export type StoreSpec = Readonly<{
  /** null: nothing is saved. */
  directory: string | null
  /** false: saved state is discarded. */
  isResumed: boolean
  workers: number
  sourcePorts: number
  onWarning: (facts: Record<string, unknown>, message: string) => void
}>

type Plain<T> = Omit<T, 'key' | 'windows'> & Readonly<{ key: string }>
type PlainPair = Omit<Pair, 'outbound' | 'inbound'>
  & Readonly<{ outbound: Plain<Association>; inbound: Plain<Association>; lanes: number; markAt: number }>
type KeysFile = Readonly<{
  networks: readonly (Omit<StoredNetwork, 'pairs'> & Readonly<{ pairs: readonly PlainPair[] }>)[]
  /** With the IDs of their associations. */
  tunnels: readonly Readonly<{ vni: number; address: number; outbound: string | null; inbound: readonly string[] }>[]
}>

export class SealingStore {
  readonly #spec: StoreSpec
  #networks: readonly StoredNetwork[] = []
  #tunnels: readonly SealedTunnel[] = []
  /** undefined: not needed yet; null: not available. */
  #ledger: Readonly<{ file: SharedFile; doubles: Float64Array }> | null | undefined
  /** 1 for each index of the ledger that is taken. */
  readonly #taken = new Uint8Array(LEDGER_DOUBLES).fill(1, 0, FIRST_MARK)
  #hasWarned = false

  /** Only the process that holds the forwarding lock may open it, after the previous holder's workers have ended. */
  constructor(spec: StoreSpec) {
    this.#spec = spec
    if (spec.directory === null) {
      this.#ledger = null
      return
    }
    try {
      if (spec.isResumed && this.#resume()) return
    } catch (error) {
      spec.onWarning({ reason: messageOf(error) }, 'saved encryption state discarded')
    }
    this.#ledger?.file.close()
    this.#ledger = undefined
    this.#remove(LEDGER_FILE, KEYS_FILE, `${KEYS_FILE}.new`)
  }

  /** As last saved, by this process or the previous one. */
  get networks(): readonly StoredNetwork[] {
    return this.#networks
  }

  get tunnels(): readonly SealedTunnel[] {
    return this.#tunnels
  }

  /** For the workers. Available after the first `makeWindows`. */
  get ledger(): SharedMemory | undefined {
    return this.#ledger?.file.memory
  }

  /** Empty windows for a new inbound key. If the ledger has no space for their marks, their network is not saved. */
  makeWindows(lanes: number): ReplayWindows {
    const doubles = this.#requireLedger()
    if (doubles === undefined) return makeReplayWindows(lanes)
    const taken = this.#taken
    for (let at = taken.indexOf(0); at >= 0 && at + lanes <= LEDGER_DOUBLES; at = taken.indexOf(0, at + 1)) {
      if (taken.subarray(at, at + lanes).includes(1)) continue
      taken.fill(1, at, at + lanes)
      for (let lane = 0; lane < lanes; lane++) put(doubles, at + lane, LEDGER_OFFSET)
      return makeReplayWindows(lanes, at)
    }
    this.#warn('too many peers and encrypted networks')
    return makeReplayWindows(lanes)
  }

  /** Frees the marks of keys that are gone. Call it only when all workers have the tunnels that were saved last. */
  reclaim(): void {
    this.#taken.fill(0, FIRST_MARK)
    const inbound = [...this.#networks.flatMap(({ pairs }) => pairs), ...this.#tunnels].flatMap(one => one.inbound)
    for (const { windows: { lanes, markAt } } of inbound) if (markAt >= 0) this.#taken.fill(1, markAt, markAt + lanes)
  }

  /** Call it before the workers get the tunnels, and before peers hear of another salt. Never throws. */
  save(networks: readonly StoredNetwork[], tunnels: readonly SealedTunnel[]): void {
    this.#networks = networks
    this.#tunnels = tunnels
    const doubles = networks.length > 0 ? this.#requireLedger() : this.#ledger?.doubles
    if (doubles === undefined) return
    try {
      if (networks.length > 0) return this.#write(doubles, JSON.stringify(encode(networks, tunnels)))
    } catch (error) {
      this.#warn(messageOf(error))
    }
    if (doubles[DIGEST] === 0 && doubles[NEXT_DIGEST] === 0) return
    put(doubles, NEXT_DIGEST, 0)
    put(doubles, DIGEST, 0)
    this.#remove(KEYS_FILE, `${KEYS_FILE}.new`)
  }

  /** Removes all keys, when this node is in no cluster. */
  clear(): void {
    this.save([], this.#tunnels)
  }

  /** Call it after the workers have ended. The files stay for the next process, and are not changed any more. */
  close(): void {
    this.#ledger?.file.close()
    this.#ledger = null
  }

  #write(doubles: Float64Array, text: string): void {
    const digest = digestOf(text)
    if (doubles[DIGEST] === digest) return
    const path = this.#path(KEYS_FILE)
    put(doubles, NEXT_DIGEST, digest)
    rmSync(`${path}.new`, { force: true })
    writeFileSync(`${path}.new`, text, { mode: 0o600, flag: 'wx' })
    renameSync(`${path}.new`, path)
    put(doubles, DIGEST, digest)
    this.#hasWarned = false
  }

  /** @returns false if nothing was saved. @throws why the saved state is not safe to use */
  #resume(): boolean {
    const hasKeys = statSync(this.#path(KEYS_FILE), { throwIfNoEntry: false }) !== undefined
    const found = statSync(this.#path(LEDGER_FILE), { throwIfNoEntry: false })
    if (found === undefined && !hasKeys) return false
    if (found === undefined) throw new Error(`${LEDGER_FILE} is missing`)
    const { doubles, file } = this.#open(false)
    if (file.origin !== 'kept') throw new Error(`${LEDGER_FILE}: ${file.reason}`)
    if (!hasKeys && doubles[DIGEST] === 0) return false
    if (doubles[INODE] !== found.ino || doubles[CHANGED_MS] !== found.ctimeMs) {
      throw new Error(`${LEDGER_FILE} was copied or modified`)
    }
    const text = readFileSync(this.#path(KEYS_FILE), 'utf8')
    const digest = digestOf(text)
    if (digest !== doubles[DIGEST] && digest !== doubles[NEXT_DIGEST]) {
      throw new Error(`${KEYS_FILE} does not match ${LEDGER_FILE}`)
    }
    for (let worker = 0; worker < this.#spec.workers; worker++) {
      if (readChecked(doubles, counterAt(worker)) > SEQUENCE_MAX / 2) throw new Error('few sequence numbers are left')
    }
    const { networks, tunnels } = decode(JSON.parse(text) as KeysFile, doubles, file.memory)
    put(doubles, DIGEST, digest)
    put(doubles, NEXT_DIGEST, digest)
    this.#sign(doubles)
    this.#remove(`${KEYS_FILE}.new`)
    this.#networks = networks
    this.#tunnels = tunnels
    this.reclaim()
    return true
  }

  #requireLedger(): Float64Array | undefined {
    if (this.#ledger !== undefined) return this.#ledger?.doubles
    try {
      const { doubles, file } = this.#open(true)
      if (file.origin === 'private') throw new Error(file.reason)
      for (let worker = 0; worker < this.#spec.workers; worker++) put(doubles, counterAt(worker), LEDGER_OFFSET)
      this.#sign(doubles)
      return doubles
    } catch (error) {
      this.close()
      this.#warn(messageOf(error))
      return undefined
    }
  }

  #open(fresh: boolean): Readonly<{ file: SharedFile; doubles: Float64Array }> {
    const { directory, sourcePorts, workers } = this.#spec
    // A disk can lose the latest writes or be rolled back without a trace, and would keep the keys.
    if (statfsSync(directory!).type !== TMPFS_MAGIC) throw new Error(`${directory} is not on tmpfs`)
    // Peers size their windows by the lanes that they first saw with a salt.
    const identity = `${readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()} ${workers} ${sourcePorts}`
    const file = openSharedFile(this.#path(LEDGER_FILE),
      { version: VERSION, bytes: LEDGER_DOUBLES * 8, identity, fresh })
    this.#ledger = { file, doubles: new Float64Array(viewShared(file.memory)) }
    return this.#ledger
  }

  #sign(doubles: Float64Array): void {
    const { ctimeMs, ino } = statSync(this.#path(LEDGER_FILE))
    put(doubles, INODE, ino)
    put(doubles, CHANGED_MS, ctimeMs)
  }

  #remove(...names: string[]): void {
    try {
      for (const name of names) rmSync(this.#path(name), { force: true })
    } catch (error) {
      this.#warn(messageOf(error))
    }
  }

  #path(name: string): string {
    return `${this.#spec.directory}/${name}`
  }

  #warn(reason: string): void {
    if (this.#hasWarned) return
    this.#hasWarned = true
    this.#spec.onWarning({ reason }, 'failed to save encryption state; encrypted networks will pause during a restart')
  }
}

/** Reads first: see ledger.ts. */
function put(doubles: Float64Array, at: number, value: number): void {
  if (doubles[at] !== value) doubles[at] = value
}

function readChecked(doubles: Float64Array, at: number): number {
  const number = readLedger(doubles, at)
  if (number < 0) throw new Error(`${LEDGER_FILE} is damaged`)
  return number
}

/** Fits a double, and is never 0. */
function digestOf(text: string): number {
  return hash('sha256', text, 'buffer').readUIntBE(0, 6) + 1
}

function encode(networks: readonly StoredNetwork[], tunnels: readonly SealedTunnel[]): KeysFile {
  const plain = ({ id, key, spi }: Association): Plain<Association> =>
    ({ id, spi, key: Buffer.from(key).toString('hex') })
  const saved = networks.filter(({ pairs }) => pairs.every(({ inbound }) => inbound.windows.markAt >= 0))
  const ids = new Set(saved.flatMap(({ pairs }) => pairs.map(({ inbound }) => inbound.id)))
  return {
    networks: saved.map(network => ({ ...network, pairs: network.pairs.map(pair => ({
      ...pair, outbound: plain(pair.outbound), inbound: plain(pair.inbound),
      lanes: pair.inbound.windows.lanes, markAt: pair.inbound.windows.markAt,
    })) })),
    tunnels: tunnels.filter(({ inbound }) => inbound.every(({ id }) => ids.has(id)))
      .map(({ address, inbound, outbound, vni }) =>
        ({ vni, address, outbound: outbound?.id ?? null, inbound: inbound.map(({ id }) => id) })),
  }
}

function decode(file: KeysFile, doubles: Float64Array, ledger: SharedMemory,
): { networks: StoredNetwork[]; tunnels: SealedTunnel[] } {
  const byId = new Map<string, Pair>()
  const withKey = (plain: Plain<Association>): Association =>
    ({ ...plain, key: Uint8Array.from(Buffer.from(plain.key, 'hex')) })
  const decodePair = ({ inbound, lanes, markAt, outbound, ...rest }: PlainPair): Pair => {
    const windows = makeReplayWindows(lanes, markAt)
    for (let lane = 0; lane < lanes; lane++) skipBelow(windows, lane, readChecked(doubles, markAt + lane))
    const pair = { ...rest, outbound: withKey(outbound), inbound: { ...withKey(inbound), windows } }
    byId.set(outbound.id, pair).set(inbound.id, pair)
    return pair
  }
  const networks = file.networks.map(network => ({ ...network, pairs: network.pairs.map(decodePair) }))
  return { networks, tunnels: file.tunnels.map(({ address, inbound, outbound, vni }) => ({ vni, address, ledger,
    outbound: outbound === null ? null : byId.get(outbound)!.outbound,
    inbound: inbound.map(id => byId.get(id)!.inbound),
  })) }
}
