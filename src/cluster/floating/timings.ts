// How long a node has a floating address, and how long the others must wait for it.

/** Of the address in the kernel, times `timers.failureDetectionMultiplier`. */
const LIFETIME_SECONDS = 3
/** What a grant may take without shortening the lifetime. */
const REPLY_MS = 250

export const lifetimeSeconds = (multiplier: number): number => Math.ceil(LIFETIME_SECONDS * multiplier)

/**
 * When the kernel has surely removed an address with this lifetime. It checks lifetimes at most once a second, rounds its
 * timer up by as much as 250 ms, and runs a long timer up to an eighth late.
 */
export function goneAfterMs(seconds: number): number {
  return seconds * 1000 + Math.max(1250, 250 + Math.ceil(seconds * 1000 / 7))
}

/** How long a grant for this lifetime binds its node. */
export const leaseMs = (seconds: number): number => goneAfterMs(seconds) + REPLY_MS

/** The longest lifetime, up to `seconds`, that surely ends within `ms`. 0: there is none. */
export function lifetimeWithin(ms: number, seconds: number): number {
  while (seconds > 0 && goneAfterMs(seconds) > ms) seconds -= 1
  return seconds
}
