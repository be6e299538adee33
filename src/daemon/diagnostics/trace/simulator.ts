// Runs the packet path of one worker in memory, on copies of its tables, so that a simulated packet takes the same path
// as a real one. Nothing is sent, and the worker's state does not change.
import { type Clock, systemClock } from '../../../base/clock.ts'
import { makeMemoryArea, MemoryFramePort, MemoryUnderlay, MemoryWaiter } from '../../../kernel/io/memory-port.ts'
import { MemoryQueue } from '../../../kernel/io/memory-wire.ts'
import { BULK_SENDERS } from '../../../kernel/io/port.ts'
import { makeRing, type Ring } from '../../../kernel/io/ring.ts'
import { SHARD_NOW_SECONDS } from '../../../path/conntrack/memory.ts'
import type { FlowShards } from '../../../path/conntrack/table.ts'
import { makeCounters } from '../../../path/counters.ts'
import { breathe, TOKEN_FIRST_PORT, TOKEN_UNDERLAY } from '../../../path/engine.ts'
import { learn } from '../../../path/fdb/fdb.ts'
import type { LearnedRow } from '../../../path/fdb/rows.ts'
import { MEMBER_ADDRESS, NETWORK_LEARNED_MAX, NETWORK_VNI, PORT_NETWORK } from '../../../path/fib/image.ts'
import { memberWord, networkWord, portWord, type Tables } from '../../../path/fib/tables.ts'
import { adoptTables, makePlane, type Plane } from '../../../path/plane.ts'
import { makeQueueing } from '../../../path/queueing/state.ts'
import type { DetailContext } from '../../../path/trace/details-reader.ts'
import { makeTrace, makeTraceControl, makeTraceRing } from '../../../path/trace/memory.ts'
import { type PacketRecord, type PolicyNames, TraceFilters, TraceReader } from '../../../path/trace/reader.ts'
import { vtepText } from '../../../path/vtep-numbers.ts'
import { replyMac, type Mac } from './synthetic-frames.ts'

/** 3 MiB, enough for the packet path to process a few frames. */
const RING_PAGES = 48

export type WorkerCopy = Readonly<{
  /** The simulator takes ownership of them. */
  tables: Tables
  /** The result of copyFlows() with the same seed. */
  flows: FlowShards
  seed: number
  learned: readonly LearnedRow[]
  /** This node's VTEP address. */
  underlay: number
  policyNames?: PolicyNames
  detailContext?: DetailContext | undefined
}>

export type SimulationResult = Readonly<{
  records: readonly PacketRecord[]
  /** The datagrams that would be sent to other nodes. */
  onward: readonly Readonly<{ vtep: string; datagram: Uint8Array }>[]
}>

/** WebAssembly memory is rarely freed, so the ring is reused. Only the newest simulator is usable. */
let lastRing: WeakRef<Ring> | null = null

export class Simulator {
  readonly tables: Tables
  readonly #plane: Plane
  readonly #waiter = new MemoryWaiter()
  readonly #ports = new Map<number, MemoryFramePort>()
  readonly #wires = new Map<number, MemoryQueue>()
  readonly #inbound: MemoryQueue
  readonly #reader: TraceReader
  /** By the clock of the worker's flow table. */
  readonly #nowSeconds: number

  constructor({ detailContext, flows, learned, policyNames, seed, tables, underlay }: WorkerCopy) {
    const ring = lastRing?.deref()
      ?? makeRing(new WebAssembly.Memory({ initial: RING_PAGES, maximum: RING_PAGES }), 0)
    lastRing = new WeakRef(ring)
    ring.reserved[0] = 0
    ring.taken[0] = 0
    const memory = { control: makeTraceControl(), ring: makeTraceRing() }
    new TraceFilters(memory.control).add({ kind: 'capture' })
    this.#reader = new TraceReader(memory.ring, flows.mine, false, policyNames, detailContext)
    const port = new MemoryUnderlay(ring, underlay, this.#wires)
    this.#inbound = port.inbound
    this.#waiter.makeWatched(TOKEN_UNDERLAY, port.inbound)
    const clock: Clock = { ...systemClock, nowMs: () => this.#nowSeconds * 1000, wallMs: () => 0 }
    const sockets = detailContext?.socketsOf(4) ?? detailContext?.socketsOf(6)
    const workers = (sockets?.bulkPorts?.length ?? 0) / BULK_SENDERS
    this.#plane = makePlane({
      queueing: workers === 0 ? null : makeQueueing(flows.mine, workers, sockets!.sourcePorts.length),
      ring,
      underlay: port,
      counters: makeCounters(),
      clock,
      inheritDscp: false,
      folds: false,
      offload: { tcp: true, udp: true },
      seed,
      flows,
      trace: makeTrace(memory, 0, seed, true),
    })
    this.#nowSeconds = this.#plane.flows.own.head[SHARD_NOW_SECONDS]!
    this.tables = tables
    this.#open(makeMemoryArea(ring))
    adoptTables(this.#plane, this.tables)
    for (const row of learned) this.#learn(row)
  }

  /** Sends an ARP request or neighbor solicitation from a port. `mac` is from the switch's reply; null without one. */
  macOf(slot: number, request: Uint8Array): { mac: Mac | null; result: SimulationResult } {
    const result = this.fromPort(slot, request)
    const reply = this.#ports.get(slot)?.outbound.shift()?.octets
    return { mac: reply === undefined ? null : replyMac(reply), result }
  }

  /** Simulates a frame from the task or host whose port has this slot. */
  fromPort(slot: number, octets: Uint8Array): SimulationResult {
    this.#ports.get(slot)?.inbound.push({ octets, source: 0, tos: 0, flow: 0 })
    return this.#poll(slot)
  }

  /** Simulates a datagram from the tunnel. @param source the address of the sending VTEP */
  fromTunnel(source: number, octets: Uint8Array): SimulationResult {
    this.#inbound.push({ octets, source: source | 0, tos: 0, flow: 0 })
    return this.#poll(-1)
  }

  #poll(slot: number): SimulationResult {
    const port = this.#ports.get(slot)
    if (port !== undefined) this.#waiter.makeWatched(TOKEN_FIRST_PORT + slot, port.inbound)
    breathe(this.#plane, this.#waiter, 0)
    const onward = [...this.#wires].flatMap(([address, wire]) => {
      if (wire === this.#inbound) return []
      const sent: SimulationResult['onward'][number][] = []
      for (let next = wire.shift(); next !== undefined; next = wire.shift()) {
        sent.push({ vtep: vtepText(address), datagram: next.octets })
      }
      return sent
    })
    return { records: this.#reader.read().records, onward }
  }

  #open(area: number): void {
    const { tables } = this
    for (let slot = 0; slot < tables.slotCount; slot++) {
      if (portWord(tables, slot, PORT_NETWORK) < 0) continue
      const port = new MemoryFramePort(this.#plane.ring, area)
      this.#plane.ports[slot] = port
      this.#ports.set(slot, port)
    }
    for (let member = 0; member < tables.memberCount; member++) {
      const address = memberWord(tables, member, MEMBER_ADDRESS)
      if (!this.#wires.has(address)) this.#wires.set(address, new MemoryQueue())
    }
  }

  #learn({ address, macHigh, macLow, port, vni }: LearnedRow): void {
    const { tables } = this
    for (let network = 0; network < tables.networkCount; network++) {
      if (networkWord(tables, network, NETWORK_VNI) !== vni) continue
      learn(this.#plane.learned, vni, networkWord(tables, network, NETWORK_LEARNED_MAX), macHigh, macLow,
        port, address, this.#nowSeconds)
    }
  }
}
