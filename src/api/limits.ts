// The limits of requests. The server enforces them, and the CLI checks them before it sends a request. They are
// separate from the schemas, so that a command does not have to load zod.

export { DURATION_MS_MAX, GRACE_MS_MAX, PIDS_UNLIMITED, SETUP_MS_MAX } from '../cluster/services/spec/limits.ts'

/** How long files may be copied into the new volumes of a task. */
export const VOLUME_COPY_MS_MAX = 600_000
/** How long an image pull may take. */
export const PULL_MS_MAX = 3_600_000
/** The most lines that a log's tail can have. */
export const TAIL_LINES_MAX = 1_000_000
/** The maximum and the default number of echo requests in one ping. */
export const PING_COUNT_MAX = 100
export const PING_COUNT = 5
/** The maximum and the default number of flows in one response. */
export const FLOWS_LISTED_MAX = 100_000
export const FLOWS_LISTED = 1000
/** The DNS record types that `dns why` can query. */
export const DNS_TYPES = ['A', 'AAAA', 'ANY', 'CNAME', 'MX', 'NS', 'PTR', 'SOA', 'SRV', 'TXT'] as
  const
/** The delay and the rates that an injected fault may have; see path/faults/rules.ts. */
export const FAULT_DELAY_MS_MAX = 5000
export const FAULT_RATE_BITS_MIN = 64_000
export const FAULT_RATE_BITS_MAX = 100e9
/** Nodes that one fault may name. */
export const FAULT_NODES_MAX = 64
/** The most packets that one trace follows, and its maximum and default timeout. */
export const TRACED_MAX = 10_000
export const TRACE_MS_MAX = 3_600_000
export const TRACE_MS = 10_000

/**
 * For one request that creates several services. They are planned without a pause, so their total size is limited too.
 */
export const BATCH_SERVICES_MAX = 50
export const BATCH_BYTES_MAX = 256 << 10
