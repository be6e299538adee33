// The parameters `since` and `until` of logs and events.
import { UsageError } from '../../base/errors.ts'

/** In nanoseconds since 1970. @throws UsageError */
export function timeParameter(query: URLSearchParams, name: 'since' | 'until'): bigint | undefined {
  const text = query.get(name)
  if (!text) return undefined
  const [, seconds, decimals = ''] = /^(-?\d{1,11})(?:\.(\d+))?$/.exec(text) ?? []
  if (seconds === undefined) {
    throw new UsageError(`invalid value "${text}" for "${name}": must be Unix seconds, such as 1767323045.5`)
  }
  if (text.startsWith('-')) return 1n
  return BigInt(seconds + decimals.slice(0, 9).padEnd(9, '0'))
}

/** In the form of the times in a task's log. As in Docker, 0 sets no limit for logs. */
export function logTimeOf(timeNs: bigint | undefined): string | undefined {
  if (timeNs === undefined || timeNs === 0n) return undefined
  const seconds = new Date(Number(timeNs / 1_000_000n)).toISOString().slice(0, 19)
  return `${seconds}.${String(timeNs % 1_000_000_000n).padStart(9, '0')}Z`
}
