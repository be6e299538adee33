// A network that is not there, in virtual time: it delays, loses, doubles and overtakes, is cut in
// parts or in one direction, and its hosts can stand still. Seeded, so that each run can be had
// again.
import type { FakeClock } from '../../base/fake-clock.test-kit.ts'
import { pick, type Random32 } from '../../base/prng.ts'
import { formatMeshAddress, type MeshAddress } from '../mesh/address.ts'
import {
  TRANSPORT_COUNTERS, type Exchange, type MeshTransport, type ReadMessage, type TransportCounters,
  type TransportHandlers,
} from '../mesh/transport.ts'
import { zeroCounters } from '../swim/context.ts'
import { hashText } from '../tables/hash.ts'
import { COST_MS, type MainThread } from './processor.test-kit.ts'

/** Parts are of 1: 0.02 loses one datagram in fifty. */
export type NetworkConditions = Readonly<{
  delayMinMs: number
  delayMaxMs: number
  loss: number
  duplication: number
  /** This part is delayed by up to ten times more, and so overtaken. */
  reordering: number
}>

export const GOOD_CONDITIONS: NetworkConditions = Object.freeze({
  delayMinMs: 0.2, delayMaxMs: 1, loss: 0, duplication: 0, reordering: 0,
})

/** What a host that stands still keeps for later; a socket's buffer is not larger. */
const WAITING_MAX = 1024
/** TCP tries again: first after this for a connection, and for what was lost later (RFC 6298). */
const CONNECT_RETRY_MS = 1000
const SEGMENT_RETRY_MS = 200

const IN_PARTS = 1 << 20

/** NAT. Transports are attached, and cut, by their public addresses. */
export interface Translator {
  /** The source that the receiver sees, and the receiver's public address; null if there is no route. */
  translate(from: MeshAddress, to: MeshAddress): Readonly<{ source: MeshAddress; destination: MeshAddress }> | null
}

export class FakeNetwork {
  translator: Translator = { translate: (source, destination) => ({ source, destination }) }
  conditions: NetworkConditions
  /**
   * Above 0, hosts read their sockets at this interval. Hundreds of nodes do not fit in the CPU's caches, and are
   * simulated much faster if each handles many messages in a row.
   */
  readEveryMs = 0
  readonly time: FakeClock
  readonly #random: Random32
  readonly #hosts = new Map<string, FakeTransport>()
  /** By sender: the hosts that it does not reach. */
  readonly #cuts = new Map<string, Set<string>>()

  constructor(time: FakeClock, random: Random32, conditions = GOOD_CONDITIONS) {
    this.time = time
    this.#random = random
    this.conditions = conditions
  }

  attach(transport: FakeTransport): void {
    this.#hosts.set(formatMeshAddress(transport.address), transport)
  }

