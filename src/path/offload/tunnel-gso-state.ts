// hot: the state of tunnel GSO (tunnel-gso.ts). The workers share it, because any of them may receive the reply to a
// probe, and the main thread reads the verdicts.
import type { GsoPort, Underlay } from '../../kernel/io/port.ts'
import { MEMBERS_MAX } from '../fib/image.ts'

// Verdicts.
export const PROBING = -1
export const PASSED = 0
export const FORCED = 1
export const NO_REPLY = 2
export const REFUSED = 3
export const LOST = 4
export const NO_GAIN = 5
export const NO_FAMILY = 6
export const NOT_SENT = 7

// After the header, each member has its last verdict, then a row for each worker.
const HEAD_MEMBERS = 0
const HEAD_VERDICTS = 1
const HEAD_WORDS = 2
const VERDICT_ADDRESS = 0
const VERDICT = 1
/** HEAD_VERDICTS when it was written. */
const VERDICT_NUMBER = 2
const VERDICT_WORDS = 3

export const PEER_ADDRESS = 0
/** What the worker waits for: one of the PHASE_ constants. */
export const PEER_PHASE = 1
export const PEER_NONCE = 2
export const PEER_SENT_MS = 3
/** Payload bytes of the probe, and the sum of the replies. */
export const PEER_EXPECTED = 4
export const PEER_RECEIVED = 5
/** 1: what was sent last arrived unsegmented or in a batch. */
export const PEER_BATCHED = 6
/** 1 while the last probe that passed is recent, and when it was sent. */
export const PEER_LEASED = 7
export const PEER_LEASED_MS = 8
export const PEER_FAILURES = 9
/** Bytes of GSO packets since the last round of probing started. */
export const PEER_BYTES = 10
/** PEER_BATCHED of the hellos. */
export const PEER_SOCKETS_BATCH = 11
export const PEER_WORDS = 12

export const PHASE_IDLE = 0
export const PHASE_HELLO = 1
export const PHASE_PROBE = 2

/** What a worker needs to send. */
export type GsoSender = Readonly<{
  port: GsoPort
  /** The sockets. While faults are injected, the plane has a stand-in for them. */
  underlay: Underlay
  /** The setting is `on`. */
  isForced: boolean
  words: Int32Array
  worker: number
  workers: number
  /** Room for a probe, filled with zeros. */
  probeAt: number
}>

export function makeGsoMemory(workers: number): Int32Array {
  return new Int32Array(new SharedArrayBuffer(4 * verdictAt(MEMBERS_MAX, workers)))
}

function verdictAt(member: number, workers: number): number {
  return HEAD_WORDS + member * (VERDICT_WORDS + workers * PEER_WORDS)
}

export function peerAt(sender: GsoSender, member: number, worker: number): number {
  return verdictAt(member, sender.workers) + VERDICT_WORDS + worker * PEER_WORDS
}

export function setVerdict(sender: GsoSender, member: number, address: number, verdict: number): void {
  const { words } = sender
  const at = verdictAt(member, sender.workers)
  words[at + VERDICT] = verdict
  words[at + VERDICT_NUMBER] = Atomics.add(words, HEAD_VERDICTS, 1)
  words[at + VERDICT_ADDRESS] = address
  if (words[HEAD_MEMBERS]! <= member) words[HEAD_MEMBERS] = member + 1
}

/** The last verdict for each address, in whichever network. */
export function makeVerdictMap(words: Int32Array, workers: number): Map<number, number> {
  const ageOf = (at: number): number => words[HEAD_VERDICTS]! - words[at + VERDICT_NUMBER]! >>> 0
  return new Map(Array.from({ length: words[HEAD_MEMBERS]! }, (_, member) => verdictAt(member, workers))
    .filter(at => words[at + VERDICT_ADDRESS] !== 0).sort((a, b) => ageOf(b) - ageOf(a))
    .map(at => [words[at + VERDICT_ADDRESS]! >>> 0, words[at + VERDICT]!]))
}
