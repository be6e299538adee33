// hot: which flow the later fragments of a datagram belong to: only the first one shows ports
//
// Fragments of one datagram hash alike, so all of them come to one worker (steering.ts). One that
// comes before the first is not kept: it is dropped, and counted.
import { hash3 } from '../hash.ts'
import { FLOW_CHECK } from './memory.ts'
import { type Flows, flowWord, NO_FLOW } from './table.ts'

/** Datagrams in parts that are known at one time, a power of two. */
export const FRAGMENTS_MAX = 1024
/** Datagrams with the same hash. A burst has dozens in progress, because fragment-order.ts delays last fragments. */
const WAYS = 8
/** How long the parts of a datagram may take: net.ipv4.ipfrag_time of the kernel. */
export const FRAGMENT_SECONDS = 30

export type Fragments = Readonly<{
  kind: Int32Array
  source: Int32Array
  destination: Int32Array
  identification: Int32Array
  sinceSeconds: Int32Array
  flow: Int32Array
  /** The flow's FLOW_CHECK, which changes when its row is freed or reused. */
  check: Int32Array
  /** At the first index of each set, the way that was written last. */
  newest: Int32Array
}>

export function makeFragments(): Fragments {
  const list = () => new Int32Array(FRAGMENTS_MAX)
  return {
    kind: list(), source: list(), destination: list(), identification: list(), sinceSeconds: list(), flow: list(),
    check: list(), newest: list(),
  }
}

/** Note the flow of a first fragment. The oldest datagram of its set is forgotten. */
export function noteFragment(t: Fragments, flows: Flows, kind: number, source: number, destination: number,
  identification: number, flow: number, nowSeconds: number): void {
  const first = placeOf(kind, source, destination, identification)
  t.newest[first] = t.newest[first]! + 1 & WAYS - 1
  const n = first + t.newest[first]!
  t.kind[n] = kind
  t.source[n] = source
  t.destination[n] = destination
  t.identification[n] = identification
  t.sinceSeconds[n] = nowSeconds
  t.flow[n] = flow
  t.check[n] = flowWord(flows, flow, FLOW_CHECK)
}

/** The flow that a later fragment belongs to, or NO_FLOW. */
export function findFragment(t: Fragments, flows: Flows, kind: number, source: number, destination: number,
  identification: number, nowSeconds: number): number {
  const first = placeOf(kind, source, destination, identification)
  for (let age = 0; age < WAYS; age++) {
    const n = first + (t.newest[first]! - age & WAYS - 1)
    if (t.kind[n] !== kind || t.source[n] !== source || t.destination[n] !== destination
      || t.identification[n] !== identification) continue
    const isValid = nowSeconds - t.sinceSeconds[n]! < FRAGMENT_SECONDS && flowWord(flows, t.flow[n]!, FLOW_CHECK) === t.check[n]
    return isValid ? t.flow[n]! : NO_FLOW
  }
  return NO_FLOW
}

function placeOf(kind: number, source: number, destination: number,
  identification: number): number {
  return hash3(kind, source, destination, identification) & (FRAGMENTS_MAX - WAYS)
}
