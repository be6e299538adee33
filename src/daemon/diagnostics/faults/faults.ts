// The list of injected faults, which it passes on to the packet workers and to gossip. Faults exist only in memory, so
// a restarted daemon has none.
import { randomInt } from 'node:crypto'
import { type Alarm, makeAlarm } from '../../../base/alarm.ts'
import { sharedClockOffsetMicros } from '../../../base/clock.ts'
import { LimitError, NotFoundError } from '../../../base/errors.ts'
import { findNamed } from '../../../base/ids.ts'
import { IpAddress } from '../../../base/ip.ts'
import { layCables } from '../../../cluster/mesh/cables.ts'
import {
  FAULTS_MAX, faultCounts, type FaultRule, keepTime, makeFault, makeFaultMemory,
} from '../../../path/faults/rules.ts'
import { vtepNumber, vtepText } from '../../../path/vtep-numbers.ts'
import type { Datapath } from '../../../overlay/workers/datapath.ts'
import type { Needs } from '../../network/parts.ts'
import type { NetworkRecord } from '../../store/state.ts'
import { GossipFaults } from './gossip-faults.ts'
import type { FaultSpec, FaultView } from './views.ts'

/** How soon a fault follows a node that has moved, and reaches restarted workers. */
const LOOK_MS = 1000

type Held = Readonly<{
  id: string
  spec: FaultSpec
  seed: number
  /** The IDs of nodes and the addresses of static VTEPs; null for all. */
  to: readonly string[] | null
  network: Pick<NetworkRecord, 'name' | 'vni'> | null
  createdMs: number
  /** By the monotonic clock; Infinity if the fault has no duration. */
  endMs: number
  memory: SharedArrayBuffer
}>

type FaultParts = Needs<'log' | 'clock' | 'state' | 'plane'>

export class Faults {
  readonly #parts: FaultParts
  readonly #alarm: Alarm
  readonly #gossip: GossipFaults
  readonly #offsetMicros = sharedClockOffsetMicros()
  #held: readonly Held[] = []
  #lastId = 0
  /** The targets that were last sent to the packet workers, and the workers that got them. */
  #told = ''
  #toldTo: Datapath | null = null

  constructor(parts: FaultParts) {
    this.#parts = parts
    this.#alarm = makeAlarm(parts.clock)
    this.#gossip = new GossipFaults(parts.clock)
  }

  get count(): number {
    return this.#held.length
  }

  list(): FaultView[] {
    return this.#held.map(held => this.#view(held))
  }

