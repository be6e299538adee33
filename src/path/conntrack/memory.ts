// Where the flows of one packet worker stand: rows of one cache line each in shared memory of fixed
// size, so that other workers find them, and the main thread can list them. Only the worker that
// owns it writes rows, chains and lists; table.ts says what the others may do.
// The head, the marks, the cursors, the rows and their IPv6 addresses can be in a file
// (overlay/workers/flow-store.ts). The rest is derived.
import { SHARED_CHUNK_BYTES, type SharedMemory, viewShared } from '../../kernel/io/shared-file.ts'

/** The version of the file. Change it with the layout or the meaning of the head, the cursors or a row. */
export const FLOW_FILE_VERSION = 2
/** The same layout without the IPv6 addresses. It is still read. */
export const FLOW_FILE_VERSION_IPV4 = 1

/** A flow is a number: its shard above these bits, its row in them. */
export const SHARD_SHIFT = 22
export const ROW_MASK = (1 << SHARD_SHIFT) - 1

/** Words of a row, a power of two: 64 octets. */
export const FLOW_SHIFT = 4
export const FLOW_WORDS = 1 << FLOW_SHIFT

/** The VNI in the lower 24 bits, TCP or UDP in the next five, then at most one KIND_ bit; 0: the row is free. */
export const FLOW_KIND = 0
/** Client and backend use IPv6. */
export const KIND_IPV6 = 1 << 29
/** The client uses IPv6 and the backend IPv4. */
export const KIND_TRANSLATED = 1 << 30
/** With either bit, the row has full addresses: see addresses.ts. */
export const KIND_IPV6_CLIENT = KIND_IPV6 | KIND_TRANSLATED
/** As the client has it: its address, the address that it asked, and both ports. */
export const FLOW_CLIENT = 1
export const FLOW_VIRTUAL = 2
export const FLOW_PORTS = 3
/** As the backend has it: its address, whom it answers, and both ports of an answer. */
export const FLOW_BACKEND = 4
export const FLOW_SOURCE = 5
export const FLOW_REPLY_PORTS = 6
/** Of its service; it stays the same across restarts, unlike the backend's id. */
export const FLOW_MARK = 7
/**
 * The upper halves of what each side of TCP has acknowledged last: the backend's in the upper 16
 * bits, the client's in the lower.
 */
export const FLOW_HEARD = 8
export const FLOW_SEEN_SECONDS = 9
/** The phase in the lower three bits, above them what TCP has shown; then the backend's id. */
export const FLOW_STATE = 10
export const BACKEND_ID_SHIFT = 16
/** A bit of FLOW_STATE: its backend has been missing since the tables were replaced as a whole. */
export const STATE_ORPHAN = 0x8000
/** A bit of FLOW_STATE: lookups skip the row, which waits for its owner to remove it. */
export const STATE_RETIRED = 0x4000
/** A bit of FLOW_STATE: the row is in LIST_BRIEF. Only its owner changes it. */
export const STATE_BRIEF = 0x8
/** A bit of FLOW_STATE: the flow is no longer brief, so its owner must move it. */
export const STATE_CONTINUED = 0x1000
/** A bit of FLOW_STATE: FLOW_VIRTUAL is the node that relays the client. Flows of 0.3.0 lack it. */
export const STATE_RELAYED = 0x2000
/** What leads to the next row in the chain of each key; of a free row, the next free one. */
export const FLOW_NEXT = 11
export const FLOW_NEXT_REPLY = 12
/** Neighbours in the list of its phase. */
export const FLOW_NEWER = 13
export const FLOW_OLDER = 14
/**
 * Checksum of the words up to FLOW_MARK and of the IPv6 addresses. It is written last and cleared first, so 0 marks an
 * incomplete row.
 */
export const FLOW_CHECK = 15

/** The IPv6 addresses of a row, in words. */
export const ADDRESSES_SHIFT = 3
export const ADDRESSES_WORDS = 1 << ADDRESSES_SHIFT
export const ADDRESS_CLIENT = 0
export const ADDRESS_VIRTUAL = 4

