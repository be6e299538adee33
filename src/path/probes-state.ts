// The packet worker's buffers for outgoing and received tunnel probes: see probes.ts.
import { makeRoom, type Ring } from '../kernel/io/ring.ts'

/** The most encrypted bytes in a probe. */
export const PROBE_CONTENT_MAX = 256
/** What precedes them: the VXLAN and Ethernet headers, and their length. */
export const PROBE_HEAD_OCTETS = 24
/** The most probes that are sent together, or received in one poll iteration. */
export const PROBES_TOGETHER_MAX = 32
/** A probe that tests a large frame size is padded with zeros, up to this length. */
export const PROBE_PADDING_OCTETS = 9216

export type Probes = {
  /** The buffer for outgoing probes, and the zeros for padding. */
  readonly out: number
  readonly padding: number
  /** PROBE_CONTENT_MAX bytes for each received probe that has not been taken yet, with its length and source. */
  readonly in: number
  readonly lengthOctets: Int32Array
  readonly source: Int32Array
  count: number
  /** Some probes were dropped since the last ones were taken. */
  isFull: boolean
  second: number
  left: number
  /** Where the last segment of a tunnel GSO probe ended in the ring. */
  gsoEnd: number
}

export function makeProbes(ring: Ring): Probes {
  const padding = makeRoom(ring, PROBE_PADDING_OCTETS)
  ring.octets.fill(0, padding, padding + PROBE_PADDING_OCTETS)
  return {
    padding, out: makeRoom(ring, PROBES_TOGETHER_MAX * (PROBE_HEAD_OCTETS + PROBE_CONTENT_MAX)),
    in: makeRoom(ring, PROBES_TOGETHER_MAX * PROBE_CONTENT_MAX),
    lengthOctets: new Int32Array(PROBES_TOGETHER_MAX), source: new Int32Array(PROBES_TOGETHER_MAX),
    count: 0, isFull: false, second: -1, left: 0, gsoEnd: -1,
  }
}
