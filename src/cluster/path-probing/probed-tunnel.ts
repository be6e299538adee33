// The tunnel probing state for one peer: which of its probes have arrived here, and what it reports about this node's.
import { HEARD_BITS, type TunnelWay, type TunnelWord } from './tunnel-message.ts'

/** The received probes: the highest number of the newest boot epoch, and a bitmap of those just before it. */
export type Heard = { epoch: number; number: number; bits: number; from: string }

export type ProbedTunnel = {
  readonly name: string
  /** The peer has shown that it supports probes. A node of an older release never does. */
  isKnown: boolean
  /** The state of the path to the peer, and of the path from it. */
  out: TunnelWay
  in: TunnelWay
  /** When the next round of probes to the peer starts. */
  dueMs: number
  /** The number of attempts in the current round, and the time of the last one. */
  tries: number
  triedMs: number
  /** The number of the newest probe to the peer, and that of the first probe of this round. */
  number: number
  first: number
  /** The first probe whose acknowledgment opens the path. It may be from an earlier round that got no response in time. */
  awaited: number
  /** When a round last sent a probe. */
  probedMs: number
  /** Probes up to this number were sent before an address changed, so their source address is obsolete. */
  moved: number
  /** The newest probe that the peer was asked about and has reported on. */
  answered: number
  /** When a probe from the peer last arrived, and when a round of probes to it last ended. */
  heardMs: number
  foundMs: number
  heard: Heard
  /** The probes of this node that the peer reports to have received. */
  told: Heard
}

/** @param number no lower than any probe sent to that node since this boot: it may remember them, and rejects replays */
export function makeProbedTunnel(name: string, nowMs: number, number: number): ProbedTunnel {
  return {
    name, isKnown: false, out: 'unknown', in: 'unknown', dueMs: nowMs, tries: 0,
    triedMs: 0, number, first: 0, awaited: number + 1, probedMs: -Infinity, moved: 0, answered: 0,
    heardMs: -Infinity, foundMs: -Infinity,
    heard: { epoch: 0, number: 0, bits: 0, from: '' }, told: { epoch: 0, number: 0, bits: 0, from: '' },
  }
}

/**
 * Records a probe.
 * @returns false for a duplicate, or for one that is too old to be checked
 */
export function hearProbe(heard: Heard, epoch: number, number: number, from: string): boolean {
  if (epoch < heard.epoch || number === 0) return false
  if (epoch > heard.epoch) Object.assign(heard, { epoch, number: 0, bits: 0 })
  const newer = number - heard.number
  if (newer > 0) {
    // Bit 0 is the newest probe itself.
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

/** Whether the probe with this boot epoch and number is among those received. */
export function isAmong({ bits, epoch: of, number: newest }: Heard, epoch: number, number: number): boolean {
  const older = newest - number
  return of === epoch && older >= 0 && older < HEARD_BITS && (bits & 2 ** older) !== 0
}
