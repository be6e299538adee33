// hot: which flow the later fragments of a datagram belong to: only the first one shows ports
//
// Fragments of one datagram hash alike, so all of them come to one worker (steering.ts). One that
// comes before the first is not kept: it is dropped, and counted.
import { hash3 } from '../hash.ts'
import {
  firstOfSet, FRAGMENT_SLOTS, type FragmentSlots, makeFragmentSlots, occupySlot, SET_SLOTS, slotToReplace,
} from '../shares/fragment-slots.ts'
import { FLOW_CHECK } from './memory.ts'
import { type Flows, flowWord, NO_FLOW } from './table.ts'

/** Datagrams in parts that are known at one time, a power of two. */
export const FRAGMENTS_MAX = FRAGMENT_SLOTS
/** How long the parts of a datagram may take: net.ipv4.ipfrag_time of the kernel. */
export const FRAGMENT_SECONDS = 30

export type Fragments = Readonly<{
  slots: FragmentSlots
  kind: Int32Array
  destination: Int32Array
  identification: Int32Array
  flow: Int32Array
  /** The flow's FLOW_CHECK, which changes when its row is freed or reused. */
  check: Int32Array
}>

export function makeFragments(): Fragments {
  const list = () => new Int32Array(FRAGMENTS_MAX)
  return {
    slots: makeFragmentSlots(), kind: list(), destination: list(), identification: list(), flow: list(), check: list(),
  }
}

/** Note the flow of a first fragment. The datagram that was noted in its place is forgotten. */
export function noteFragment(t: Fragments, flows: Flows, kind: number, source: number, destination: number,
  identification: number, flow: number, nowSeconds: number): void {
  let n = findSlot(t, kind, source, destination, identification)
  if (n < 0) n = slotToReplace(t.slots, firstOfSet(hash3(kind, source, destination, identification)), nowSeconds)
  occupySlot(t.slots, n, kind & 0xffffff, source, nowSeconds)
  t.kind[n] = kind
  t.destination[n] = destination
  t.identification[n] = identification
  t.flow[n] = flow
  t.check[n] = flowWord(flows, flow, FLOW_CHECK)
}

/** The flow that a later fragment belongs to, or NO_FLOW. */
export function findFragment(t: Fragments, flows: Flows, kind: number, source: number, destination: number,
  identification: number, nowSeconds: number): number {
  const n = findSlot(t, kind, source, destination, identification)
  const isIt = n >= 0 && nowSeconds - t.slots.sinceSeconds[n]! < FRAGMENT_SECONDS
    && flowWord(flows, t.flow[n]!, FLOW_CHECK) === t.check[n]
  return isIt ? t.flow[n]! : NO_FLOW
}

function findSlot(t: Fragments, kind: number, source: number, destination: number, identification: number): number {
  const first = firstOfSet(hash3(kind, source, destination, identification))
  for (let n = first; n < first + SET_SLOTS; n++) {
    if (t.identification[n] === identification && t.kind[n] === kind && t.slots.sender[n] === source
      && t.destination[n] === destination) return n
  }
  return -1
}
