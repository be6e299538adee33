// The layout of the part of the forwarding tables that is about services: their backends, and what the schedulers
// look up. Their virtual addresses are stations.

export const SERVICES_MAX = 16_384

/** The fwmark of the service: see lb/vip.ts. */
export const SERVICE_MARK = 0
export const SERVICE_ADDRESS = 1
/** Index into SCHEDULERS. */
export const SERVICE_SCHEDULER = 2
/** The offset of its turns, which are backend ids, and their number; 0: nobody takes connections. */
export const SERVICE_AT_TURNS = 3
export const SERVICE_TURNS = 4
/** The offset of its Maglev table, two backend ids per word; 0: it has none. */
export const SERVICE_AT_MAGLEV = 5
export const SERVICE_WORDS = 6

// The number of a backend's row is its id.
export const BACKEND_ADDRESS = 0
export const BACKEND_NETWORK = 1
/** 0: the row is unused. */
export const BACKEND_MARK = 2
export const BACKEND_WEIGHT = 3
/** As STATION_PLACE: NOWHERE when no endpoint has its address. */
export const BACKEND_PLACE = 4
export const BACKEND_MAC_HIGH = 5
export const BACKEND_MAC_LOW = 6
// The last word is BACKEND_IS_PINNED in tables.ts.
export const BACKEND_WORDS = 8

// Indexes into SCHEDULERS in rows.ts.
export const SCHEDULER_RR = 0
export const SCHEDULER_WRR = 1
export const SCHEDULER_LC = 2
export const SCHEDULER_SH = 3
export const SCHEDULER_MAGLEV = 4

/** First 16 bits of the MAC of a virtual address, whose last 32 are the address itself. */
export const VIRTUAL_MAC_HIGH = 0x0242
