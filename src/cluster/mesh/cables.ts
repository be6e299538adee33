// The cables between this node and others, as far as somebody has spoilt them on purpose. There is one
// network for the whole process, and so there is one of these: whoever speaks to another node, by
// gossip or by a call, asks here.
import type { LookupFunction } from 'node:net'
import { familyOf } from '../../base/ip.ts'

export interface Cables {
  /** Nothing comes from that host, and nothing gets there. */
  isCut(host: string): boolean
  /** Send one datagram to that host: at once, later, twice or never. */
  carry(host: string, send: () => void): void
}

let laid: Cables | null = null

/** null: all are as they were. */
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

/** TCP sends anew after so long at first: RFC 6298 has a second, Linux a fifth of it. */
const AGAIN_MS = 200
/** No connection between nodes waits for longer. */
const PATIENCE_MS = 60_000

/** Calls `then` at once, or as soon as the cable to that host is whole again, as TCP would get through. */
export function whenWhole(host: string, then: () => void, patienceMs = PATIENCE_MS): void {
  if (!isCut(host)) return then()
  if (patienceMs > 0) setTimeout(whenWhole, AGAIN_MS, host, then, patienceMs - AGAIN_MS).unref()
}

/** What net.connect() is told of `host`. Behind a cut it waits, as long as whoever connects does. */
export function placeOf(host: string): { host: string; lookup?: LookupFunction } {
  if (!isCut(host)) return { host }
  return { host: 'cut.invalid', lookup: (_, { all }, done) => whenWhole(host, () => {
    if (all === true) done(null, [{ address: host, family: familyOf(host) }])
    else done(null, host, familyOf(host))
  }) }
}
