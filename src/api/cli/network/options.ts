// Options of the overlay driver, as `network create --opt` and `driver_opts` of stack files have them.
import { UsageError } from '../../../base/errors.ts'

const YES = ['', 'true', '1']
const NO = ['false', '0']

/** Whether the value of "encrypted" asks for sealing; null: it is none that is allowed. */
export function encryptedOf(value: string): boolean | null {
  return YES.includes(value.toLowerCase()) ? true : NO.includes(value.toLowerCase()) ? false : null
}

/** @param words "KEY" or "KEY=VALUE" each @throws UsageError that says what is allowed */
export function asksForSealing(words: readonly string[]): boolean {
  return words.map(word => {
    const match = /^encrypted(?:=(.*))?$/.exec(word)
    const isWanted = match === null ? null : encryptedOf(match[1] ?? '')
    if (isWanted !== null) return isWanted
    throw new UsageError(`--opt ${JSON.stringify(word)}: expected encrypted, encrypted=true or encrypted=false`)
  }).at(-1) ?? false
}

/**
 * The IPv4 and the IPv6 value of a repeatable flag. Of several IPv4 values the last one counts, as in earlier releases.
 * @throws UsageError for several IPv6 values
 */
export function byFamily(flag: string, values: readonly string[] = []): [string | undefined, string | undefined] {
  const ipv6 = values.filter(value => value.includes(':'))
  if (ipv6.length > 1) throw new UsageError(`${flag} has ${ipv6.length} IPv6 values; a network can have only one`)
  return [values.findLast(value => !value.includes(':')), ipv6[0]]
}
