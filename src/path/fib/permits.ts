// hot: the addresses that an endpoint may use besides its own. No frame with an endpoint's own addresses reads them.
//
// The layout is not in image.ts, where it would change the version of the snapshot. Older tables have zeros in these
// two words of the header, and so no permits.
import { hash3 } from '../hash.ts'
import { HEAD_WORDS } from './image.ts'
import type { Tables } from './tables.ts'

export const HEAD_AT_PERMITS = HEAD_WORDS
export const HEAD_AT_PERMIT_INDEX = HEAD_WORDS + 1

export const PERMIT_NETWORK = 0
/** The endpoint's own IPv4 address. A network in which any endpoint has a permit also has a row with WHOLE_NETWORK. */
export const PERMIT_ADDRESS = 1
/** The offsets of its lists of addresses: see allow-lists.ts. */
export const PERMIT_AT_IPV4 = 2
export const PERMIT_AT_IPV6 = 3
/** 1: it may also use any other address or MAC that no endpoint has. */
export const PERMIT_UNFILTERED = 4
export const PERMIT_WORDS = 5

export const WHOLE_NETWORK = 0
export const NO_PERMIT = 0
export const PERMIT_HASH = 4

/** The offset of the row of the endpoint with this IPv4 address, or NO_PERMIT. */
export function findPermit(tables: Tables, network: number, address: number): number {
  const { words } = tables
  const index = words[HEAD_AT_PERMIT_INDEX]!
  if (index === 0) return NO_PERMIT
  const mask = words[index]!
  for (let bucket = hash3(tables.seed, network, address, PERMIT_HASH) & mask;; bucket = (bucket + 1) & mask) {
    const row = words[index + 1 + bucket]! - 1
    if (row < 0) return NO_PERMIT
    const at = words[HEAD_AT_PERMITS]! + row * PERMIT_WORDS
    if (words[at + PERMIT_ADDRESS] === address && words[at + PERMIT_NETWORK] === network) return at
  }
}

/** Whether an endpoint of the network may have an address that the tables do not know. */
export function hasPermits(tables: Tables, network: number): boolean {
  return findPermit(tables, network, WHOLE_NETWORK) !== NO_PERMIT
}

/** @param address of an endpoint, or WHOLE_NETWORK for any of them */
export function isUnfiltered(tables: Tables, network: number, address: number): boolean {
  const permit = findPermit(tables, network, address)
  return permit !== NO_PERMIT && tables.words[permit + PERMIT_UNFILTERED] === 1
}
