// The layout of the forwarding tables (FIB): everything that a packet worker knows about networks, endpoints and
// VTEPs, in one array of words. It starts with a header that holds the offset of each table. editor.ts writes the
// tables on the main thread, and tables.ts reads the copy of a worker.
import { DESTINATIONS_MAX } from '../../kernel/io/port.ts'

export const PORTS_MAX = 1024
export const NETWORKS_MAX = 1024
export const MEMBERS_MAX = DESTINATIONS_MAX

export const HEAD_GENERATION = 0
/** Numbers of rows, including unused ones. */
export const HEAD_NETWORKS = 1
export const HEAD_SLOTS = 2
export const HEAD_MEMBERS = 3
export const HEAD_BACKENDS = 4
export const HEAD_SEED = 5
export const HEAD_AT_NETWORKS = 6
export const HEAD_AT_PORTS = 7
export const HEAD_AT_MEMBERS = 8
export const HEAD_AT_STATIONS = 9
export const HEAD_AT_VNI_INDEX = 10
export const HEAD_AT_MEMBER_INDEX = 11
export const HEAD_AT_MAC_INDEX = 12
export const HEAD_AT_ADDRESS_INDEX = 13
export const HEAD_AT_SERVICES = 14
export const HEAD_AT_BACKENDS = 15
export const HEAD_AT_BACKEND_INDEX = 16
export const HEAD_AT_BALANCED = 17
export const HEAD_AT_PUBLISHED = 18
export const HEAD_AT_PUBLISHED_INDEX = 19
/** Slot of the host's port, or -1. */
export const HEAD_HOST_SLOT = 20
/** The turn with which each service starts. Otherwise all nodes would send their first flow to the same backend. */
export const HEAD_FIRST_TURN = 21
/** Network policy: policy/layout.ts. */
export const HEAD_RULE_SETS = 22
export const HEAD_AT_RULE_SETS = 23
export const HEAD_AT_PEERS = 24
export const HEAD_AT_PEER_INDEX = 25
/** The number of guarded ports. */
export const HEAD_GUARDS = 26
export const HEAD_WORDS = 27

// In each row, the words that the editor derives from other rows come last.
/** 0: the row is unused. */
export const NETWORK_VNI = 0
export const NETWORK_MTU = 1
export const NETWORK_LEARNED_MAX = 2
export const NETWORK_STRICT = 3
export const NETWORK_GATEWAY = 4
/** 1: nodes speak there for clients, and tasks with nodes only. */
export const NETWORK_INGRESS = 5
export const NETWORK_SEALED = 6
/** The first three words of its IPv6 prefix; 0 in an IPv4-only network. */
export const NETWORK_PREFIX6 = 7
/** XORed with an IPv4 address, it gives the last word of the IPv6 address: ipv6.ts. */
export const NETWORK_DELTA6 = 10
/** The number of its services. */
export const NETWORK_SERVICES = 11
/** Its members and its ports are linked lists in ascending order. A link is a row number plus one, or 0 at the end. */
export const NETWORK_FIRST_MEMBER = 12
export const NETWORK_FIRST_PORT = 13
export const NETWORK_WORDS = 14

export const PORT_NETWORK = 0 // -1: the slot is empty
export const PORT_ID = 1
export const PORT_MAC_HIGH = 2
export const PORT_MAC_LOW = 3
export const PORT_ADDRESS = 4
export const PORT_PROMISCUOUS = 5
export const PORT_ROLE = 6
/** 1: a network policy selects its task. Then follow the task, and the rule sets for ingress and egress: GuardRow. */
export const PORT_GUARDED = 7
export const PORT_TASK = 8
export const PORT_RULE_SETS = 9
/** 1: it is the backend of a service. */
export const PORT_BALANCED = 11
export const PORT_NEXT = 12
export const PORT_WORDS = 13

export const ROLE_TASK = 0
/** A task in the ingress network. */
export const ROLE_PUBLISHED = 1
export const ROLE_HOST = 2

export const MEMBER_NETWORK = 0
/** 0: the row is unused. */
export const MEMBER_ADDRESS = 1
export const MEMBER_PORT = 2
export const MEMBER_REMOTE_CHECKSUM = 3
export const MEMBER_PROMISCUOUS = 4
export const MEMBER_MARKS_PARTIAL = 5
/** 1: it knows the marks of packets that are followed: trace/follow.ts. */
export const MEMBER_TAKES_MARKS = 6
/** Row of its traffic: traffic.ts. */
export const MEMBER_TRAFFIC = 7
export const MEMBER_SEALED = 8
export const MEMBER_NEXT = 9
export const MEMBER_WORDS = 10

// Whom the control plane has given a MAC and an address: the ports, and the remote endpoints.
/** Network in the upper 16 bits, MAC high in the lower. */
export const STATION_KEY = 0
export const STATION_MAC_LOW = 1
export const STATION_ADDRESS = 2
/** Slot of a port, or ~member of a remote one; NOWHERE when its VTEP is no member. */
export const STATION_PLACE = 3
export const STATION_WORDS = 4
export const NOWHERE = ~MEMBERS_MAX
/** Places of addresses that are ours, below NOWHERE: the gateway's, the host's, the services'. */
export const PLACE_GATEWAY = NOWHERE - 1
export const PLACE_HOST = NOWHERE - 2
export const PLACE_FIRST_SERVICE = NOWHERE - 3
