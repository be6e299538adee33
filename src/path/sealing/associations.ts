// The security associations of one packet worker: the keys with which it encrypts for each VTEP, and decrypts what
// comes from it.
import type { Cipher, CipherKey, KeyUse } from '../../kernel/io/port.ts'
import { makeAddressed, makeAddressedRoom, makeRoom, type Ring } from '../../kernel/io/ring.ts'
import { type SharedMemory, viewShared } from '../../kernel/io/shared-file.ts'
import { RECORD_OCTETS_MAX } from '../../wire/sealed.ts'
import type { Counters } from '../counters.ts'
import { MEMBER_ADDRESS, MEMBER_NETWORK, NETWORK_VNI } from '../fib/image.ts'
import { memberWord, networkWord, type Tables } from '../fib/tables.ts'
import { counterAt, readLedger } from './ledger.ts'
import { Reassembly } from './reassembly.ts'
import type { ReplayWindows } from './replay-window.ts'

/** The buffer for encrypted records that wait to be sent. */
export const STAGE_OCTETS = 256 << 10

/** One direction between two nodes. `id` changes whenever the key does. */
export type Association = Readonly<{ id: string; spi: number; key: Uint8Array }>

/** The control plane's description of one VTEP of one encrypted network. */
export type SealedTunnel = Readonly<{
  vni: number
  address: number
  /** null if the two nodes have no key in common. */
  outbound: Association | null
  inbound: readonly (Association & Readonly<{ windows: ReplayWindows }>)[]
  /** Absent: the keys end with this process. A worker only ever gets one ledger. */
  ledger?: SharedMemory
}>

/** `sequences`: the next number, for each source port. */
export type Outbound = Readonly<{ spi: number; key: CipherKey; sequences: Float64Array }>
export type Inbound = Readonly<{ spi: number; key: CipherKey; windows: ReplayWindows }>

type SealingParts = Readonly<{ ring: Ring; cipher: Cipher; counters: Counters; worker: number; sourcePorts: number }>

export class Sealing {
  readonly cipher: Cipher
  readonly sourcePorts: number
  /** Each worker has a lane for each source port. Datagrams within one lane keep their order. */
  readonly firstLane: number
  /**
   * The number of records of all associations, at index 0. A new association's sequence numbers start there, so none
   * repeats, even if a key is removed and added again.
   */
  readonly sealedRecords = new Float64Array(1)
  /** The same number in the ledger, at index 0. */
  savedRecords: Float64Array = new Float64Array(1)
  readonly stage: number
  stageUsed = 0
  /** The buffer in which a single frame is decrypted. */
  readonly scratch: number
  readonly reassembly: Reassembly
  /** By member. */
  readonly outbound: (Outbound | null)[] = []
  readonly inbound: (readonly Inbound[])[] = []
  /** By VNI and address. */
  #tunnels = new Map<string, Readonly<{ outbound: Outbound | null; inbound: readonly Inbound[] }>>()
  #known = new Map<string, Outbound>()
  readonly #worker: number
  #ledger: Float64Array | null = null

  constructor({ cipher, counters, ring, sourcePorts, worker }: SealingParts) {
    this.cipher = cipher
    this.#worker = worker
    this.sourcePorts = sourcePorts
    this.firstLane = worker * sourcePorts
    this.stage = makeAddressedRoom(ring, STAGE_OCTETS)
    this.scratch = makeRoom(ring, RECORD_OCTETS_MAX)
    makeAddressed(ring, this.scratch)
    this.reassembly = new Reassembly(ring, counters)
  }

  /** Replaces all tunnels. */
  adopt(tables: Tables, tunnels: readonly SealedTunnel[]): void {
    this.#ledger ??= this.#openLedger(tunnels.find(({ ledger }) => ledger !== undefined)?.ledger)
    const kept = new Map<string, Outbound>()
    const keep = ({ id, key, spi }: Association, use: KeyUse): Outbound => {
      const one = kept.get(id) ?? this.#known.get(id) ?? { spi, key: this.cipher.makeKey(key, use),
        sequences: new Float64Array(this.sourcePorts).fill(this.sealedRecords[0]!) }
      kept.set(id, one)
      return one
    }
    this.#tunnels = new Map(tunnels.map(({ address, inbound, outbound, vni }) => [`${vni} ${address | 0}`, {
      outbound: outbound === null ? null : keep(outbound, 'seal'),
      inbound: inbound.map(one => ({ spi: one.spi, key: keep(one, 'open').key, windows: this.#withMarks(one.windows) })),
    }]))
    this.follow(tables, Array(tables.memberCount).keys())
    for (const [id, { key }] of this.#known) if (!kept.has(id)) this.cipher.freeKey(key)
    this.#known = kept
  }

  /** Gives these members the keys of their tunnels. Call it for each member that has changed. */
  follow(tables: Tables, members: Iterable<number>): void {
    for (const member of members) {
      const vni = networkWord(tables, memberWord(tables, member, MEMBER_NETWORK), NETWORK_VNI)
      const tunnel = this.#tunnels.get(`${vni} ${memberWord(tables, member, MEMBER_ADDRESS)}`)
      this.outbound[member] = tunnel?.outbound ?? null
      this.inbound[member] = tunnel?.inbound ?? []
    }
  }

  /** Continues after the sequence numbers that earlier processes have used. */
  #openLedger(memory: SharedMemory | undefined): Float64Array | null {
    if (memory === undefined) return null
    const ledger = new Float64Array(viewShared(memory))
    const at = counterAt(this.#worker)
    const saved = readLedger(ledger, at)
    this.sealedRecords[0] = saved < 0 ? Infinity : Math.max(this.sealedRecords[0]!, saved)
    this.savedRecords = ledger.subarray(at, at + 1)
    return ledger
  }

  #withMarks(windows: ReplayWindows): ReplayWindows {
    const { lanes, markAt } = windows
    return markAt < 0 ? windows : { ...windows, marks: this.#ledger!.subarray(markAt, markAt + lanes) }
  }
}