  detach(transport: FakeTransport): void {
    const key = formatMeshAddress(transport.address)
    if (this.#hosts.get(key) === transport) this.#hosts.delete(key)
  }

  at(address: MeshAddress): FakeTransport | undefined {
    return this.#hosts.get(formatMeshAddress(address))
  }

  /** Nothing gets from `from` to `to` any more; the other direction is left as it is. */
  cut(from: MeshAddress, to: MeshAddress): void {
    const key = formatMeshAddress(from)
    this.#cuts.set(key, (this.#cuts.get(key) ?? new Set<string>()).add(formatMeshAddress(to)))
  }

  /** Nothing gets from one group to another. */
  partition(groups: readonly (readonly MeshAddress[])[]): void {
    for (const group of groups) {
      for (const other of groups) {
        if (other === group) continue
        for (const a of group) for (const b of other) this.cut(a, b)
      }
    }
  }

  heal(): void {
    this.#cuts.clear()
  }

  chance(part: number): boolean {
    return part > 0 && pick(this.#random, IN_PARTS) < part * IN_PARTS
  }

  /** When a host reads what arrives at this time. */
  readMs(arrivalMs: number, host: string): number {
    const { readEveryMs } = this
    // Each host has its own moment.
    return readEveryMs === 0 ? arrivalMs : Math.ceil(arrivalMs / readEveryMs) * readEveryMs + (hashText(host) >>> 0) / 2 ** 36
  }

  /** When something sent now is there, or null when it gets lost. */
  arrivalMs(from: MeshAddress, to: MeshAddress): number | null {
    const isCut = this.#cuts.size > 0 && this.#cuts.get(formatMeshAddress(from))?.has(formatMeshAddress(to)) === true
    if (isCut || this.chance(this.conditions.loss)) return null
    const { delayMinMs, delayMaxMs, reordering } = this.conditions
    const part = pick(this.#random, IN_PARTS) / IN_PARTS
    const delayMs = delayMinMs + (delayMaxMs - delayMinMs) * part
    const times = this.chance(reordering) ? 1 + pick(this.#random, 10) : 1
    return this.readMs(this.time.nowMs() + delayMs * times, to.host)
  }

  /** Sends again until it is there; gives up after `deadlineMs` without a word, as TCP does. */
  deliver(from: MeshAddress, to: MeshAddress, retryMs: number, deadlineMs: number,
    run: () => void): void {
    const arrivalMs = this.arrivalMs(from, to)
    if (arrivalMs !== null) return void this.time.at(arrivalMs, run)
    const againMs = this.time.nowMs() + retryMs
    if (againMs > deadlineMs) return
    this.time.at(againMs, () => this.deliver(from, to, retryMs * 2, deadlineMs, run))
  }
}

type Answer = (octets: Uint8Array | null) => void

export class FakeTransport implements MeshTransport {
  #address: MeshAddress
  readonly counters: TransportCounters = zeroCounters(TRANSPORT_COUNTERS)
  readonly #network: FakeNetwork
  #handlers: TransportHandlers | undefined
  readonly #asked = new Map<number, Answer>()
  #id = 0
  #waiting: (() => void)[] | undefined
  /** Null: its work takes no time. */
  thread: MainThread | null = null
  /** Called for each datagram, and for each message in a connection that was established. */
  onSend: (bytes: number, isStream: boolean) => void = () => {}

  constructor(network: FakeNetwork, address: MeshAddress) {
    this.#network = network
    this.#address = address
  }

  get address(): MeshAddress {
    return this.#address
  }

  /** What is under way to the old address gets lost. */
  move(address: MeshAddress): void {
    this.#network.detach(this)
    this.#address = address
    this.#network.attach(this)
  }

  get isPaused(): boolean {
    return this.#waiting !== undefined
  }

  /** The process stands still; the system takes in for it what comes. */
  pause(): void {
    this.#waiting ??= []
  }

  /** Goes on with `first`, and then with what came meanwhile. */
  resume(first: () => void = () => {}): void {
    const waiting = this.#waiting ?? []
    this.#waiting = undefined
    first()
    for (const run of waiting) run()
  }

  /** Stands still again after `first` and so many of what came: a process that gets little time. */
  turn(first: () => void, count: number): void {
    first()
    for (const run of this.#waiting?.splice(0, count) ?? []) run()
  }

  async open(handlers: TransportHandlers): Promise<void> {
    this.start(handlers)
  }

  /** `open`, for who cannot wait. */
  start(handlers: TransportHandlers): void {
    this.#handlers = handlers
    this.#network.attach(this)
  }

  send(to: MeshAddress, octets: Uint8Array): void {
    this.counters.datagramsOut += 1
    this.counters.datagramOctetsOut += octets.length
    this.onSend(octets.length, false)
    this.thread?.charge(COST_MS.send)
    const network = this.#network
    const route = network.translator.translate(this.address, to)
    if (route === null) return
    const copies = network.chance(network.conditions.duplication) ? 2 : 1
    for (let copy = 0; copy < copies; copy += 1) {
      const arrivalMs = network.arrivalMs(this.address, route.destination)
      if (arrivalMs === null) continue
      network.time.at(arrivalMs, () => network.at(route.destination)?.receive(route.source, octets))
    }
  }

  /** A datagram, also one that somebody has made up. */
  receive(from: MeshAddress, octets: Uint8Array): void {
    this.#run(() => {
      this.counters.datagramsIn += 1
      this.counters.datagramOctetsIn += octets.length
      this.#handlers?.datagram(from, octets)
    }, 'receive')
  }

  exchange({ id, to: target, octets, awaitsAnswer, timeoutMs }: Exchange): void {
    this.counters.exchanges += 1
    const network = this.#network
    const deadlineMs = network.time.nowMs() + timeoutMs
    let isDone = false
    const done = (octets: Uint8Array | null, reason: string) => this.#run(() => {
      if (isDone) return
      isDone = true
      if (reason !== '') this.counters.exchangesFailed += 1
      this.#handlers?.exchanged(id, octets && this.#read('answerer', octets), reason)
    })
    network.time.at(deadlineMs, () => done(null, 'no answer in time'))
    const route = network.translator.translate(this.address, target)
    if (route === null) return
    const { destination: to, source } = route
    const back = (run: () => void, retryMs: number) => {
      network.deliver(to, this.address, retryMs, deadlineMs, run)
    }
    const ask = () => network.deliver(this.address, to, SEGMENT_RETRY_MS, deadlineMs, () => {
      this.onSend(octets.length, true)
      const host = network.at(to)
      if (host === undefined) return back(() => done(null, 'connection reset'), SEGMENT_RETRY_MS)
      if (!awaitsAnswer) back(() => done(null, ''), SEGMENT_RETRY_MS)
      host.ask(source.host, octets, answer => {
        back(() => done(answer, answer === null ? 'closed without an answer' : ''),
          SEGMENT_RETRY_MS)
      })
    })
    // The system accepts connections also for a process that stands still.
    network.deliver(this.address, to, CONNECT_RETRY_MS, deadlineMs, () => {
      if (network.at(to) !== undefined) back(ask, CONNECT_RETRY_MS)
      else back(() => done(null, 'connection refused'), CONNECT_RETRY_MS)
    })
  }

  ask(host: string, octets: Uint8Array, answer: Answer): void {
    this.#run(() => {
      this.counters.streamsIn += 1
      this.#id += 1
      this.#asked.set(this.#id, answer)
      // Streams come from any port.
      const read = this.#read('caller', octets)
      this.#handlers?.stream(this.#id, { host, port: 0 }, read)
    })
  }

  answer(id: number, octets: Uint8Array | null): void {
    const answer = this.#asked.get(id)
    this.#asked.delete(id)
    if (octets !== null) this.onSend(octets.length, true)
    answer?.(octets)
  }

  whenRead(then: () => void): void {
    if (this.#waiting !== undefined) this.#waiting.push(then)
    else if (this.thread !== null) this.thread.whenRead(then)
    else this.#network.time.at(this.#network.time.nowMs(), then)
  }

  async close(): Promise<void> {
    this.stop()
  }

  /** `close`, for who cannot wait. */
  stop(): void {
    this.#handlers = undefined
    this.#network.detach(this)
  }

  #read(side: 'caller' | 'answerer', octets: Uint8Array): ReadMessage {
    const reader = this.#handlers?.reader(side)
    return reader?.push(octets) ?? reader?.end() ?? { fault: 'empty' }
  }

  #run(run: () => void, queue: 'receive' | 'run' = 'run'): void {
    if (this.#waiting !== undefined) {
      if (this.#waiting.length < WAITING_MAX) this.#waiting.push(run)
    } else if (this.thread !== null) this.thread[queue](run)
    else run()
  }
}
