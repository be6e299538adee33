// Options of the overlay driver, from `network create --opt` and from `driver_opts` in stack files.
import { UsageError } from '../../base/errors.ts'
import { familyOf, Prefix } from '../../base/ip.ts'
import { MTU_OPTION, mtuOptionOf } from '../../cluster/networks/mtu-option.ts'

/** The driver option for `network create --default-deny`. */
export const DEFAULT_DENY = 'default-deny'

const YES = ['', 'true', '1']
const NO = ['false', '0']

/** Whether the value of "encrypted" or "default-deny" enables it; null if the value is invalid. */
export function encryptedOf(value: string): boolean | null {
  return YES.includes(value.toLowerCase()) ? true : NO.includes(value.toLowerCase()) ? false : null
}

type DriverOptions = Readonly<{ encrypted: boolean; defaultDeny: boolean; mtu?: number; lowerMtu?: true }>

/**
 * @param words each "KEY" or "KEY=VALUE"
 * @throws UsageError that lists the allowed options
 */
export function driverOptionsOf(words: readonly string[]): DriverOptions {
  const options = { encrypted: false, defaultDeny: false }
  let mtu = {}
  for (const word of words) {
    if (word.split('=')[0] === MTU_OPTION) {
      const fields = mtuOptionOf(word.slice(MTU_OPTION.length + 1))
      if (fields === null) throw new UsageError(`--opt ${JSON.stringify(word)}: expected a whole number of bytes`)
      mtu = fields
      continue
    }
    const [, key, value = ''] = /^(encrypted|default-deny)(?:=(.*))?$/.exec(word) ?? []
    const isWanted = key === undefined ? null : encryptedOf(value)
    if (isWanted === null) {
      throw new UsageError(`--opt ${JSON.stringify(word)}: expected encrypted, encrypted=true or encrypted=false, `
        + `or the same with ${DEFAULT_DENY}, or ${MTU_OPTION}=BYTES`)
    }
    options[key === DEFAULT_DENY ? 'defaultDeny' : 'encrypted'] = isWanted
  }
  return { ...options, ...mtu }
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

/** The usable `ip_range` of a stack file. Earlier releases ignored the key, so another one is no error. */
export function rangeIn(pools: readonly (Pool & Readonly<{ ip_range?: string | undefined }>)[]): string | undefined {
  const pool = pools.find(({ subnet = '' }) => subnet.includes('.'))
  const [subnet, range] = [Prefix.tryParse(pool?.subnet ?? ''), Prefix.tryParse(pool?.ip_range ?? '')]
  return range && subnet?.contains(range.first) && range.length >= subnet.length && range.size >= 4 ? String(range) : undefined
}

export const ONE_POOL = 'a network has only one subnet per address family'

/** The IPAM configuration of the Docker API or a stack file as fields of a request; null: see ONE_POOL. */
export function poolsOf(pools: readonly Pool[],
): Pool & Readonly<{ subnet6?: string | undefined; gateway6?: string | undefined }> | null {
  const { 4: [ipv4, ...more] = [], 6: [ipv6, ...more6] = [] } =
    Object.groupBy(pools, ({ gateway, subnet }) => familyOf(subnet ?? gateway ?? ''))
  return more.length + more6.length > 0 ? null
    : { subnet: ipv4?.subnet, gateway: ipv4?.gateway, ...ipv6 && { subnet6: ipv6.subnet, gateway6: ipv6.gateway } }
}
