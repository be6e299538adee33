// The layout of the published ports in the forwarding tables: which service each of them leads to.

export const PUBLISHED_MAX = 16_384

/** Protocol in the upper 16 bits, port in the lower. */
export const PUBLISHED_KEY = 0
/** Index of its service. */
export const PUBLISHED_SERVICE = 1
export const PUBLISHED_TARGET = 2
/** 1: the backend sees the client itself. */
export const PUBLISHED_PRESERVING = 3
/** The host address that it is published on, or ANY_ADDRESS. */
export const PUBLISHED_ADDRESS = 4
export const PUBLISHED_WORDS = 5

export const ANY_ADDRESS = 0

export function publishedKey(protocol: number, port: number): number {
  return protocol << 16 | port
}
