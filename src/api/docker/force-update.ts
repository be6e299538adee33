// Docker's ForceUpdate: an unsigned 64-bit number that a client changes to replace the tasks of a service.
import type { Fields } from '../options/fields.ts'

export const FORCE_UPDATE = 'TaskTemplate.ForceUpdate'
/** The largest value, as JavaScript rounds it. */
const ROUNDED_MAX = 18_446_744_073_709_552_000n
/** Clients in Go and Python keep all digits. */
const EXACT_CLIENT = /^(?:Docker-Client|Go-http-client|docker-sdk-python)\//

/** A reviver for JSON.parse(), which would round a large value. */
export function keepDigits(key: string, value: unknown, { source = '' }: { source?: string } = {}): unknown {
  const isRounded = typeof value === 'number' && value > Number.MAX_SAFE_INTEGER && /^\d{1,20}$/.test(source)
  return isRounded && key.toLowerCase() === 'forceupdate' ? BigInt(source) : value
}

/** @throws UsageError */
export function readForceUpdate(template: Fields): bigint {
  const given = template.any('ForceUpdate') ?? 0
  const value = typeof given === 'bigint' || Number.isInteger(given) ? BigInt(given as number) : -1n
  if (value < 0n || value > ROUNDED_MAX) throw template.error('ForceUpdate', 'must be a whole number from 0 to 2^64-1')
  return value < 2n ** 64n ? value : 2n ** 64n - 1n
}

/** Whether a client only returns the value that it was shown, perhaps rounded to a double. */
export function isReturned(value: bigint, shown: bigint, userAgent: string): boolean {
  return EXACT_CLIENT.test(userAgent) ? value === shown : Number(value) === Number(shown)
}

/** As it is stored: a number, or the digits of one that is too large. */
export const storedForceUpdate = (value: bigint): number | string =>
  value > Number.MAX_SAFE_INTEGER ? String(value) : Number(value)

/** The inverse, for JSON.stringify(). */
export const shownForceUpdate = (stored: unknown): unknown =>
  typeof stored === 'string' ? (JSON as JSON & { rawJSON(text: string): object }).rawJSON(stored) : stored
