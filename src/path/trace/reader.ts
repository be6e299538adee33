// The main thread's side of tracing: writes filters into the control block, and reads the workers' records.
import { IpAddress } from '../../base/ip.ts'
import { addressBytes } from '../../base/ip-bytes.ts'
import { COUNT_NAMES, DROP_NAMES, DROPS } from '../counters.ts'
import { VERDICT_NAMES } from '../policy/reports.ts'
import { EGRESS, INGRESS, VERDICT_ALLOWED, VERDICT_NONE } from '../policy/state.ts'
import { vtepText } from '../vtep-numbers.ts'
import { ipv6Key } from './address-key.ts'
import { type DetailContext, readDetails, type RecordDetails } from './details-reader.ts'
import {
  CHECK_BITS, CHECK_IS_REPLY, CHECK_VERDICT,
  CONTROL_ON, FILTER_FROM, FILTER_KIND, FILTER_LEFT, FILTER_PORT, FILTER_PROTOCOL, FILTER_TO, FILTER_VNI,
  FILTER_WORDS, FILTERS_AT, FILTERS_MAX, FLAG_LEARNED, FLAG_NEW_FLOW, HEAD_OCTETS, HOP_ANSWERED, HOP_DROPPED,
  HOP_FROM_TASK, HOP_FROM_TUNNEL, HOP_TO_TASK, HOP_TO_TUNNEL, HOPS, IS_ANSWER, KIND_CAPTURE, KIND_DROPPED,
  KIND_NONE, KIND_TRACE, ON_EACH, ON_PORTS, ON_TUNNEL, openTraceRing, RECORD_COPIES,
  RECORD_FLAGS, RECORD_GENERATION, RECORD_HEAD, RECORD_LENGTH, RECORD_NUMBER, RECORD_PLACE,
  RECORD_POLICY_IN, RECORD_POLICY_OUT, RECORD_TIME, RECORD_TRACE, RECORD_VNI, RECORD_WORDS, SHIFT_CHECKS,
  SHIFT_COUNTER, SHIFT_HOP, FLAG_SENDER_IN_HEAD, SENDER_AT, SPOOFED_AT, SPOOFED_BYTES, SPOOFED_PORT, SPOOFED_SECONDS, SPOOFED_SOURCE,
  SHIFT_DETAILS, SPOOFED_WORDS, TRACE_MAX,
} from './memory.ts'

export { FILTERS_MAX, HOPS } from './memory.ts'

/** What network policy decided about a frame at the port of a selected task. */
export type PolicyCheck = Readonly<{
  /** The direction of the connection. */
  direction: 'ingress' | 'egress'
  verdict: typeof VERDICT_NAMES[number]
  /** The policy that allows the connection, or else one that selects the task. */
  policy: string
  /** The frame travels against the direction of its connection. */
  isReply: boolean
}>

/** The name of the policy with a number; undefined if it has been removed. */
export type PolicyNames = (number: number) => string | undefined

/** A packet worker's record of a frame at one hop. */
export type PacketRecord = Readonly<{
  worker: number
  hop: typeof HOPS[number]
  /** CLOCK_MONOTONIC of its machine, with fractions; daemons of one machine share it. */
  monotonicMs: number
  /** 1 to TRACE_MAX; 0 if it is not traced across nodes. */
  traceId: number
  /** It is the reply to the traced frame. */
  isAnswer: boolean
  /** Id of the port that it came from or went to; -1: none. */
  portId: number
  /** Address of the VTEP that it came from or went to; '': none, or several. */
  vtep: string
  /** For a drop, the name of its counter; for a reply by the switch, the counter of that reply; otherwise ''. */
  reason: string
  /** The length of the inner frame, which may be a GSO packet. */
  lengthOctets: number
  vni: number
  /** The generation of the forwarding tables. */
  generation: number
  /** Frames or datagrams that went out. */
  copies: number
  isNewFlow: boolean
  /** Its destination was learned, not configured. */
  isLearned: boolean
  /** The sender's check comes first. Absent if no policy applied. */
  checks?: PolicyCheck[] | undefined
  /** Only for a frame that is traced, simulated or reported as dropped. */
  details?: RecordDetails | undefined
  /** The first HEAD_OCTETS of the inner Ethernet frame, as it was at this hop. */
  head: Uint8Array
}>

const KINDS = { trace: KIND_TRACE, capture: KIND_CAPTURE, dropped: KIND_DROPPED } as const

