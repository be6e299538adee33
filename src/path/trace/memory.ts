// The shared memory of packet tracing: the records that packet workers write, and the filters that select frames.
//
// Each worker has a ring of records, which only it writes. All workers share one control block, with the filters, which
// the main thread writes, and the flows of awaited replies, which workers write.
import { assert } from '../../base/assert.ts'
import { COUNTERS } from '../counters.ts'
import { PORTS_MAX } from '../fib/image.ts'

/** A record: what happened, and the first bytes of the frame. */
export const RECORD_WORDS = 32
/** How many bytes of a frame are kept. The other words of a record describe what happened. */
export const HEAD_OCTETS = 80

// Words of a record.
/** Its sequence number, so that a reader can detect that it was overwritten; ~number while it is being written. */
export const RECORD_NUMBER = 0
/** The number of the policy that was named in the check of an incoming packet; valid only with a verdict. */
export const RECORD_POLICY_IN = 1
/** CLOCK_MONOTONIC of the machine in milliseconds: a double. */
export const RECORD_TIME = 2
/** The ID of its trace, with IS_ANSWER added for a reply; 0 for none. */
export const RECORD_TRACE = 4
/** From this bit on, that word holds the row of the record's details plus one, or 0. */
export const SHIFT_DETAILS = 16
/** The ID of a port, or the address of a VTEP, depending on the hop. */
export const RECORD_PLACE = 5
/** As RECORD_POLICY_IN, for an outgoing packet. */
export const RECORD_POLICY_OUT = 6
export const RECORD_LENGTH = 7
export const RECORD_VNI = 8
export const RECORD_GENERATION = 9
/** Frames or datagrams that went out for it. */
export const RECORD_COPIES = 10
/** Flags, and the fields that start at the SHIFT_ bits. */
export const RECORD_FLAGS = 11
export const RECORD_HEAD = 12

/** Flags of a record: the frame created a flow; its destination was learned, not configured. */
export const FLAG_NEW_FLOW = 1
export const FLAG_LEARNED = 2
/** The sender is an IPv6 address without a handle. It replaces the bytes of the head from SENDER_AT on. */
export const FLAG_SENDER_IN_HEAD = 4
export const SENDER_AT = HEAD_OCTETS - 16
/** The policy checks of the packet as an incoming and as an outgoing one: each a verdict, and CHECK_IS_REPLY. */
export const SHIFT_CHECKS = 3
export const CHECK_BITS = 3
export const CHECK_VERDICT = 3
export const CHECK_IS_REPLY = 4
/** Four bits. */
export const SHIFT_HOP = 12
/** Index of the counter that grew; it is the reason of a drop. */
export const SHIFT_COUNTER = 16

/** Added to a trace ID: this frame is the reply to the traced one. */
export const IS_ANSWER = 0x8000
export const TRACE_MAX = 0x7fff

export const HOPS = [
  'from-task', 'from-tunnel', 'to-task', 'to-tunnel', 'dropped', 'answered',
] as const
export const HOP_FROM_TASK = 0
export const HOP_FROM_TUNNEL = 1
export const HOP_TO_TASK = 2
export const HOP_TO_TUNNEL = 3
export const HOP_DROPPED = 4
/** The switch replied on behalf of another: to an ARP request, to a ping of a virtual address, or with an error. */
export const HOP_ANSWERED = 5

/** The records in a ring without a flight recorder: 512 KiB. A power of two, like all ring sizes. */
export const RECORDS_LEAST = 4096

// The details of a record (details.ts). Only traces need them, so they have a small ring of their own, and take no
// space from the flight recorder.
/** Enough for a second in which a worker traces as many frames as it may. */
export const DETAIL_ROWS = 2048
/** As RECORD_NUMBER. */
export const DETAIL_NUMBER = 0
/** The remote address and port in the outer headers; 0 if not known. */
export const DETAIL_PEER = 1
export const DETAIL_PEER_PORT = 2
export const DETAIL_IS_ENCRYPTED = 3
/** It selects the sending socket. */
export const DETAIL_FLOW_HASH = 4
/** SERVICE_MARK; 0 if the frame was not balanced. */
export const DETAIL_MARK = 5
export const DETAIL_SCHEDULER = 6
export const DETAIL_TURN = 7
/** 0 if no scheduler ran. */
export const DETAIL_TURNS = 8
/** The backend addresses of the block of DETAIL_BACKENDS_MAX turns that contains DETAIL_TURN. */
export const DETAIL_BACKENDS = 9
export const DETAIL_BACKENDS_MAX = 10
export const DETAIL_WORDS = DETAIL_BACKENDS + DETAIL_BACKENDS_MAX

const DETAILS_AT = 32
/** Words in front of the records: the number of records written, and the details. */
const RING_HEAD_WORDS = DETAILS_AT + DETAIL_ROWS * DETAIL_WORDS

// The control block.
/** The active ON_ bits, or 0. While nothing is watched, the packet path reads only this word. */
export const CONTROL_ON = 0
/** From this second on, no reply is awaited any more. */
export const CONTROL_ANSWERS_UNTIL = 1
/** A filter applies to frames from ports. */
export const ON_PORTS = 1
export const ON_ANSWERS = 2
/** Every frame is recorded on arrival: the flight recorder. */
export const ON_RECORDER = 4
/** A filter applies to frames from the tunnel. */
export const ON_TUNNEL = 8
/** A filter needs every frame as the task sent it, so ACK coalescing is off. */
export const ON_EACH = 16

