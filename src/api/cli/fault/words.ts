// The syntax of faults: that of tc-netem(8), with a unit on every number.
import { UsageError } from '../../../base/errors.ts'
import type { FaultView } from '../../client.ts'
import { FAULT_DELAY_MS_MAX, FAULT_RATE_BITS_MAX, FAULT_RATE_BITS_MIN } from '../../limits.ts'

/** A parser for option `option`: "5%" or "0.1%". */
export function percentOf(option: string): (text: string) => number {
  return text => {
    const percent = /^\d{1,3}(?:\.\d{1,6})?%$/.test(text) ? Number(text.slice(0, -1)) : NaN
    if (percent <= 100) return percent
    throw new UsageError(`${option} "${text}" is not a percentage from 0% to 100%, such as 5% or 0.1%`)
  }
}

const UNITS_MS: Readonly<Record<string, number>> = { us: 0.001, ms: 1, s: 1000 }

/** Parses the arguments of --delay: "20ms", "20ms±5ms", "20ms+-5ms", or "20ms" and "5ms". */
export function delayOf(words: readonly string[]): { delayMs: number; jitterMs: number } {
  const text = words.join(' ')
  const [delay = '', jitter = '0ms', ...more] = text.trim().split(/\s*(?:±|\+\/?-)\s*|\s+/)
  const [delayMs, jitterMs] = [timeOf(delay), timeOf(jitter)]
  if (more.length > 0 || Number.isNaN(delayMs + jitterMs)) {
    throw new UsageError(`--delay "${text}" is not a duration such as 20ms or 20ms±5ms; valid units are us, ms and s`)
  }
  if (delayMs > FAULT_DELAY_MS_MAX) {
    throw new UsageError(`--delay "${text}" exceeds the maximum of ${FAULT_DELAY_MS_MAX / 1000}s`)
  }
  if (jitterMs > delayMs) {
    throw new UsageError(`--delay "${text}": the jitter must not exceed the delay`)
  }
  return { delayMs, jitterMs }
}

function timeOf(text: string): number {
  const [, number, unit = ''] = /^(\d{1,9}(?:\.\d{1,6})?)(us|ms|s)$/.exec(text) ?? []
  return number === undefined ? NaN : Number(number) * UNITS_MS[unit]!
}

const UNITS_BITS: Readonly<Record<string, number>> = { bit: 1, kbit: 1e3, mbit: 1e6, gbit: 1e9 }

/** "10mbit" -> 10,000,000 bits a second. */
export function rateOf(text: string): number {
  const [, number = '', unit = ''] = /^(\d{1,12}(?:\.\d{1,6})?)([a-z]*)$/i.exec(text) ?? []
  const factor = UNITS_BITS[unit.toLowerCase()]
  if (/^[kmg]?bps$/i.test(unit)) {
    throw new UsageError(`--rate "${text}": "${unit}" is ambiguous, because tc(8) reads it as bytes per second; use `
      + `${number}${unit.slice(0, -3).toLowerCase()}bit for bits`)
  }
  const bits = Number(number) * (factor ?? NaN)
  if (number !== '' && bits >= FAULT_RATE_BITS_MIN && bits <= FAULT_RATE_BITS_MAX) return bits
  throw new UsageError(`--rate "${text}" is not a rate such as 10mbit, from ${rateText(FAULT_RATE_BITS_MIN)} to ${
    rateText(FAULT_RATE_BITS_MAX)}; valid units are bit, kbit, mbit and gbit`)
}

/** Formats a fault in the syntax of `fault add`: "loss 5% delay 20ms±5ms". */
export function faultText(fault: FaultView): string {
  const { delayMs, duplicatePercent, jitterMs, lossPercent, mesh, network, partition, rateBits, reorderPercent } = fault
  return [
    partition ? 'partition' : '',
    lossPercent > 0 ? `loss ${lossPercent}%` : '',
    delayMs > 0 ? `delay ${timeText(delayMs)}${jitterMs > 0 ? `±${timeText(jitterMs)}` : ''}` : '',
    duplicatePercent > 0 ? `duplicate ${duplicatePercent}%` : '',
    reorderPercent > 0 ? `reorder ${reorderPercent}%` : '',
    rateBits > 0 ? `rate ${rateText(rateBits)}` : '',
    network === null ? '' : `network ${network}`,
    mesh && !partition ? 'mesh' : '',
  ].filter(word => word !== '').join(' ')
}

function timeText(ms: number): string {
  return ms >= 1000 && ms % 100 === 0 ? `${ms / 1000}s` : ms < 1 ? `${Math.round(ms * 1000)}us` : `${ms}ms`
}

function rateText(bits: number): string {
  const [unit, factor] = Object.entries(UNITS_BITS).findLast(([, one]) => bits >= one)!
  return `${bits / factor}${unit}`
}