export function protocolOf(kind: number): number {
  return kind >>> 24 & 0x1f
}

/** TCP that is not yet answered and confirmed. */
export const PHASE_OPENING = 0
export const PHASE_ESTABLISHED = 1
/** Both sides have said that they are done. */
export const PHASE_CLOSING = 2
/** Reset. */
export const PHASE_CLOSED = 3
/** UDP has no states. */
export const PHASE_DATAGRAMS = 4
export const PHASES = 5
/** Each phase has a list of its flows. Brief UDP flows have their own: see datagrams.ts. */
export const LIST_BRIEF = PHASES
export const LISTS = PHASES + 1
/** The phase in a FLOW_STATE. */
export const PHASE_MASK = 7
export const PHASE_NAMES = ['opening', 'established', 'closing', 'closed', 'datagrams'] as const

/**
 * How long a flow of each phase may be silent. An open connection is kept longer than the two hours
 * and eleven minutes in which TCP keep-alive finds a dead peer (RFC 9293 section 3.8.4 and the
 * defaults of tcp(7)), so that it never ends silently here.
 */
export const OPENING_SECONDS = 120
export const ESTABLISHED_SECONDS = 7920
export const CLOSING_SECONDS = 120
export const CLOSED_SECONDS = 10
export const DATAGRAMS_SECONDS = 300
/** From the first datagram. It outlasts the conntrack entry in the task, which expires 30 s after the last one. */
export const BRIEF_SECONDS = 35
/** How long a client is taken to wait for a response: the default timeout of resolv.conf(5). */
export const RESPONSE_SECONDS = 5
/** How long a flow waits for a backend that is missing after a restart, because the tables may be incomplete. */
export const ORPHAN_SECONDS = 15

/** Flows of a host unless the setting plane.flows says otherwise, and the most that it may say. */
export const FLOWS_DEFAULT = 262_144
export const FLOWS_MAX = 2_097_152

/** Backends that may be told apart in counting flows; ids are below it, and have 16 bits. */
export const BACKENDS_MAX = 65_536

/** Services that may be served in turn, a power of two; see lb/round-robin.ts. */
export const CURSORS = 16_384

export const SHARD_USED = 0
/** Rows that were never used begin here. */
export const SHARD_FRESH = 1
export const SHARD_FREE_FIRST = 2
export const SHARD_FREE_LAST = 3
/** The worker's clock, for ages. */
export const SHARD_NOW_SECONDS = 4
export const SHARD_OLDEST = 5
export const SHARD_NEWEST = SHARD_OLDEST + LISTS
/** The time at which orphans are removed; 0: there are none. Other releases read the words that follow. */
export const SHARD_HOLD_SECONDS = 20
/** 1: the file system was full, so some rows are not in the file. */
export const SHARD_IS_PARTIAL = SHARD_HOLD_SECONDS + 1
/** For the next process: the capacity, and CLOCK_MONOTONIC in seconds at time 0 of the worker's clock. */
export const SHARD_CAPACITY = SHARD_IS_PARTIAL + 1
export const SHARD_CLOCK_BASE = SHARD_CAPACITY + 1
/** When the current period of the marks began: see direct.ts. */
export const SHARD_DIRECT_SECONDS = SHARD_CLOCK_BASE + 1
export const HEAD_WORDS = 64
export const SHARD_SIZE = HEAD_WORDS - LISTS

/** The marks of direct conversations follow the head: first those of pairs of addresses, then those of ports. */
export const DIRECT_PAIR_WORDS = 4096
export const DIRECT_WORDS = DIRECT_PAIR_WORDS + 8192

/** Offsets from the head, in bytes. */
export const DIRECT_OFFSET = HEAD_WORDS * 4
export const CURSORS_OFFSET = SHARED_CHUNK_BYTES
export const ROWS_OFFSET = CURSORS_OFFSET + 2 * CURSORS * 4
/** Rows for which space in the file is reserved at once. */
export const CHUNK_ROWS = SHARED_CHUNK_BYTES / (FLOW_WORDS * 4)
export const CHUNK_ADDRESS_ROWS = SHARED_CHUNK_BYTES / (ADDRESSES_WORDS * 4)

