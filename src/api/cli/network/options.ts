// Options of the overlay driver, as `network create --opt` and `driver_opts` of stack files have them.
import { UsageError } from '../../../base/errors.ts'
import { familyOf } from '../../../base/ip.ts'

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
  const ipv6 = values.filter(value => familyOf(value) === 6)
  if (ipv6.length > 1) throw new UsageError(`${flag} has ${ipv6.length} IPv6 values; a network can have only one`)
  return [values.findLast(value => familyOf(value) === 4), ipv6[0]]
}

type Pool = Readonly<{ subnet?: string | undefined; gateway?: string | undefined }>

export const ONE_POOL = 'a network has only one subnet per address family'

/** The IPAM configuration of the Docker API or a stack file as fields of a request; null: see ONE_POOL. */
export function poolsOf(pools: readonly Pool[],
): Pool & Readonly<{ subnet6?: string | undefined; gateway6?: string | undefined }> | null {
  const { 4: [ipv4, ...more] = [], 6: [ipv6, ...more6] = [] } =
    Object.groupBy(pools, ({ gateway, subnet }) => familyOf(subnet ?? gateway ?? ''))
  return more.length + more6.length > 0 ? null
    : { subnet: ipv4?.subnet, gateway: ipv4?.gateway, ...ipv6 && { subnet6: ipv6.subnet, gateway6: ipv6.gateway } }
}
