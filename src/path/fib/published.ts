// The layout of the published ports in the forwarding tables: which service each of them leads to.
import type { AddressRange, PublishedRow } from './rows.ts'

export const PUBLISHED_MAX = 16_384

/** Protocol in the upper 16 bits, port in the lower, and PUBLISHED_IPV6. A port has a row for each of its families. */
export const PUBLISHED_KEY = 0
/** Index of its service. */
export const PUBLISHED_SERVICE = 1
export const PUBLISHED_TARGET = 2
/** 1: the backend sees the client itself. */
export const PUBLISHED_PRESERVING = 3
/** The host address that it is published on, or ANY_ADDRESS. Of an IPv6 address, the last word. */
export const PUBLISHED_ADDRESS = 4
/** The first three words of an IPv6 address. */
export const PUBLISHED_PREFIX6 = 5
/** The offset of its list of allowed clients; 0: it accepts all. */
export const PUBLISHED_AT_ALLOW = 8
export const PUBLISHED_WORDS = 9

/**
 * A list is the number of its ranges, then the ranges, ascending and disjoint: the first and the last address, in four
 * words each. An IPv4 address is the last word.
 */
export const ALLOW_RANGE_WORDS = 8

export const PUBLISHED_IPV6 = 1 << 24

export const ANY_ADDRESS = 0

export function publishedKey(protocol: number, port: number): number {
  return protocol << 16 | port
}

/** The words of the rows of a port. @param service the row of its service */
export function publishedRows(row: PublishedRow, service: number,
  offsetOf: (ranges: readonly AddressRange[]) => number): number[][] {
  const { address = ANY_ADDRESS, address6 = [0, 0, 0, 0], families = [4], isPreserving, keepsIpv6 = false, target } = row
  const key = publishedKey(row.protocol, row.port)
  const list = (family: 4 | 6): number => row.allow === undefined ? 0 : offsetOf(row.allow[family])
  return families.map(family => family === 4 ? [key, service, target, +isPreserving, address, 0, 0, 0, list(4)]
    : [key | PUBLISHED_IPV6, service, target, +(isPreserving && keepsIpv6), address6[3], ...address6.slice(0, 3),
      list(6)])
}
