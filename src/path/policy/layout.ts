// The layout of the network policy part of the forwarding tables.

export const PEER_NETWORK = 0
export const PEER_ADDRESS = 1
/** The offset of its groups, and their count. A negative first group, which no rule names, is the peer's own number. */
export const PEER_AT_GROUPS = 2
export const PEER_GROUPS = 3
export const PEER_WORDS = 4

/** The offset of a compiled rule set, or 0; and the number of its words. */
export const RULE_SET_AT = 0
export const RULE_SET_SIZE = 1
export const RULE_SET_WORDS = 2

// A compiled rule set is a hash table of entries, one for each distinct peer. Its offsets count from its first word.
export const SET_IS_AUDIT = 0
export const SET_POLICY = 1
/** The offset of the keys of its CIDR entries, each once, and their number. */
export const SET_AT_PREFIX_KEYS = 2
export const SET_PREFIX_KEYS = 3
export const SET_MASK = 4
/** mask + 1 buckets that hold 0 or the offset of an entry. They are probed linearly, and keys may repeat. */
export const SET_BUCKETS = 5

/** A KEY_ constant, and for a CIDR its length. */
export const ENTRY_KEY = 0
/** Four words: a group, a network or an address, then zeros. */
export const ENTRY_VALUE = 1
/** The offset of its port map: a count, then ascending pairs of a first service and a policy number or 0. */
export const ENTRY_AT_PORTS = 5
/** The number of exceptions. They follow, each with a key and a value. */
export const ENTRY_EXCEPTIONS = 6
export const ENTRY_WORDS = 7
export const EXCEPTION_WORDS = 5

export const KEY_ANY = 0x100
export const KEY_GROUP = 0x200
export const KEY_NETWORK = 0x300
export const KEY_IPV4 = 0x400
export const KEY_IPV6 = 0x500
export const KEY_LENGTH_MASK = 0xff

/** A service is one of these numbers or SERVICE_SCTP of match.ts, plus the destination port for TCP, UDP and SCTP. */
export const SERVICE_OTHER = 0
export const SERVICE_ICMP = 1
export const SERVICE_TCP = 0x10000
export const SERVICE_UDP = 0x20000
export const SERVICE_END = 0x30000