/** Selects frames. A frame must match all the fields that are set. */
export type PacketFilter = Readonly<{
  /** The first packets of flows, traced by marks; every frame at each hop; or dropped frames. */
  kind: keyof typeof KINDS
  vni?: number | undefined
  /** The IP protocol number. */
  protocol?: number | undefined
  /** IP addresses as the sender wrote them. */
  from?: string | undefined
  to?: string | undefined
  /** Destination port. */
  port?: number | undefined
  /** The most frames that it selects. */
  count?: number | undefined
}>

const FILTER_BITS = ON_PORTS | ON_TUNNEL | ON_EACH

/** Filters of the control block in use, each with one owner. */
export class TraceFilters {
  readonly #control: Int32Array
  readonly #rows: (PacketFilter | null)[] = Array.from({ length: FILTERS_MAX }, () => null)

  constructor(control: SharedArrayBuffer) {
    this.#control = new Int32Array(control)
  }

  get free(): number {
    return this.#rows.filter(row => row === null).length
  }

  /** Returns the filter's row, or -1 if all are in use. */
  add(filter: PacketFilter): number {
    const row = this.#rows.indexOf(null)
    if (row < 0) return -1
    this.#rows[row] = filter
    const control = this.#control
    const at = FILTERS_AT + row * FILTER_WORDS
    const { count = -1, from, kind, port = -1, protocol = -1, to, vni = -1 } = filter
    control[at + FILTER_VNI] = vni
    control[at + FILTER_PROTOCOL] = protocol
    control[at + FILTER_FROM] = keyOf(from)
    control[at + FILTER_TO] = keyOf(to)
    control[at + FILTER_PORT] = port
    control[at + FILTER_LEFT] = count
    Atomics.store(control, at + FILTER_KIND, KINDS[kind]) // this makes it visible to the workers
    this.#turn()
    return row
  }