export type FlowMemory = Readonly<{
  /** Holds the head, the cursors, the rows and the addresses, from `offset` on. */
  kept: SharedMemory
  offset: number
  derived: SharedArrayBuffer
}>

/** The flows of one worker. Rows are numbered from 1. */
export type Shard = Readonly<{
  memory: FlowMemory
  capacity: number
  /** Chains less one: a power of two less one. */
  mask: number
  /** By the SHARD_ names; per list from SHARD_OLDEST, SHARD_NEWEST, SHARD_SIZE on. */
  head: Int32Array
  direct: Int32Array
  /** Flows of each backend: open connections, and all others. */
  active: Int32Array
  inactive: Int32Array
  /** By the row of a service: whose turn it is, and the mark of the service that this was counted for. */
  cursors: Int32Array
  cursorMarks: Int32Array
  /** First row of each chain, by what the client sends, and by what the backend answers. */
  forward: Int32Array
  reply: Int32Array
  rows: Int32Array
  /** Read them only for a row with KIND_IPV6_CLIENT: the others may have no space in the file. */
  addresses: Int32Array
  /** For each chunk of `addresses`, 1 if it has space. */
  reserved: Uint8Array
}>

/** The offset of the addresses from the head, in bytes. */
export function addressesOffset(capacity: number): number {
  return ROWS_OFFSET + Math.ceil((capacity + 1) / CHUNK_ROWS) * SHARED_CHUNK_BYTES
}

/** The size of the head, the cursors, the rows and the addresses of one worker. */
export function keptBytes(capacity: number): number {
  return addressesOffset(capacity) + addressChunks(capacity) * SHARED_CHUNK_BYTES
}

function addressChunks(capacity: number): number {
  return Math.ceil((capacity + 1) / CHUNK_ADDRESS_ROWS)
}

/** Memory for `capacity` flows of one worker. */
export function makeFlowMemory(capacity: number, kept: SharedMemory = new SharedArrayBuffer(keptBytes(capacity)),
  offset = 0): FlowMemory {
  const derived = new SharedArrayBuffer(2 * (BACKENDS_MAX + chainsFor(capacity)) * 4 + addressChunks(capacity))
  return { kept, offset, derived }
}

/** @param memory of makeFlowMemory() with the same capacity */
export function openFlowMemory(memory: FlowMemory, capacity: number): Shard {
  const { derived, offset } = memory
  const kept = viewShared(memory.kept)
  const chains = chainsFor(capacity)
  return {
    memory,
    capacity,
    mask: chains - 1,
    head: new Int32Array(kept, offset, HEAD_WORDS),
    direct: new Int32Array(kept, offset + DIRECT_OFFSET, DIRECT_WORDS),
    active: new Int32Array(derived, 0, BACKENDS_MAX),
    inactive: new Int32Array(derived, BACKENDS_MAX * 4, BACKENDS_MAX),
    cursors: new Int32Array(kept, offset + CURSORS_OFFSET, CURSORS),
    cursorMarks: new Int32Array(kept, offset + CURSORS_OFFSET + CURSORS * 4, CURSORS),
    forward: new Int32Array(derived, 2 * BACKENDS_MAX * 4, chains),
    reply: new Int32Array(derived, (2 * BACKENDS_MAX + chains) * 4, chains),
    rows: new Int32Array(kept, offset + ROWS_OFFSET, (capacity + 1) * FLOW_WORDS),
    addresses: new Int32Array(kept, offset + addressesOffset(capacity), (capacity + 1) * ADDRESSES_WORDS),
    reserved: new Uint8Array(derived, 2 * (BACKENDS_MAX + chains) * 4, addressChunks(capacity)),
  }
}

/** At least twice as many chains as rows, so that most of them have one row or none. */
function chainsFor(capacity: number): number {
  let chains = 16
  while (chains < capacity * 2) chains *= 2
  return chains
}
