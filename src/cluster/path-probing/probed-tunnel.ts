// One other node, as the probing of tunnels sees it: what of its probes has come here, and what it
// says of ours.
import { HEARD_BITS, type TunnelWay, type TunnelWord } from './tunnel-message.ts'

/** Probes that were heard: the newest number of the newest boot, and those shortly before it. */
export type Heard = { epoch: number; number: number; bits: number; from: string }

export type ProbedTunnel = {
  readonly name: string
  /** It has spoken: a node of an older release never does. */
  isKnown: boolean
  /** Our way to it, and its way to us. */
  out: TunnelWay
  in: TunnelWay
  /** When the next look at our way begins. */
  dueMs: number
  /** When the one that goes on began, -1 for none; how often it has tried, and when last. */
  beganMs: number
  tries: number
  triedMs: number
  /** Our newest probe to it, and the first one of this look. */
  number: number
  first: number
  /** What was sent up to this one had other addresses: where it came from says nothing. */
  moved: number
  /** The newest probe of ours that it was asked about, and has answered. */
  answered: number
  /** When a probe of it came last, and when a look at it has ended. */
  heardMs: number
  foundMs: number
  heard: Heard
  /** What it has heard of us. */
  told: Heard
}

/** @param number no lower than any probe sent to that node since this boot: it may remember them, and rejects replays */
export function makeProbedTunnel(name: string, nowMs: number, number: number): ProbedTunnel {
  return {
    name, isKnown: false, out: 'unknown', in: 'unknown', dueMs: nowMs, beganMs: -1, tries: 0,
    triedMs: 0, number, first: 0, moved: 0, answered: 0, heardMs: -Infinity, foundMs: -Infinity,
    heard: { epoch: 0, number: 0, bits: 0, from: '' }, told: { epoch: 0, number: 0, bits: 0, from: '' },
  }
}

/** Notes a probe. @returns false for one that came before, or is too old to tell */
export function hearProbe(heard: Heard, epoch: number, number: number, from: string): boolean {
  if (epoch < heard.epoch || number === 0) return false
  if (epoch > heard.epoch) Object.assign(heard, { epoch, number: 0, bits: 0 })
  const newer = number - heard.number
  if (newer > 0) {
    // Bit 0 is the newest itself.
    heard.bits = newer >= HEARD_BITS ? 1 : (heard.bits << newer | 1) >>> 0
    heard.number = number
  } else {
    const bit = 2 ** -newer
    if (-newer >= HEARD_BITS || (heard.bits & bit) !== 0) return false
    heard.bits = (heard.bits | bit) >>> 0
  }
  heard.from = from
  return true
}

export function toldOf(word: TunnelWord): Heard {
  return { epoch: word.heardEpoch, number: word.heardNumber, bits: word.heardBits, from: word.heardFrom }
}

/** Whether the probe of this number, of this boot, is among them. */
export function isAmong({ bits, epoch: of, number: newest }: Heard, epoch: number, number: number): boolean {
  const older = newest - number
  return of === epoch && older >= 0 && older < HEARD_BITS && (bits & 2 ** older) !== 0
}
