// Installs the substitute underlay port in a plane while there are faults, and removes it when there are none and no
// datagram is delayed.
import { isHandle } from '../../kernel/io/port.ts'
import { DESTINATIONS_MAX, type Underlay } from '../../kernel/io/port.ts'
import {
  MEMBER_ADDRESS, MEMBER_NETWORK, MEMBER_PORT, NETWORK_VNI,
} from '../fib/image.ts'
import { memberWord, networkWord, type Tables } from '../fib/tables.ts'
import { flush } from '../flush.ts'
import type { Plane } from '../plane.ts'
import type { Fault } from './fault.ts'
import { type Aims, FaultyUnderlay } from './faulty-underlay.ts'
import { type FaultRule, makeFault } from './rules.ts'

export class PlaneFaults {
  readonly #plane: Plane
  readonly #writer: number
  readonly #offsetMicros: number
  readonly #port: Underlay
  #standIn: FaultyUnderlay | null = null
  #rules: readonly FaultRule[] = []
  #faults: readonly Fault[] = []
  /** The address and port of each member when the faults were last mapped to members. */
  #places: readonly number[] = []

  /**
   * @param writer this worker's index among those that count: see makeFaultMemory()
   * @param offsetMicros from the plane's clock to the one that all writers share
   */
  constructor(plane: Plane, writer: number, offsetMicros: number) {
    this.#plane = plane
    this.#writer = writer
    this.#offsetMicros = offsetMicros
    this.#port = plane.underlay
  }

  /** Replaces all faults. Call it between two poll iterations. */
  set(rules: readonly FaultRule[]): void {
    const { counters, nowMicros, ring, tables } = this.#plane
    this.#faults = rules.map(rule => makeFault(rule, this.#writer))
    this.#rules = rules
    if (this.#standIn === null && rules.length === 0) return
    this.#standIn ??= new FaultyUnderlay({ ring, underlay: this.#port, counters,
      nowMicros, offsetMicros: this.#offsetMicros })
    this.#standIn.makeAimed(aimsOf(rules, this.#faults, this.#plane), null)
    this.#places = placesOf(tables)
    this.#plane.underlay = this.#standIn
  }

  /** Call when the plane has adopted other tables or private peers. */
  follow(): void {
    const { tables, underlay } = this.#plane
    if (this.#standIn === null || underlay !== this.#standIn) return
    const before = this.#places
    this.#places = placesOf(tables)
    this.#standIn.makeAimed(aimsOf(this.#rules, this.#faults, this.#plane), movedMembers(before, this.#places))
  }

  /** How long the next poll iteration may wait. */
  waitMs(idleMs: number): number {
    return this.#plane.underlay === this.#port ? idleMs : this.#standIn!.waitMs(idleMs)
  }

  /** After a poll iteration, sends the datagrams that are due. */
  letGo(): void {
    const standIn = this.#standIn
    if (standIn === null || this.#plane.underlay !== standIn) return
    if (standIn.letGo() > 0) flush(this.#plane)
    if (!standIn.isIdle) return
    standIn.makeEmpty()
    this.#plane.underlay = this.#port
  }
}

/** Maps the faults to the member numbers of these tables. */
function aimsOf(rules: readonly FaultRule[], faults: readonly Fault[], { privatePeers, tables }: Plane): Aims {
  const masks = new Int32Array(DESTINATIONS_MAX)
  const isIpv6 = new Uint8Array(DESTINATIONS_MAX)
  for (let m = 0; m < tables.memberCount; m++) isIpv6[m] = +isHandle(memberWord(tables, m, MEMBER_ADDRESS))
  rules.forEach(({ addresses, vni }, n) => {
    const named = addresses === null ? null : new Set(addresses.map(address => address | 0))
    for (let m = 0; m < tables.memberCount; m++) {
      const network = memberWord(tables, m, MEMBER_NETWORK)
      if (named !== null && !named.has(memberWord(tables, m, MEMBER_ADDRESS))) continue
      if (vni === null || networkWord(tables, network, NETWORK_VNI) === vni) masks[m]! |= 1 << n
    }
  })
  const sourcesOf = (address: number): number[] => [address,
    ...[...privatePeers?.advertisedOf ?? []].filter(([, known]) => known === (address | 0)).map(([local]) => local)]
  const cuts = rules.flatMap(({ addresses, isPartition }, n) =>
    isPartition ? (addresses ?? []).flatMap(sourcesOf).map(address => [address, n] as const) : [])
  return { faults, masks, isIpv6, cut: Int32Array.from(cuts, ([address]) => address),
    cutBy: Int32Array.from(cuts, ([, n]) => n),
    cutsAll: rules.findIndex(({ addresses, isPartition }) => isPartition && addresses === null) }
}

function placesOf(tables: Tables): number[] {
  return Array.from({ length: tables.memberCount }, (_, m) =>
    memberWord(tables, m, MEMBER_ADDRESS) * 65_536 + memberWord(tables, m, MEMBER_PORT))
}

/** For each member number in the previous tables, the same VTEP's current number, or -1. */
function movedMembers(before: readonly number[], after: readonly number[]): Int32Array {
  const members = new Map(after.map((place, m) => [place, m]))
  return Int32Array.from(before, place => members.get(place) ?? -1)
}
