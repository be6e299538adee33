// The times and limits of flow collection.

/** A node collects for so long after a query, which may specify another time. */
export const LEASE_SECONDS = 30
export const LEASE_SECONDS_MAX = 300
/** Longer than the first retransmission of a SYN takes. */
export const UNANSWERED_MS = 2000
export const IDLE_FLOW_MS = 300_000
export const RATE_MS = 10_000
/** On one node, by pair of tasks. Failures may take half of them, and outside addresses a quarter. */
export const NODE_FLOWS_MAX = 8192
/** Between two ends. Further ports are listed together. */
export const ANSWERED_PORTS_MAX = 64
export const FAILED_PORTS_MAX = 16
/** For one service or task, and one verdict. Further addresses are listed together. */
export const OUTSIDE_CLIENTS_MAX = 8
export const OUTSIDE_DESTINATIONS_MAX = 64
