// The security associations of one packet worker: by which keys it seals for each VTEP, and opens what comes from it.
import type { Cipher, CipherKey, KeyUse } from '../../kernel/io/port.ts'
import { makeAddressed, makeAddressedRoom, makeRoom, type Ring } from '../../kernel/io/ring.ts'
import { RECORD_OCTETS_MAX } from '../../wire/sealed.ts'
import type { Counters } from '../counters.ts'
import { findMember, findNetwork, type Tables } from '../fib/tables.ts'
import { Reassembly } from './reassembly.ts'
import type { ReplayWindows } from './replay-window.ts'

/** Sealed records that wait to be sent. */
export const STAGE_OCTETS = 256 << 10

/** One way between two nodes. `id` is another one whenever the key is. */
export type Association = Readonly<{ id: string; spi: number; key: Uint8Array }>

/** What the control plane says of one VTEP of one sealed network. */
export type SealedTunnel = Readonly<{
  vni: number
  address: number
  /** null: the two have no key in common. */
  outbound: Association | null
  inbound: readonly (Association & Readonly<{ windows: ReplayWindows }>)[]
}>

/** `sequences`: the next number, for each source port. */
export type Outbound = Readonly<{ spi: number; key: CipherKey; sequences: Float64Array }>
export type Inbound = Readonly<{ spi: number; key: CipherKey; windows: ReplayWindows }>

type SealingParts = Readonly<{ ring: Ring; cipher: Cipher; counters: Counters; worker: number; sourcePorts: number }>

export class Sealing {
  readonly cipher: Cipher
  readonly sourcePorts: number
  /** Each worker has a lane for each source port: what goes by one lane keeps its order. */
  readonly firstLane: number
  /**
   * Records of all associations, at index 0. Numbers of a new one begin there, so none comes twice, also where a key
   * is taken away and given again.
   */
  readonly sealedRecords = new Float64Array(1)
  readonly stage: number
  stageUsed = 0
  /** Where a single frame is opened. */
  readonly scratch: number
  readonly reassembly: Reassembly
  /** By member. */
  outbound: (Outbound | null)[] = []
  inbound: (readonly Inbound[])[] = []
  #known = new Map<string, Outbound>()

  constructor({ cipher, counters, ring, sourcePorts, worker }: SealingParts) {
    this.cipher = cipher
    this.sourcePorts = sourcePorts
    this.firstLane = worker * sourcePorts
    this.stage = makeAddressedRoom(ring, STAGE_OCTETS)
    this.scratch = makeRoom(ring, RECORD_OCTETS_MAX)
    makeAddressed(ring, this.scratch)
    this.reassembly = new Reassembly(ring, counters)
  }

  /** With each table image, for members have other numbers in it. */
  adopt(tables: Tables, tunnels: readonly SealedTunnel[]): void {
    const kept = new Map<string, Outbound>()
    const keep = ({ id, key, spi }: Association, use: KeyUse): Outbound => {
      const one = kept.get(id) ?? this.#known.get(id) ?? { spi, key: this.cipher.makeKey(key, use),
        sequences: new Float64Array(this.sourcePorts).fill(this.sealedRecords[0]!) }
      kept.set(id, one)
      return one
    }
    this.outbound = Array.from({ length: tables.memberCount }, () => null)
    this.inbound = Array.from({ length: tables.memberCount }, () => [])
    for (const { address, inbound, outbound, vni } of tunnels) {
      const member = findMember(tables, findNetwork(tables, vni), address | 0)
      if (member < 0) continue
      this.outbound[member] = outbound === null ? null : keep(outbound, 'seal')
      this.inbound[member] = inbound.map(one => ({ spi: one.spi, key: keep(one, 'open').key, windows: one.windows }))
    }
    for (const [id, { key }] of this.#known) if (!kept.has(id)) this.cipher.freeKey(key)
    this.#known = kept
  }
}
