// hot: lookups in the forwarding tables
import { hash3 } from '../hash.ts'
import {
  HEAD_AT_ADDRESS_INDEX, HEAD_AT_BACKEND_INDEX, HEAD_AT_BACKENDS, HEAD_AT_BALANCED, HEAD_AT_MAC_INDEX,
  HEAD_AT_MEMBER_INDEX, HEAD_AT_MEMBERS, HEAD_AT_NETWORKS, HEAD_AT_PORTS, HEAD_AT_PUBLISHED, HEAD_AT_PUBLISHED_INDEX,
  HEAD_AT_SERVICES, HEAD_AT_STATIONS, HEAD_AT_VNI_INDEX, HEAD_BACKENDS, HEAD_FIRST_TURN, HEAD_GENERATION,
  HEAD_HOST_SLOT, HEAD_MEMBERS, HEAD_NETWORKS, HEAD_SEED, HEAD_SLOTS, MEMBER_ADDRESS, MEMBER_NETWORK, MEMBER_WORDS,
  NETWORK_VNI, NETWORK_WORDS, NOWHERE, PORT_WORDS, STATION_ADDRESS, STATION_KEY, STATION_MAC_LOW, STATION_WORDS,
} from './image.ts'
import {
  ANY_ADDRESS, PUBLISHED_ADDRESS, PUBLISHED_IPV6, PUBLISHED_KEY, PUBLISHED_PREFIX6, PUBLISHED_WORDS, publishedKey,
} from './published.ts'
import {
  BACKEND_ADDRESS, BACKEND_MARK, BACKEND_NETWORK, BACKEND_PLACE, BACKEND_WEIGHT, BACKEND_WORDS, SERVICE_WORDS,
} from './services.ts'

/**
 * A word of a backend's row. 1: its flows cannot move between nodes. Tables that have 0 there are still valid, so it is
 * not in services.ts, whose numbers are the version of the saved tables.
 */
export const BACKEND_IS_PINNED = 7

/** The words of the tables, and their header. It is valid until the words are patched. */
export type Tables = Readonly<{
  words: Int32Array
  generation: number
  seed: number
  /** Numbers of rows, including unused ones. */
  networkCount: number
  slotCount: number
  memberCount: number
  backendCount: number
  networks: number
  ports: number
  members: number
  stations: number
  vniIndex: number
  memberIndex: number
  macIndex: number
  addressIndex: number
  services: number
  backends: number
  backendIndex: number
  balanced: number
  published: number
  publishedIndex: number
  /** Slot of the way to the host, or -1. */
  hostSlot: number
  firstTurn: number
}>

export function makeTables(words: Int32Array, worker = 0): Tables {
  return {
    words,
    generation: words[HEAD_GENERATION]!,
    seed: words[HEAD_SEED]!,
    networkCount: words[HEAD_NETWORKS]!,
    slotCount: words[HEAD_SLOTS]!,
    memberCount: words[HEAD_MEMBERS]!,
    backendCount: words[HEAD_BACKENDS]!,
    networks: words[HEAD_AT_NETWORKS]!,
    ports: words[HEAD_AT_PORTS]!,
    members: words[HEAD_AT_MEMBERS]!,
    stations: words[HEAD_AT_STATIONS]!,
    vniIndex: words[HEAD_AT_VNI_INDEX]!,
    memberIndex: words[HEAD_AT_MEMBER_INDEX]!,
    macIndex: words[HEAD_AT_MAC_INDEX]!,
    addressIndex: words[HEAD_AT_ADDRESS_INDEX]!,
    services: words[HEAD_AT_SERVICES]!,
    backends: words[HEAD_AT_BACKENDS]!,
    backendIndex: words[HEAD_AT_BACKEND_INDEX]!,
    balanced: words[HEAD_AT_BALANCED]!,
    published: words[HEAD_AT_PUBLISHED]!,
    publishedIndex: words[HEAD_AT_PUBLISHED_INDEX]!,
    hostSlot: words[HEAD_HOST_SLOT]!,
    firstTurn: words[HEAD_FIRST_TURN]! + worker,
  }
}

/** A word of a network's row, by one of the NETWORK_ names. */
export function networkWord(tables: Tables, network: number, which: number): number {
  return tables.words[tables.networks + network * NETWORK_WORDS + which]!
}

/** A word of a port's row, by one of the PORT_ names. */
export function portWord(tables: Tables, slot: number, which: number): number {
  return tables.words[tables.ports + slot * PORT_WORDS + which]!
}

/** A word of a member's row, by one of the MEMBER_ names. */
export function memberWord(tables: Tables, member: number, which: number): number {
  return tables.words[tables.members + member * MEMBER_WORDS + which]!
}

/** A word of a station's row, by one of the STATION_ names. */
export function stationWord(tables: Tables, station: number, which: number): number {
  return tables.words[tables.stations + station * STATION_WORDS + which]!
}

/** A word of a service's row, by one of the SERVICE_ names. */
export function serviceWord(tables: Tables, service: number, which: number): number {
  return tables.words[tables.services + service * SERVICE_WORDS + which]!
}

/** A word of a backend's row, by one of the BACKEND_ names. */
export function backendWord(tables: Tables, backend: number, which: number): number {
  return tables.words[tables.backends + backend * BACKEND_WORDS + which]!
}

/** Row of the backend of the network that has this address, or -1. */
export function findBackendAt(tables: Tables, network: number, address: number): number {
  return findBackendOf(tables, network, address, 0)
}

