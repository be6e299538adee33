// Where the packet worker keeps probes of tunnels that leave and that have come: see probes.ts.
import { makeRoom, type Ring } from '../kernel/io/ring.ts'

/** Sealed octets of a probe. */
export const PROBE_CONTENT_MAX = 256
/** In front of them: the headers of VXLAN and Ethernet, and their length. */
export const PROBE_HEAD_OCTETS = 24
/** Probes that may leave together, and come in one breath. */
export const PROBES_TOGETHER_MAX = 32
/** A probe as long as a large frame is filled up with zeros; longer ones are cut to this. */
export const PROBE_PADDING_OCTETS = 9216

export type Probes = {
  /** Room for each that leaves, and zeros. */
  readonly out: number
  readonly padding: number
  /** PROBE_CONTENT_MAX for each that has come and was not taken yet; how long it is, and from where. */
  readonly in: number
  readonly lengthOctets: Int32Array
  readonly source: Int32Array
  count: number
  /** Some were dropped since the others were taken. */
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