  remove(row: number): void {
    this.#rows[row] = null
    Atomics.store(this.#control, FILTERS_AT + row * FILTER_WORDS + FILTER_KIND, KIND_NONE)
    this.#turn()
  }

  #turn(): void {
    const kinds = new Set(this.#rows.flatMap(row => row === null ? [] : [row.kind]))
    const bits = (kinds.size > 0 ? ON_PORTS : 0) | (kinds.has('capture') || kinds.has('dropped') ? ON_TUNNEL : 0)
      | (kinds.has('capture') ? ON_EACH : 0)
    Atomics.or(this.#control, CONTROL_ON, bits)
    Atomics.and(this.#control, CONTROL_ON, bits | ~FILTER_BITS)
  }
}

/**
 * The IP or MAC address for which a frame of this port was last dropped: see spoofed.ts.
 * @param sinceMs CLOCK_MONOTONIC; an earlier drop gives null
 */
export function lastSpoofed(control: SharedArrayBuffer, slot: number, portId: number, sinceMs: number): string | null {
  const row = new Int32Array(control, 4 * (SPOOFED_AT + slot * SPOOFED_WORDS), SPOOFED_WORDS).slice()
  const bytes = row[SPOOFED_BYTES]!
  if (bytes === 0 || row[SPOOFED_PORT] !== portId || row[SPOOFED_SECONDS]! * 1000 < sinceMs) return null
  const hex = Array.from(row.subarray(SPOOFED_SOURCE), word => (word >>> 0).toString(16).padStart(8, '0')).join('')
    .slice(0, 2 * bytes)
  return bytes === 6 ? hex.match(/../g)!.join(':') : String(new IpAddress(bytes === 4 ? 4 : 6, BigInt(`0x${hex}`)))
}

/** Reads the ring of one worker, each record once. */
export class TraceReader {
  readonly #worker: number
  readonly #ring: ReturnType<typeof openTraceRing>
  readonly #policyNames: PolicyNames
  readonly #context: DetailContext | undefined
  #next: number

  /** @param past also read earlier records, as far back as the ring reaches */
  constructor(ring: SharedArrayBuffer, worker: number, past = false, policyNames: PolicyNames = String,
    context?: DetailContext) {
    this.#context = context
    this.#policyNames = policyNames
    this.#worker = worker
    this.#ring = openTraceRing(ring)
    const written = Atomics.load(this.#ring.written, 0)
    this.#next = past ? (written - this.#ring.mask - 1) | 0 : written
  }

  /**
   * @param most how many records to read now; the next call continues from there
   * @returns the records since the last call, in order, and how many were overwritten before they were read
   */
  read(most = Infinity): { records: PacketRecord[]; missed: number } {
    const { mask, written } = this.#ring
    const end = Atomics.load(written, 0)
    const first = Math.max(0, ((end - this.#next) | 0) - mask - 1)
    let missed = first
    this.#next = (this.#next + first) | 0
    const records: PacketRecord[] = []
    const last = ((end - this.#next) | 0) > most ? (this.#next + most) | 0 : end
    for (; this.#next !== last; this.#next = (this.#next + 1) | 0) {
      const record = this.#one(this.#next)
      if (record === null) missed += 1
      else records.push(record)
    }
    return { records, missed }
  }

  #one(number: number): PacketRecord | null {
    const { mask, records, times, view } = this.#ring
    const row = (number & mask) * RECORD_WORDS
    if (Atomics.load(records, row + RECORD_NUMBER) !== number) return null
    const words = records.slice(row, row + RECORD_WORDS)
    const monotonicMs = times[(row + RECORD_TIME) >> 1]!
    const head = new Uint8Array(HEAD_OCTETS)
    head.set(new Uint8Array(view.buffer, view.byteOffset + (row + RECORD_HEAD) * 4, HEAD_OCTETS))
    // This changes nothing, but it releases: on arm64 the loads above could complete after an atomic load.
    if (Atomics.compareExchange(records, row + RECORD_NUMBER, number, number) !== number) return null
    const place = words[RECORD_PLACE]!
    const trace = words[RECORD_TRACE]!
    const flags = words[RECORD_FLAGS]!
    const hop = flags >> SHIFT_HOP & 0xf
    const checks = checksOf(words, this.#policyNames)
    const lengthOctets = words[RECORD_LENGTH]!
    const isAtPort = hop === HOP_FROM_TASK || hop === HOP_TO_TASK
    const sender = (flags & FLAG_SENDER_IN_HEAD) === 0 ? null : head.subarray(SENDER_AT)
    const isAtTunnel = hop === HOP_FROM_TUNNEL || hop === HOP_TO_TUNNEL
    const vtep = isAtTunnel && place !== 0 ? vtepText(sender ?? place) : ''
    const detailsRow = (trace >>> SHIFT_DETAILS) - 1
    return {
      worker: this.#worker,
      hop: HOPS[hop]!,
      monotonicMs,
      traceId: trace & TRACE_MAX,
      isAnswer: (trace & IS_ANSWER) !== 0,
      portId: isAtPort && place !== 0 ? place : -1,
      vtep,
      reason: hop === HOP_DROPPED || hop === HOP_ANSWERED ? nameOf(flags >>> SHIFT_COUNTER) : '',
      lengthOctets,
      vni: words[RECORD_VNI]!,
      generation: words[RECORD_GENERATION]!,
      copies: words[RECORD_COPIES]!,
      isNewFlow: (flags & FLAG_NEW_FLOW) !== 0,
      isLearned: (flags & FLAG_LEARNED) !== 0,
      ...checks.length > 0 && { checks },
      ...detailsRow >= 0 && this.#context !== undefined
        && { details: readDetails(this.#ring.details, detailsRow, { number, hop, vtep }, this.#context) },
      // The bytes after a shorter frame are the ring's earlier content, which belongs to other frames.
      head: head.subarray(0, Math.min(lengthOctets, sender === null ? HEAD_OCTETS : SENDER_AT)),
    }
  }
}

function checksOf(words: Int32Array, policyNames: PolicyNames): PolicyCheck[] {
  return [EGRESS, INGRESS].flatMap(way => {
    const check = words[RECORD_FLAGS]! >> SHIFT_CHECKS + way * CHECK_BITS
    if ((check & CHECK_VERDICT) === VERDICT_NONE) return []
    const isReply = (check & CHECK_IS_REPLY) !== 0
    const policy = policyNames(words[way === INGRESS ? RECORD_POLICY_IN : RECORD_POLICY_OUT]!)
    return policy === undefined ? [] : [{ direction: (way === INGRESS) === isReply ? 'egress' : 'ingress',
      verdict: VERDICT_NAMES[(check & CHECK_VERDICT) - VERDICT_ALLOWED]!, policy, isReply }]
  })
}

function keyOf(address: string | undefined): number {
  if (address === undefined) return 0
  const bytes = addressBytes(address)
  return bytes.byteLength === 4 ? bytes.getInt32(0) : ipv6Key(bytes, 0)
}

function nameOf(counter: number): string {
  return counter < DROPS ? DROP_NAMES[counter]! : COUNT_NAMES[counter - DROPS]!
}
