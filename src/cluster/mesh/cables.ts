// Injected faults on the links ("cables") between this node and others. A process has one network, so this state is
// global: all gossip and all calls to other nodes consult it.
import type { LookupFunction } from 'node:net'
import { familyOf } from '../../base/ip.ts'

export interface Cables {
  /** Whether all traffic to and from that host is blocked. */
  isCut(host: string): boolean
  /** Sends one datagram to that host: at once, later, twice or never. */
  carry(host: string, send: () => void): void
}

let laid: Cables | null = null

/** Installs the faults. null removes them. */
export function layCables(cables: Cables | null): void {
  laid = cables
}

export function isCut(host: string): boolean {
  return laid?.isCut(host) ?? false
}

export function carry(host: string, send: () => void): void {
  if (laid === null) send()
  else laid.carry(host, send)
}

/** TCP's first retransmission timeout: one second in RFC 6298, and at least 200 ms in Linux. */
const AGAIN_MS = 200
/** No connection between nodes waits for longer. */
const PATIENCE_MS = 60_000

/**
 * Calls `then` at once, or as soon as the link to that host is restored, as TCP's retransmissions would get through.
 */
export function whenWhole(host: string, then: () => void, patienceMs = PATIENCE_MS): void {
  if (!isCut(host)) return then()
  if (patienceMs > 0) setTimeout(whenWhole, AGAIN_MS, host, then, patienceMs - AGAIN_MS).unref()
}

/** The options of net.connect() for `host`. During a partition the connection waits, until the caller gives up. */
export function placeOf(host: string): { host: string; lookup?: LookupFunction } {
  if (!isCut(host)) return { host }
  return { host: 'cut.invalid', lookup: (_, { all }, done) => whenWhole(host, () => {
    if (all === true) done(null, [{ address: host, family: familyOf(host) }])
    else done(null, host, familyOf(host))
  }) }
}
