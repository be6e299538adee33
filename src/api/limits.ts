// What requests may ask for at most. The server checks it, and the command line says it before it
// asks; it is apart from the schemas, because a command would wait for zod to be loaded.

export { DURATION_MS_MAX, GRACE_MS_MAX, PIDS_UNLIMITED, SETUP_MS_MAX } from '../cluster/services/spec/limits.ts'

/** How long files may be copied into the new volumes of a task. */
export const VOLUME_COPY_MS_MAX = 600_000
/** How long an image may be pulled. */
export const PULL_MS_MAX = 3_600_000
/** Last lines of a log. */
export const TAIL_LINES_MAX = 1_000_000
/** Echoes of one ping, and how many there are when nothing is said. */
export const PING_COUNT_MAX = 100
export const PING_COUNT = 5
/** Flows that one answer may hold, and how many it holds when nothing is said. */
export const FLOWS_LISTED_MAX = 100_000
export const FLOWS_LISTED = 1000
/** Records of DNS that `dns why` asks for. */
export const DNS_TYPES = ['A', 'AAAA', 'ANY', 'CNAME', 'MX', 'NS', 'PTR', 'SOA', 'SRV', 'TXT'] as
  const
/** What a fault on purpose may add to the way, and the rates that it may have: path/faults/rules.ts. */
export const FAULT_DELAY_MS_MAX = 5000
export const FAULT_RATE_BITS_MIN = 64_000
export const FAULT_RATE_BITS_MAX = 100e9
/** Nodes that one fault may name. */
export const FAULT_NODES_MAX = 64
/** Packets that one trace follows, how long it waits at most, and how long when nothing is said. */
export const TRACED_MAX = 10_000
export const TRACE_MS_MAX = 3_600_000
export const TRACE_MS = 10_000

/** Of one request that creates several services. They are planned without a pause, so their total size is limited too. */
export const BATCH_SERVICES_MAX = 50
export const BATCH_BYTES_MAX = 256 << 10
