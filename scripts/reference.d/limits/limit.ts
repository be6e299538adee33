// A user-visible limit, and the formats of its value. A value is always computed from the constant that the code
// enforces, so that it cannot drift.
import { readFileSync } from 'node:fs'
import type { z } from 'zod'

export type Limit = readonly [what: string, value: string, beyond: string]

export const ERROR = 'Error.'
export const OMITTED = 'The excess is ignored, and the daemon logs this.'

export function count(value: number): string {
  return value.toLocaleString('en-US')
}

/** In the largest unit that divides the value. */
function inUnits(value: number, units: Readonly<Record<string, number>>): string {
  const [unit, size] = Object.entries(units).findLast(([, one]) => value % one === 0)!
  return `${count(value / size)} ${unit}`
}

export function bytes(value: number): string {
  return inUnits(value, { bytes: 1, KiB: 2 ** 10, MiB: 2 ** 20 })
}

export function duration(ms: number): string {
  const units = { ms: 1, s: 1000, min: 60_000, h: 3_600_000 }
  return inUnits(ms, ms > 86_400_000 ? { ...units, days: 86_400_000 } : units)
}

export function seconds(value: number): string {
  return duration(value * 1000)
}

export function micros(value: number): string {
  return duration(value / 1000)
}

/** The length of the longest name that a schema accepts. */
export function longest(schema: z.ZodType): number {
  return Array.from({ length: 1024 }, (_, length) => schema.safeParse('a'.repeat(length)).success).lastIndexOf(true)
}

/** A setting of a packaged systemd service. */
export function unitSetting(service: string, key: string): string {
  const unit = readFileSync(new URL(`../../../packaging/systemd/${service}.service`, import.meta.url), 'utf8')
  const value = new RegExp(`^${key}=(\\d+)$`, 'm').exec(unit)?.[1]
  if (value === undefined) throw new Error(`${service}.service has no numeric ${key}`)
  return value
}