  /** @throws NotFoundError for an unknown target; LimitError if there are too many faults */
  add(spec: FaultSpec): FaultView {
    const { clock, log, plane, state } = this.#parts
    if (this.#held.length >= FAULTS_MAX) {
      throw new LimitError(`too many injected faults (limit ${FAULTS_MAX}); run \`tapmesh fault rm\` to remove one`)
    }
    const network = spec.network === undefined ? null
      : state.networks.find(spec.network)
    const to = spec.to === undefined ? null : spec.to.map(which => this.#find(which))
    this.#lastId += 1
    const held: Held = { id: String(this.#lastId), spec, to, network, seed: spec.seed ?? randomInt(2 ** 31),
      createdMs: clock.wallMs(), endMs: clock.nowMs() + (spec.forMs ?? Infinity),
      memory: makeFaultMemory(plane.datapath.workers + 1) }
    this.#change([...this.#held, held])
    log.warn({ fault: held.id, ...spec, seed: held.seed }, 'fault injected')
    return this.#view(held)
  }

  /** @throws NotFoundError */
  remove(id: string): void {
    const held = this.#held.find(one => one.id === id)
    if (held === undefined) throw new NotFoundError(`fault "${id}" not found; run \`tapmesh fault ls\``, { id })
    this.#end([held])
  }

  /** Returns their IDs. */
  removeAll(): string[] {
    const all = this.#held
    this.#end(all)
    return all.map(({ id }) => id)
  }

  stop(): void {
    this.#alarm.clear()
    this.#gossip.close()
    layCables(null)
  }

  #end(over: readonly Held[]): void {
    this.#change(this.#held.filter(held => !over.includes(held)))
    for (const { id, memory } of over) {
      this.#parts.log.warn({ fault: id, ...faultCounts(memory) }, 'injected fault ended')
    }
  }

  #change(held: readonly Held[]): void {
    this.#held = held
    layCables(held.some(({ spec }) => spec.partition === true || spec.mesh === true) ? this.#gossip : null)
    this.#look()
  }

  /** Ends expired faults, and updates the target addresses of the others. */
  #look(): void {
    const { clock, plane } = this.#parts
    const nowMs = clock.nowMs()
    const over = this.#held.filter(({ endMs }) => endMs <= nowMs)
    if (over.length > 0) return this.#end(over)
    const rules = this.#held.map(held => this.#rule(held))
    const hosts = this.#held.map(({ to }) => to?.flatMap(which => this.#gossipHosts(which)))
    const told = JSON.stringify(this.#held.map(({ id }, n) => [id, rules[n]!.addresses, hosts[n]]))
    if (told !== this.#told || plane.datapath !== this.#toldTo) {
      this.#told = told
      this.#toldTo = plane.datapath
      plane.datapath.setFaults(rules)
      this.#gossip.set(this.#held.flatMap(({ spec }, n) => {
        const rule = rules[n]!
        if (!rule.isPartition && spec.mesh !== true) return []
        return [{ fault: makeFault({ ...rule, bitsPerSecond: 0 }, plane.datapath.workers),
          hosts: rule.addresses === null ? null : new Set([...rule.addresses.map(vtepText), ...hosts[n]!]),
          isPartition: rule.isPartition }]
      }))
    }
    for (const { memory } of this.#held) keepTime(memory, nowMs * 1000 + this.#offsetMicros | 0)
    if (this.#held.length === 0) return this.#alarm.clear()
    const endMs = Math.min(...this.#held.map(held => held.endMs))
    this.#alarm.set(Math.min(LOOK_MS, endMs - nowMs), () => this.#look())
  }

  /** Resolves a node by name or ID, or a static VTEP by address. */
  #find(which: string): string {
    const { state } = this.#parts
    const { link } = state
    const text = IpAddress.tryParse(which)?.toString() ?? which
    if (state.vteps.list().some(({ address }) => address === text)) return text
    const nodes = [...link?.records.nodes ?? []].map(([id, { address, name }]) => ({ id, address, name }))
    const node = nodes.find(({ address, id }) => [address, link?.records.dataAddresses.get(id)?.advertised].includes(text))
      ?? (nodes.length === 0 ? undefined : findNamed('node', nodes, which))
    if (node === undefined) {
      throw new NotFoundError(`node or VTEP "${which}" not found; run \`tapmesh node ls\` or \`tapmesh vtep ls\``,
        { which })
    }
    if (node.id !== link?.nodeId) return node.id
    throw new NotFoundError(`cannot inject a fault toward ${which}: it is the local node; specify another node`,
      { which })
  }

  /** The other addresses of a node: that of its gossip, and its private one while that is in use. */
  #gossipHosts(id: string): string[] {
    const records = this.#parts.state.link?.records
    return [records?.nodes.get(id)?.meshAddress ?? [], records?.dataAddresses.get(id)?.current ?? []].flat()
  }

  #rule({ memory, network, seed, spec, to }: Held): FaultRule {
    const nodes = this.#parts.state.link?.records.dataAddresses
    const addresses = to?.flatMap(which => {
      const address = nodes?.get(which)?.advertised ?? which
      return IpAddress.tryParse(address) !== null ? [vtepNumber(address)] : []
    })
    return {
      addresses: addresses ?? null, vni: network?.vni ?? null, isPartition: spec.partition === true, seed, memory,
      lossShare: (spec.lossPercent ?? 0) / 100, duplicateShare: (spec.duplicatePercent ?? 0) / 100,
      reorderShare: (spec.reorderPercent ?? 0) / 100, delayMs: spec.delayMs ?? 0, jitterMs: spec.jitterMs ?? 0,
      bitsPerSecond: spec.rateBits ?? 0,
    }
  }

  #view({ createdMs, id, memory, network, seed, spec }: Held): FaultView {
    const { lossPercent = 0, delayMs = 0, duplicatePercent = 0, jitterMs = 0, reorderPercent = 0, rateBits = 0 } = spec
    return {
      id, to: spec.to === undefined ? null : [...spec.to], network: network?.name ?? null,
      partition: spec.partition === true, mesh: spec.mesh === true,
      lossPercent, delayMs, jitterMs, duplicatePercent, reorderPercent, rateBits, seed,
      createdAt: new Date(createdMs).toISOString(),
      endsAt: spec.forMs === undefined ? null : new Date(createdMs + spec.forMs).toISOString(),
      counts: faultCounts(memory),
    }
  }
}