export const FILTERS_MAX = 32
export const FILTERS_AT = 32
export const FILTER_WORDS = 8
export const FILTERS_END = FILTERS_AT + FILTERS_MAX * FILTER_WORDS
export const FILTER_KIND = 0
/** -1: any, as for protocol and port. */
export const FILTER_VNI = 1
export const FILTER_PROTOCOL = 2
/** 0: any */
export const FILTER_FROM = 3
export const FILTER_TO = 4
export const FILTER_PORT = 5
/** How many more frames it may select; -1 for no limit. */
export const FILTER_LEFT = 6

export const KIND_NONE = 0
/** The first packets of flows, which a mark traces across nodes. */
export const KIND_TRACE = 1
/** Every frame, at each hop of this node. */
export const KIND_CAPTURE = 2
/** Frames that are dropped. */
export const KIND_DROPPED = 3

/** The table of awaited replies, by flow; a power of two. On a collision, the later entry wins. */
export const ANSWERS = 64
export const ANSWERS_AT = FILTERS_END
export const ANSWER_WORDS = 8
export const ANSWER_SECONDS = 10
export const ANSWER_TRACE = 0
export const ANSWER_PROTOCOL = 1
export const ANSWER_SOURCE = 2
export const ANSWER_DESTINATION = 3
export const ANSWER_PORTS = 4
export const ANSWER_UNTIL = 5

/** For each slot, the last source that its port was refused: spoofed.ts. */
export const SPOOFED_AT = ANSWERS_AT + ANSWERS * ANSWER_WORDS
export const SPOOFED_WORDS = 8
export const SPOOFED_PORT = 0
/** CLOCK_MONOTONIC of the machine. */
export const SPOOFED_SECONDS = 1
/** The length of the source, whose words follow: a MAC, an IPv4 or an IPv6 address. 0: there was none. */
export const SPOOFED_BYTES = 2
export const SPOOFED_SOURCE = 3
const CONTROL_WORDS = SPOOFED_AT + PORTS_MAX * SPOOFED_WORDS

// Indices into stampMs. Fractional numbers stay in that array, because passing one to a function would allocate.
export const STAMP_BATCH = 0
export const STAMP_FRAME = 1

/** One worker's tracing state. */
export type Trace = Readonly<{
  control: Int32Array
  written: Int32Array
  records: Int32Array
  times: Float64Array
  view: DataView
  /** The number of records in the ring, minus one. */
  mask: number
  /** The machine's monotonic clock when the worker's own clock was 0. */
  originMs: number
  /** By the machine's clock: when this batch was read, and when a traced frame was at its last hop. */
  stampMs: Float64Array
  /** Counters as they were before the frame. */
  before: Float64Array
  /** State of the generator of trace ids. */
  chance: Int32Array
  /** A second, and how many frames were traced in it. */
  followed: Int32Array
  /** Where the socket addresses of a batch of IPv6 datagrams are in the worker's buffer; 0: there is no IPv6 socket. */
  senderNames: Int32Array
  details: Int32Array
  /** The details of the current frame, and the row that they get. */
  pending: Int32Array
  nextDetails: Int32Array
  /** Captured frames get details too, as a simulation needs. */
  detailsCaptures: boolean
}>

export type TraceMemory = Readonly<{ control: SharedArrayBuffer; ring: SharedArrayBuffer }>

export function makeTraceControl(): SharedArrayBuffer {
  return new SharedArrayBuffer(CONTROL_WORDS * 4)
}

/** @param records a power of two */
export function makeTraceRing(records = RECORDS_LEAST): SharedArrayBuffer {
  assert((records & (records - 1)) === 0, 'the ring size is a power of two')
  return new SharedArrayBuffer((RING_HEAD_WORDS + records * RECORD_WORDS) * 4)
}

/** The views of a ring that its writer and its readers use. */
export function openTraceRing(ring: SharedArrayBuffer,
): Pick<Trace, 'written' | 'details' | 'records' | 'times' | 'view' | 'mask'> {
  const at = RING_HEAD_WORDS * 4
  return {
    written: new Int32Array(ring, 0, 1),
    details: new Int32Array(ring, DETAILS_AT * 4, DETAIL_ROWS * DETAIL_WORDS),
    records: new Int32Array(ring, at),
    times: new Float64Array(ring, at),
    view: new DataView(ring, at),
    mask: (ring.byteLength - at) / 4 / RECORD_WORDS - 1,
  }
}

export function makeTrace({ control, ring }: TraceMemory, originMs: number, seed: number,
  detailsCaptures = false): Trace {
  return {
    ...openTraceRing(ring),
    control: new Int32Array(control),
    originMs,
    stampMs: new Float64Array(2),
    before: new Float64Array(COUNTERS),
    chance: Int32Array.of(seed | 1),
    followed: new Int32Array(2),
    senderNames: new Int32Array(1),
    pending: new Int32Array(DETAIL_WORDS),
    nextDetails: new Int32Array(1),
    detailsCaptures,
  }
}