/** As findBackendAt(), among the backends of the service `mark`; 0: of any service. */
export function findBackendOf(tables: Tables, network: number, address: number, mark: number): number {
  const words = tables.words
  const mask = words[tables.backendIndex]!
  let bucket = hash3(tables.seed, network, address, 2) & mask
  for (;;) {
    const row = words[tables.backendIndex + 1 + bucket]! - 1
    if (row < 0 || (backendWord(tables, row, BACKEND_ADDRESS) === address
      && backendWord(tables, row, BACKEND_NETWORK) === network
      && (mark === 0 || backendWord(tables, row, BACKEND_MARK) === mark))) return row
    bucket = (bucket + 1) & mask
  }
}

/** Whether the backend with this id is still that of the service `mark`, at this address. */
export function servesStill(tables: Tables, id: number, address: number, mark: number): boolean {
  return id < tables.backendCount && backendWord(tables, id, BACKEND_ADDRESS) === address
    && backendWord(tables, id, BACKEND_MARK) === mark
}

/** Whether the backend has neither an endpoint nor a weight: it is listed only in case its node returns. */
export function isBackendAbsent(tables: Tables, id: number): boolean {
  return backendWord(tables, id, BACKEND_PLACE) === NOWHERE && backendWord(tables, id, BACKEND_WEIGHT) === 0
}

/** A word of a published port's row, by one of the PUBLISHED_ names. */
export function publishedWord(tables: Tables, published: number, which: number): number {
  return tables.words[tables.published + published * PUBLISHED_WORDS + which]!
}

/** Row of the port that is published on this address, or else on all addresses; or -1. */
export function findPublished(tables: Tables, protocol: number, address: number, port: number): number {
  const key = publishedKey(protocol, port)
  const row = findPublishedOn(tables, key, 0, 0, 0, address | 0)
  return row >= 0 ? row : findPublishedOn(tables, key, 0, 0, 0, ANY_ADDRESS)
}

/** As findPublished(), for the IPv6 address at `at`. */
export function findPublished6(tables: Tables, protocol: number, view: DataView, at: number, port: number): number {
  const key = publishedKey(protocol, port) | PUBLISHED_IPV6
  const row = findPublishedOn(tables, key, view.getInt32(at), view.getInt32(at + 4), view.getInt32(at + 8),
    view.getInt32(at + 12))
  return row >= 0 ? row : findPublishedOn(tables, key, 0, 0, 0, ANY_ADDRESS)
}

function findPublishedOn(tables: Tables, key: number, prefix0: number, prefix1: number, prefix2: number,
  address: number): number {
  const words = tables.words
  const mask = words[tables.publishedIndex]!
  let bucket = hash3(tables.seed, key, address, 0) & mask
  for (;;) {
    const row = words[tables.publishedIndex + 1 + bucket]! - 1
    if (row < 0 || (publishedWord(tables, row, PUBLISHED_KEY) === key
      && publishedWord(tables, row, PUBLISHED_ADDRESS) === address
      && publishedWord(tables, row, PUBLISHED_PREFIX6) === prefix0
      && publishedWord(tables, row, PUBLISHED_PREFIX6 + 1) === prefix1
      && publishedWord(tables, row, PUBLISHED_PREFIX6 + 2) === prefix2)) return row
    bucket = (bucket + 1) & mask
  }
}

/** Whether this station is the backend of a service. */
export function isBalanced(tables: Tables, station: number): boolean {
  return tables.words[tables.balanced + station] === 1
}

/** Index of the network with this VNI, or -1. */
export function findNetwork(tables: Tables, vni: number): number {
  const words = tables.words
  const mask = words[tables.vniIndex]!
  let bucket = hash3(tables.seed, vni, 0, 0) & mask
  for (;;) {
    const row = words[tables.vniIndex + 1 + bucket]! - 1
    if (row < 0 || networkWord(tables, row, NETWORK_VNI) === vni) return row
    bucket = (bucket + 1) & mask
  }
}

/** Index of the VTEP with this address in the network, or -1. */
export function findMember(tables: Tables, network: number, address: number): number {
  const words = tables.words
  const mask = words[tables.memberIndex]!
  let bucket = hash3(tables.seed, network, address, 0) & mask
  for (;;) {
    const row = words[tables.memberIndex + 1 + bucket]! - 1
    if (row < 0) return -1
    if (memberWord(tables, row, MEMBER_ADDRESS) === address
      && memberWord(tables, row, MEMBER_NETWORK) === network) return row
    bucket = (bucket + 1) & mask
  }
}

/** Row of the station, here or on another node, that was given this MAC, or -1. */
export function findStation(tables: Tables, network: number, high: number, low: number): number {
  const words = tables.words
  const mask = words[tables.macIndex]!
  const key = network << 16 | high
  let bucket = hash3(tables.seed, key, low, 0) & mask
  for (;;) {
    const row = words[tables.macIndex + 1 + bucket]! - 1
    if (row < 0) return -1
    const at = tables.stations + row * STATION_WORDS
    if (words[at + STATION_MAC_LOW] === low && words[at + STATION_KEY] === key) return row
    bucket = (bucket + 1) & mask
  }
}

/** Row of the station, here or on another node, that was given this IPv4 address, or -1. */
export function findStationByAddress(tables: Tables, network: number, address: number): number {
  const words = tables.words
  const mask = words[tables.addressIndex]!
  let bucket = hash3(tables.seed, network, address, 1) & mask
  for (;;) {
    const row = words[tables.addressIndex + 1 + bucket]! - 1
    if (row < 0) return -1
    const at = tables.stations + row * STATION_WORDS
    if (words[at + STATION_ADDRESS] === address && words[at + STATION_KEY]! >> 16 === network) {
      return row
    }
    bucket = (bucket + 1) & mask
  }
}
